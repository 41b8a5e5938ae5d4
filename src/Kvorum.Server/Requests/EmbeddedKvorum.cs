using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// What a program is given before its node runs, and keeps after the node has ended: each call reaches the node that
/// there is now, or says at once why there is none.
/// </summary>
internal sealed class EmbeddedKvorum(string name) : IKvorum
{
    private volatile KvorumNode? _node;
    private volatile string? _endReason;

    public NodeStatus Status => Known.Status;

    public long Revision => Running.Revision;

    /// <summary>For calls that take no timeout of their own; null until the options are read.</summary>
    public TimeSpan? RequestTimeout { get; set; }

    private KvorumNode Known => _node ?? throw new NodeNotStartedException(name);

    private KvorumNode Running => _endReason is { } reason ? throw new NodeStoppedException(reason) : Known;

    /// <summary>From now on calls go to this node.</summary>
    public void Begin(KvorumNode node)
    {
        _node = node;
        _endReason = null;
    }

    /// <summary>From now on calls fail with this reason.</summary>
    public void End(string reason) => _endReason = reason;

    public Task<CommandResult> ProposeAsync(Command command, TimeSpan timeout, CancellationToken cancel) =>
        Running.ProposeAsync(command, timeout, cancel);

    public Task<RangeResult> ReadAsync(
        RangeQuery query, Consistency consistency, TimeSpan timeout, CancellationToken cancel) =>
        Running.ReadAsync(query, consistency, timeout, cancel);

    public Task<CommandResult> ReadAsync(
        Txn txn, Consistency consistency, TimeSpan timeout, CancellationToken cancel) =>
        Running.ReadAsync(txn, consistency, timeout, cancel);

    public Task<HashResult> HashAsync(HashQuery query, CancellationToken cancel) => Running.HashAsync(query, cancel);

    public Task<NodeCapture> CaptureAsync(CancellationToken cancel) => Running.CaptureAsync(cancel);

    public Watcher Watch(WatchOptions options, Action<Watcher> onReady) => Running.Watch(options, onReady);

    public KeyValue? ReadBefore(ReadOnlyMemory<byte> key, long revision) => Running.ReadBefore(key, revision);

    public IEngineView OpenView() => Running.OpenView();

    public long LeaseSecondsLeft(long id) => Running.LeaseSecondsLeft(id);

    public Task<LeaseStatus?> FindLeaseAsync(long id, bool withKeys, TimeSpan timeout, CancellationToken cancel) =>
        Running.FindLeaseAsync(id, withKeys, timeout, cancel);

    public Task<IReadOnlyList<long>> LeasesAsync(TimeSpan timeout, CancellationToken cancel) =>
        Running.LeasesAsync(timeout, cancel);

    public Task<IReadOnlyList<Alarm>> AlarmsAsync(TimeSpan timeout, CancellationToken cancel) =>
        Running.AlarmsAsync(timeout, cancel);

    public Task<MemberChangePlan> ChangeMembersAsync(
        MemberChange change, bool isDryRun, TimeSpan timeout, CancellationToken cancel) =>
        Running.ChangeMembersAsync(change, isDryRun, timeout, cancel);

    public Task TransferLeadershipAsync(ulong? to, TimeSpan timeout, CancellationToken cancel) =>
        Running.TransferLeadershipAsync(to, timeout, cancel);

    public Task FinalizeUpgradeAsync(TimeSpan timeout, CancellationToken cancel) =>
        Running.FinalizeUpgradeAsync(timeout, cancel);
}
