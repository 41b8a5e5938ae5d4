using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Rest;

namespace Kvorum.Server;

/// <summary>One thing that must hold for a node to be healthy.</summary>
/// <param name="Failure">Null when it holds, else why not.</param>
internal readonly record struct HealthCheck(string Name, string? Failure)
{
    public bool Holds => Failure is null;
}

/// <summary>Finds out whether the node lives, and whether it can serve.</summary>
internal sealed class Readiness(ServerContext context)
{
    /// <summary>Names of etcd's checks, each with a path of its own.</summary>
    public const string SerializableRead = "serializable_read";

    public const string LinearizableRead = "linearizable_read";

    public const string DataCorruption = "data_corruption";

    public const string NonLearner = "non_learner";

    /// <summary>How long the confirming read may take; a probe usually gives up after 1 s itself.</summary>
    private static readonly TimeSpan ReadTimeoutMin = TimeSpan.FromMilliseconds(900);

    /// <summary>The key of the confirming read; whether it exists does not matter.</summary>
    private static readonly RangeQuery Probe = new(new byte[] { 0 }, ReadOnlyMemory<byte>.Empty) { CountOnly = true };

    /// <summary>Grows with the election timeout, which is raised where round trips are long.</summary>
    private TimeSpan ReadTimeout => ReadTimeoutMin * Math.Max(1, context.Options.ElectionTimeout.TotalSeconds);

    public static bool IsLearner(NodeStatus status) =>
        !status.Members.Any(member => member.Node == status.Node && member.IsVoter);

    /// <summary>Unlike in etcd it is no part of readiness, because a learner serves every request.</summary>
    public HealthCheck Voting() => new(NonLearner, IsLearner(context.Status) ? "the member is a learner" : null);

    /// <summary>Whether the process should be left running: false only when its node has stopped by itself.</summary>
    /// <remarks>Why it stopped is in its log: the reason may name files, and anybody may ask here.</remarks>
    public HealthCheck Live() =>
        new("node", context.Status is { StopReason: not null } or { Role: NodeRole.Stopped }
            ? "the node has stopped"
            : null);

    /// <summary>
    /// The first alarm that stands, as etcd's /health tells it; null when there is none but those that do not matter.
    /// </summary>
    public string? Alarm(IReadOnlyCollection<string?> ignored) => context.Status.Alarms
        .Select(alarm => StatusRoutes.NameOf(alarm.Kind))
        .Where(name => !ignored.Contains(name))
        .Select(name => $"ALARM {name}")
        .FirstOrDefault();

    /// <summary>Whether this node answers local reads: alive and not stopping.</summary>
    public HealthCheck[] Serving() =>
        [Live(), new("serving", context.Lifetime.IsDraining ? "the server is stopping" : null)];

    /// <summary>
    /// Whether the process should be left running, in etcd's checks: it has not stopped, and a read of what it has is
    /// answered, be it by an alarm.
    /// </summary>
    public async Task<HealthCheck[]> LiveAsync(CancellationToken cancel) =>
        [Live(), new(SerializableRead, await ReadAsync(Consistency.Local, cancel).ConfigureAwait(false))];

    /// <summary>
    /// Whether requests should be sent here: alive, not stopping, able to write, and one linearizable read went
    /// through, which proves a leader, a quorum, and that this node has applied all that was committed when it asked
    /// (thesis §6.4).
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
        var status = context.Status; // After the read, which may have waited for an election.
        var leader = new HealthCheck("leader", status.Leader is null ? NoLeader(status, context) : null);
        var quorum = new HealthCheck("quorum", status.HasQuorum ? null : "no contact with a quorum");
        var isCorrupt = status.Alarms.Any(alarm => alarm.Kind is AlarmKind.Corrupt);
        return
        [
            .. serving, leader, quorum, new(DataCorruption, isCorrupt ? "alarm activated: CORRUPT" : null),
            new(SerializableRead, local), new(LinearizableRead, failure),
            new("disk", status.IsDiskFull ? "the disk is full: the log cannot be written"
                : status.Impairment is Impairment.DiskHung ? "the disk hangs: a log sync does not return"
                : null),
            .. OwnAuth(),
        ];
    }

    /// <summary>Only for a node that enables authentication itself. Any other must be reachable for that.</summary>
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
        if (consistency is Consistency.Local && (context.Gate.IsOutdated || context.Gate.IsSuspended))
        {
            return null; // The node waits for a leader or an operator, and a restart would not help.
        }

        try
        {
            await context.Gate.ForServer().ReadAsync(Probe, consistency, ReadTimeout, cancel).ConfigureAwait(false);
            return null;
        }
        catch (ClusterCorruptException)
        {
            return null; // The way to the data is as it should be; the alarm is a check of its own.
        }
        catch (KvorumException error)
        {
            return ProblemWriter.DetailOf(error);
        }
    }
}
