using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>The server's port to the node. Thread-safe.</summary>
internal interface INode : IServerKvorum
{
    /// <summary>
    /// The users, roles and tokens that this node has applied. If you read this property after running a query, the
    /// auth state is at least as recent as the data that the query returned.
    /// </summary>
    AuthState Auth { get; }

    /// <summary>How far the node has started. Read it before <see cref="Auth"/>, which may be out of date.</summary>
    StartState StartState { get; }

    /// <summary>
    /// The auth state that results from <see cref="Auth"/> and the changes that were in the log but not yet applied at
    /// startup, whether committed or not. Null if it cannot be determined. Use it to authorize status requests, but
    /// never to authorize reads of keys.
    /// </summary>
    AuthState? LoggedAuth { get; }

    /// <summary>The migration into this store, finished or not, as far as this node has applied it.</summary>
    Migration? Migration { get; }

    /// <summary>The quotas and their use, as far as this node has applied the log.</summary>
    QuotaState Quotas { get; }

    /// <summary>
    /// The users that own leases or client sessions, with their usage, as far as this node has applied the log. The
    /// list may include users that no longer own any.
    /// </summary>
    IReadOnlyList<Holder> Holders { get; }

    /// <summary>
    /// Lists up to <paramref name="limit"/> ids of the leases that a user owns, including those of a deleted user with
    /// the same name. The read is linearizable.
    /// </summary>
    Task<IReadOnlyList<long>> LeasesOfAsync(string user, int limit, TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Whether a user may read all keys that are attached to any lease, according to this node's applied state.
    /// </summary>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<bool> AreLeasedKeysReadableAsync(AuthUser user, CancellationToken cancel);

    /// <summary>Computes a checksum of this node's applied state. Reads every row, on the caller's thread.</summary>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<HashResult> HashAsync(HashQuery query, CancellationToken cancel);

    /// <summary>
    /// Reads a key on this node as it was just before a revision; null if it did not exist or is compacted.
    /// </summary>
    KeyValue? ReadBefore(ReadOnlyMemory<byte> key, long revision);

    /// <summary>Lists all lease ids in ascending order. Linearizable, like <c>FindLeaseAsync</c>.</summary>
    Task<IReadOnlyList<long>> LeasesAsync(TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Transfers leadership (thesis §3.10), through any node. Completes when this node knows the new leader.
    /// </summary>
    /// <param name="to">A voter's id, or null to let the leader choose an up-to-date voter.</param>
    /// <exception cref="MemberChangeRefusedException">
    /// The target is not a voter, does not respond, or is already the leader.
    /// </exception>
    /// <exception cref="NoLeaderException">No leader is known; nothing happened.</exception>
    /// <exception cref="OutcomeUnknownException">
    /// No other node became leader in time; the old leader may remain.
    /// </exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task TransferLeadershipAsync(ulong? to, TimeSpan timeout, CancellationToken cancel);

    /// <summary>The files that hold the node's state; null during a log repair.</summary>
    StateFiles? Files { get; }

    /// <summary>
    /// Like <see cref="IKvorum.ProposeAsync"/>, but also records when the command reaches each stage.
    /// </summary>
    /// <param name="cost">The result of <see cref="Estimate"/>, unless the caller has waited since; or null.</param>
    Task<CommandResult> ProposeAsync(
        Command command, WriteCost? cost, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel);

    /// <summary>Estimates the cost of a write, without checking its sender's permissions.</summary>
    /// <param name="view">A new view, from which nothing has been read.</param>
    WriteCost Estimate(Command command, IEngineView view);

    /// <summary>The owner of each lease in this node's applied state; null where it is unknown.</summary>
    Task<string?[]> LeaseOwnersAsync(long[] ids, CancellationToken cancel);

    /// <summary>
    /// Completes as soon as a published status meets the condition, even if the next status no longer does.
    /// </summary>
    /// <param name="condition">Runs on the replica's thread: it must be quick and must not throw.</param>
    Task WaitForAsync(Func<NodeStatus, bool> condition);

    /// <summary>Sets the callback for each write that has to wait, which gets the resource and the user.</summary>
    void ReportWaitsTo(Action<LoadResource, string> onWait);

    /// <summary>Sets how many bytes the node keeps free for clients, by trimming its history.</summary>
    void ClaimMemory(long bytes);

    /// <summary>Sets whether the node hands leadership over, and does not take it.</summary>
    void DeclineLeadership(bool declines);
}
