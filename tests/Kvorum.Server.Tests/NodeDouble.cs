using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server.Tests;

/// <summary>
/// The members of <see cref="INode"/> that its doubles share: the node has started, and has no files, users, quotas or
/// migration.
/// </summary>
internal abstract class NodeDouble
{
    public AuthState Auth { get; protected set; } = AuthState.Empty;

    public virtual StartState StartState => new(StartPhase.Warm, LocalData.Current, IsAuthKnown: true);

    public AuthState? LoggedAuth => Auth;

    public Migration? Migration { get; }

    public QuotaState Quotas { get; } = QuotaState.Empty;

    public IReadOnlyList<Holder> Holders { get; } = [];

    public StateFiles? Files { get; }

    /// <summary>The estimate that came with the last proposal.</summary>
    public WriteCost? LastCost { get; private set; }

    public abstract Task<CommandResult> ProposeAsync(
        Command command, TimeSpan timeout, CancellationToken cancellationToken);

    public Task<CommandResult> ProposeAsync(
        Command command, WriteCost? cost, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        LastCost = cost;
        return ProposeAsync(command, timeout, cancel);
    }

    public virtual WriteCost Estimate(Command command, IEngineView view) => new(0, CommandCost.Of(command, view));

    public virtual Task<IReadOnlyList<long>> LeasesOfAsync(
        string user, int limit, TimeSpan timeout, CancellationToken cancel) => Task.FromResult<IReadOnlyList<long>>([]);

    public virtual Task<string?[]> LeaseOwnersAsync(long[] ids, CancellationToken cancel) =>
        Task.FromResult(new string?[ids.Length]);

    public virtual Task<bool> AreLeasedKeysReadableAsync(AuthUser user, CancellationToken cancel) =>
        Task.FromResult(user.IsRoot);

    public virtual Task FinalizeUpgradeAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    /// <summary>Never completes, because a double publishes no status.</summary>
    public virtual Task WaitForAsync(Func<NodeStatus, bool> condition) => new TaskCompletionSource().Task;

    public virtual void ReportWaitsTo(Action<LoadResource, string> onWait)
    {
        // No write waits.
    }

    public virtual void ClaimMemory(long bytes) => throw new NotSupportedException();

    public virtual void DeclineLeadership(bool declines)
    {
        // The test decides who leads.
    }
}
