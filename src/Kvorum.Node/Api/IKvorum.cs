using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>How fresh a read must be.</summary>
public enum Consistency
{
    /// <summary>Sees every write acknowledged before the read began, on any node (thesis §6.4).</summary>
    Linearizable = 0,

    /// <summary>Reads this node's applied state, which may be stale. Needs no quorum.</summary>
    Local = 1,
}

/// <summary>The in-process API of an embedded node. Thread-safe.</summary>
public interface IKvorum
{
    /// <summary>Proposes a command, on any node, and waits until it is committed and applied on this node.</summary>
    /// <remarks>
    /// On a lagging node, a <see cref="LeaseRenew"/> may complete before it is applied there: either with the leader's
    /// result, or as soon as it is committed and certain to succeed. The result's revision may then be out of date.
    /// </remarks>
    /// <param name="timeout">
    /// How long to wait. After a timeout the outcome is unknown, unless nothing had been proposed yet.
    /// </param>
    /// <param name="cancellationToken">Stops waiting; it does not withdraw the command.</param>
    /// <exception cref="ArgumentException">
    /// A key is empty, or a key, a value or the whole command exceeds the node's limits.
    /// </exception>
    /// <exception cref="NoLeaderException">No leader within the timeout; nothing was proposed.</exception>
    /// <exception cref="OverloadedException">The node's request queue is full; nothing was changed.</exception>
    /// <exception cref="DiskFullException">
    /// This node is the leader and its disk is full; nothing was proposed.
    /// </exception>
    /// <exception cref="NodeImpairedException">This node cannot keep up; nothing was proposed.</exception>
    /// <exception cref="ProposalDroppedException">
    /// A change of leader dropped the command, which had no effect.
    /// </exception>
    /// <exception cref="OutcomeUnknownException">Timed out, or the leader was lost, after proposing.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping; nothing was proposed.</exception>
    /// <exception cref="ClusterVersionException">The command needs a higher cluster version.</exception>
    Task<CommandResult> ProposeAsync(Command command, TimeSpan timeout, CancellationToken cancellationToken);

    /// <summary>Runs a query on this node's state.</summary>
    /// <exception cref="ReadTimeoutException">Linearizable only: no quorum confirmed it in time.</exception>
    /// <exception cref="ClusterCorruptException">An alarm forbids reading.</exception>
    /// <exception cref="OverloadedException">The node's request queue is full; nothing was changed.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<RangeResult> ReadAsync(
        RangeQuery query, Consistency consistency, TimeSpan timeout, CancellationToken cancellationToken);

    /// <summary>
    /// Runs a read-only transaction (<see cref="Txn.IsReadOnly"/>) on this node's state, without writing to the log.
    /// The result is the same as if it had been proposed.
    /// </summary>
    /// <exception cref="ArgumentException">
    /// The transaction contains a write, or is invalid as for <see cref="ProposeAsync"/>.
    /// </exception>
    /// <exception cref="ReadTimeoutException">Linearizable only: no quorum confirmed it in time.</exception>
    /// <exception cref="ClusterCorruptException">An alarm forbids reading.</exception>
    /// <exception cref="OverloadedException">The node's request queue is full; nothing was changed.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<CommandResult> ReadAsync(
        Txn txn, Consistency consistency, TimeSpan timeout, CancellationToken cancellationToken);

    /// <summary>
    /// Starts a watch on this node's applied changes; the caller disposes the watcher. Events are always committed, but
    /// a node that is cut off from the cluster delivers them late.
    /// </summary>
    /// <param name="onReady">
    /// Called when events may be available, and not again until <c>Watcher.Take</c> has been called. The node calls
    /// it on the thread pool, never concurrently, and logs its exceptions. A call may still be under way when the
    /// watcher is disposed.
    /// </param>
    Watcher Watch(WatchOptions options, Action<Watcher> onReady);

    /// <summary>Reads a lease with a linearizable read, on any node.</summary>
    /// <returns>Null if the lease does not exist.</returns>
    /// <exception cref="ReadTimeoutException">No quorum confirmed it in time.</exception>
    /// <exception cref="OverloadedException">The node's request queue is full; nothing was changed.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<LeaseStatus?> FindLeaseAsync(long id, bool withKeys, TimeSpan timeout, CancellationToken cancellationToken);

    /// <summary>
    /// Raises the cluster version to the highest that this build supports. Older builds cannot run in the cluster
    /// afterwards. Works on any node, and is safe to repeat.
    /// </summary>
    /// <exception cref="ClusterVersionException">A member runs an older build or is not connected.</exception>
    /// <exception cref="ReadTimeoutException">There is no quorum; nothing was changed.</exception>
    /// <exception cref="OutcomeUnknownException">
    /// Finalization has begun but timed out. It completes in the background once every member has confirmed.
    /// </exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task FinalizeUpgradeAsync(TimeSpan timeout, CancellationToken cancellationToken);
}

/// <summary>The current state of a lease.</summary>
/// <param name="TtlSeconds">The granted time to live.</param>
/// <param name="SecondsLeft">The time until it expires, by this node's clock; never negative.</param>
/// <param name="Keys">The attached keys in key order; empty unless requested.</param>
public sealed record LeaseStatus(long Id, long TtlSeconds, long SecondsLeft, IReadOnlyList<byte[]> Keys);
