using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;

namespace Kvorum.Server.Health;

/// <summary>The result of one liveness or readiness check.</summary>
/// <param name="Failure">Why the check failed; null if it passed.</param>
internal readonly record struct HealthCheck(string Name, string? Failure)
{
    public bool Holds => Failure is null;
}

/// <summary>Runs the node's liveness and readiness checks.</summary>
internal sealed class Readiness(ServerContext context)
{
    /// <summary>The names of etcd's health checks. Each is also served at its own sub-path.</summary>
    public const string SerializableRead = "serializable_read";

    public const string LinearizableRead = "linearizable_read";

    public const string DataCorruption = "data_corruption";

    public const string NonLearner = "non_learner";

    /// <summary>
    /// The minimum timeout of a check's test read. It is just below 1 s, the usual timeout of a health probe.
    /// </summary>
    private static readonly TimeSpan ReadTimeoutMin = TimeSpan.FromMilliseconds(900);

    /// <summary>The query for a check's test read. It does not matter whether the key exists.</summary>
    private static readonly RangeQuery Probe = new(new byte[] { 0 }, ReadOnlyMemory<byte>.Empty) { CountOnly = true };

    /// <summary>
    /// The test read's timeout. It scales with the election timeout, which operators raise on high-latency networks.
    /// </summary>
    private TimeSpan ReadTimeout => ReadTimeoutMin * Math.Max(1, context.Options.ElectionTimeout.TotalSeconds);

    public static bool IsLearner(NodeStatus status) =>
        !status.Members.Any(member => member.Node == status.Node && member.IsVoter);

    /// <summary>
    /// Checks that this node is not a learner. Unlike in etcd, the check is not part of /readyz, because a learner here
    /// serves every kind of request.
    /// </summary>
    public HealthCheck Voting() => new(NonLearner, IsLearner(context.Status) ? "the member is a learner" : null);

    /// <summary>
    /// The basic liveness check, which fails only if the node has stopped while the process still runs.
    /// </summary>
    /// <remarks>
    /// The reason for the stop is only logged, because it may name files and this endpoint needs no login.
    /// </remarks>
    public HealthCheck Live() =>
        new("node", context.Status is { StopReason: not null } or { Role: NodeRole.Stopped }
            ? "the node has stopped"
            : null);

    /// <summary>
    /// Returns the first active alarm that is not ignored, worded as in etcd's /health; null if there is none.
    /// </summary>
    public string? Alarm(IReadOnlyCollection<string?> ignored) => context.Status.Alarms
        .Select(alarm => StatusRoutes.NameOf(alarm.Kind))
        .Where(name => !ignored.Contains(name))
        .Select(name => $"ALARM {name}")
        .FirstOrDefault();

    /// <summary>Checks that this node can serve local reads: it is alive and not shutting down.</summary>
    public HealthCheck[] Serving() =>
        [Live(), new("serving", context.Lifetime.IsDraining ? "the server is stopping" : null)];

    /// <summary>
    /// Runs the checks of /livez: the node has not stopped, and a local (serializable) read completes. A read that is
    /// refused because of the CORRUPT alarm still passes.
    /// </summary>
    public async Task<HealthCheck[]> LiveAsync(CancellationToken cancel) =>
        [Live(), new(SerializableRead, await ReadAsync(Consistency.Local, cancel).ConfigureAwait(false))];

    /// <summary>
    /// Runs the checks of /readyz: the node is alive, is not shutting down, can write its log, and completes a
    /// linearizable read. That read proves that there is a leader with a quorum, and that this node has applied
    /// everything that was committed when the read began (thesis §6.4).
    /// </summary>
    public async Task<HealthCheck[]> ReadyAsync(CancellationToken cancel)
    {
        var serving = Serving();
        if (!Array.TrueForAll(serving, check => check.Holds))
        {
            return serving;
        }

        var failure = await ReadAsync(Consistency.Linearizable, cancel).ConfigureAwait(false);
        var local = await ReadAsync(Consistency.Local, cancel).ConfigureAwait(false);
        var status = context.Status; // Read the status last, because the reads may have waited for an election.
        var leader = new HealthCheck("leader", status.Leader is null ? NoLeader(status, context) : null);
        var quorum = new HealthCheck("quorum", status.HasQuorum ? null : "no contact with a quorum");
        return
        [
            .. serving, leader, quorum, Intact(status), new(SerializableRead, local), new(LinearizableRead, failure),
            new("disk", status.IsDiskFull ? "the disk is full: the log cannot be written"
                : status.Impairment is Impairment.DiskHung ? "the disk hangs: a log sync does not return"
                : null),
            .. OwnAuth(),
        ];
    }

    /// <summary>Runs only the checks of /readyz that need no other node, so it never waits for a quorum.</summary>
    public async Task<HealthCheck[]> LocallyReadyAsync(CancellationToken cancel)
    {
        var serving = Serving();
        return Array.TrueForAll(serving, check => check.Holds)
            ? [Intact(context.Status), .. await LiveAsync(cancel).ConfigureAwait(false)]
            : serving;
    }

    private static HealthCheck Intact(NodeStatus status) => new(
        DataCorruption,
        status.Alarms.Any(alarm => alarm.Kind is AlarmKind.Corrupt) ? "alarm activated: CORRUPT" : null);

    /// <summary>
    /// Checks that authentication is enabled, if this node is configured with a root password and therefore enables
    /// authentication itself. A node without a root password skips this check, because it must become ready before an
    /// operator can connect and enable authentication.
    /// </summary>
    private HealthCheck[] OwnAuth() => context.Options.Auth.RootPassword is null
        ? []
        : [new("auth", context.Gate.AwaitsFirstAuth ? "the node has not enabled authentication yet" : null)];

    private static string NoLeader(NodeStatus status, ServerContext context) => status switch
    {
        _ when StatusRoutes.AbsentAwaitedVoters(status) is [_, ..] absent =>
            "no leader is known: a new cluster elects one only after all initial members have connected, and this node "
                + $"is waiting for {string.Join(", ", absent.Select(context.Members.NameOf))}",
        { Mending: { } mending } => $"the node is not serving yet: {mending}",
        { MayVote: true } => "no leader is known",
        { Damage: not null } =>
            "no leader is known, and this node does not vote: it lost Raft log entries (see its log output)",
        _ => "no leader is known, and this node does not vote: its directory is new or lost data (see its log output)",
    };

    private async Task<string?> ReadAsync(Consistency consistency, CancellationToken cancel)
    {
        if (consistency is Consistency.Local
            && context.Gate.StartState is { Data: LocalData.Outdated } or { Phase.ServesNoData: true })
        {
            // Pass the check: the node is waiting for a leader or an operator, so a restart would not help.
            return null;
        }

        try
        {
            await context.Gate.ForServer().ReadAsync(Probe, consistency, ReadTimeout, cancel).ConfigureAwait(false);
            return null;
        }
        catch (ClusterCorruptException)
        {
            return null; // The read path works. The CORRUPT alarm is reported by a separate check.
        }
        catch (KvorumException error)
        {
            return ProblemWriter.DetailOf(error);
        }
    }
}
