using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>Validates a command, and passes it to <see cref="Admission"/>.</summary>
internal sealed partial class KvorumNode
{
    private readonly ProposalSubmitter _submitter;
    private readonly TrimRequest _trim = new();

    internal Admission Admission { get; }

    internal MemoryArbiter MemoryArbiter { get; }

    public void ReportWaitsTo(Action<LoadResource, string> onWait) => Admission.OnWait = onWait;

    public void ClaimMemory(long bytes) => MemoryArbiter.ClaimedBytes = bytes;

    public Task<CommandResult> ProposeAsync(Command command, TimeSpan timeout, CancellationToken cancellationToken) =>
        ProposeAsync(command, cost: null, timeline: null, timeout, cancellationToken);

    public WriteCost Estimate(Command command, IEngineView view) => Admission.Gate.Measure(command, view);

    public Task<CommandResult> ProposeAsync(
        Command command, WriteCost? cost, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        var isLarge = Validate(command);
        if (MissingFeature(command, isLarge) is { } missing)
        {
            return ProposeOnceSupportedAsync(command, timeline, missing.Version, missing.Name, timeout, cancel);
        }

        if (!SupportsAuth && command.Identity is not null)
        {
            // Drop the sender's identity, because older builds in the cluster cannot decode it. If this node is lagging
            // and authentication is in fact already enabled, the state machine refuses the command for lack of an
            // identity.
            command = command with { Identity = null };
        }

        if (_detector.IsLagging && command is LeaseRenew renewal
            && _submitter.TryRelay(renewal, timeout, cancel) is { } relayed)
        {
            return relayed;
        }

        // Refuse writes while this node is impaired, for example by a full disk. Lease renewals are exempt: once a
        // renewal is in the log, it extends the lease even if this node cannot report the result. A command that frees
        // space is refused only where a read would be, since all members may be full.
        if (command is not LeaseRenew && _detector.Refusal(
            isWrite: !_space.MayFree(command), timeout.Ticks / _options.TickInterval.Ticks) is { } refusal)
        {
            return Task.FromException<CommandResult>(refusal);
        }

        return Admission.ProposeAsync(command, cost, timeline, timeout, cancel);
    }

    /// <summary>Throws if the command is invalid, exceeds this node's limits, or may not come from a client.</summary>
    /// <returns>Whether the command exceeds the default limits, although it is within this node's.</returns>
    private bool Validate(Command command)
    {
        var isLarge = CommandValidation.Check(command) is not null;
        var problem = (isLarge ? CommandValidation.Check(command, _options.Limits) : null) ?? command switch
        {
            SetClusterVersion => "Use FinalizeUpgradeAsync to raise the cluster version.",
            Compact { IsTrim: true } or ExpireSessions { IsFair: true } =>
                "Only a node proposes a command with IsTrim or IsFair.",
            _ => null,
        };
        return problem is null ? isLarge : throw new ArgumentException(problem, nameof(command));
    }

    /// <returns>
    /// The cluster version and the feature that the command needs; null if the cluster's current version supports the
    /// command.
    /// </returns>
    private (int Version, string Name)? MissingFeature(Command command, bool isLarge) =>
        _recovery.Machine.ClusterVersion switch
        {
            < ClusterVersion.Migration when isLarge =>
                (ClusterVersion.Migration, "A request above 1.5 MiB or 128 operations"),
            < ClusterVersion.Migration when command is MigrationCommand => (ClusterVersion.Migration, "A migration"),
            < ClusterVersion.Unattended when Put.HasTtl(command) =>
                (ClusterVersion.Unattended, "A put with a time to live"),
            < ClusterVersion.Quotas when command is SetQuota => (ClusterVersion.Quotas, "A quota"),
            _ when command is AuthChange or TokenChange && !SupportsAuth =>
                (ClusterVersion.Authentication, "Authentication"),
            _ => null,
        };
}
