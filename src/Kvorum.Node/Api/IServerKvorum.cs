using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// The calls of the server's background jobs, such as backups and the mirror, beyond those of an application.
/// </summary>
/// <remarks>
/// Unlike an application's callback, that of <see cref="IKvorum.Watch"/> runs under a lock here, so it must not block
/// or call the node.
/// </remarks>
internal interface IServerKvorum : IKvorum
{
    /// <summary>A consistent snapshot of this node's status, at most one tick old.</summary>
    NodeStatus Status { get; }

    /// <summary>
    /// The revision that this node has applied. The revision in <see cref="Status"/> may lag behind this value by one
    /// Raft tick.
    /// </summary>
    long Revision { get; }

    /// <summary>
    /// Captures this node's applied state for a backup. Dispose the capture promptly, because the engine cannot free
    /// memory while it exists.
    /// </summary>
    /// <remarks>
    /// The server's gate first asks a quorum, so that the capture holds every write acknowledged before the call. A
    /// <see cref="KvorumNode"/> does not; make a linearizable read first.
    /// </remarks>
    /// <exception cref="ReadTimeoutException">No quorum confirmed the state in time.</exception>
    /// <exception cref="NoLeaderException">
    /// The log is being repaired, or <see cref="INode.StartState"/> shows outdated data or unknown permissions.
    /// </exception>
    /// <exception cref="MigratingException">A migration is not finished.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<NodeCapture> CaptureAsync(CancellationToken cancel);

    /// <summary>
    /// Opens a fixed view of this node's applied state, for reading a large range in parts. Dispose it promptly,
    /// because the engine keeps deleted data while it exists. A node that stops waits up to one second for its RocksDB
    /// views. A view that is open for longer keeps RocksDB's files open.
    /// </summary>
    /// <exception cref="ClusterCorruptException">An alarm forbids reading.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    IEngineView OpenView();

    /// <summary>
    /// A lease's remaining time in whole seconds, by this node's clock and without consulting a quorum; 0 if it has
    /// expired or is unknown to this node.
    /// </summary>
    long LeaseSecondsLeft(long id);

    /// <summary>
    /// Lists the active alarms by node id. Linearizable, like <c>FindLeaseAsync</c>. The command
    /// <see cref="SetAlarm"/> raises and clears them.
    /// </summary>
    Task<IReadOnlyList<Alarm>> AlarmsAsync(TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Changes the membership, through any node, and completes when the change is committed. For Add and Replace, that
    /// is when the new node is a learner; its promotion follows automatically.
    /// </summary>
    /// <param name="isDryRun">Only reports the result or the reason for a refusal; nothing is proposed.</param>
    /// <exception cref="MemberChangeRefusedException">The change is not allowed now; nothing was proposed.</exception>
    /// <exception cref="NoLeaderException">No leader within the timeout; nothing was proposed.</exception>
    /// <exception cref="OutcomeUnknownException">Timed out, or the leader was lost, after proposing.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping; nothing was proposed.</exception>
    Task<MemberChangePlan> ChangeMembersAsync(
        MemberChange change, bool isDryRun, TimeSpan timeout, CancellationToken cancel);
}

/// <summary>A node's applied state at one moment.</summary>
/// <param name="Term">The term of the last entry applied.</param>
internal sealed record NodeCapture(ulong Term, KvCapture State) : IDisposable
{
    public void Dispose() => State.Dispose();
}
