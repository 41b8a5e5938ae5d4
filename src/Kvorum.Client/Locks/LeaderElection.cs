using System.Runtime.CompilerServices;

namespace Kvorum.Client;

/// <summary>
/// Elects one leader among processes, and lets the others observe it. Thread-safe; each <see cref="CampaignAsync"/> is
/// a separate candidate.
/// </summary>
/// <remarks>
/// <para>At every revision there is at most one leader: the longest-waiting candidate. The cluster refuses guarded
/// writes (<see cref="HeldLock.CommitAsync"/>) from former leaders. A leader that resigns is replaced immediately, and
/// a failed leader after its time to live.</para>
/// <para>A paused leader may not learn in time that it was replaced. See <see cref="HeldLock"/> for how to guard
/// against that.</para>
/// <para><c>etcdctl elect</c> and etcd's Election service share the same queue.</para>
/// </remarks>
/// <example>
/// <code>
/// await using var leadership = await new LeaderElection(client, "scheduler").CampaignAsync("host-7", token);
/// await ScheduleAsync(leadership.Lost);
/// </code>
/// </example>
public sealed class LeaderElection
{
    private readonly KvorumClient _client;
    private readonly LockQueue _queue;

    /// <param name="name">
    /// Candidates have keys under <c>NAME/</c>. No lock may use this name. If its permissions allow, each candidate
    /// also stores its account, host and process in a key that starts with <c>NAME.candidate.</c>.
    /// </param>
    /// <param name="ttl">
    /// How long it takes to replace a failed leader. A live leader survives a pause or disconnection of about two
    /// thirds of this. Default <see cref="DistributedLock.DefaultTtl"/>; rounded up to whole seconds.
    /// </param>
    public LeaderElection(KvorumClient client, string name, TimeSpan? ttl = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        var lasts = ttl ?? DistributedLock.DefaultTtl;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(lasts, TimeSpan.Zero, nameof(ttl));
        _client = client;
        _queue = new LockQueue(client, name, lasts, holdersMax: 1) { Kind = "leadership" };
    }

    internal Action<KeyValue> OnWaiting
    {
        init => _queue.OnWaiting = value;
    }

    /// <summary>
    /// Joins the election and waits without a time limit until elected. Cancelling withdraws the candidate.
    /// </summary>
    /// <param name="value">The value to publish as leader, such as an address.</param>
    /// <remarks>An outage does not end the wait.</remarks>
    public async Task<Leadership> CampaignAsync(Bytes value, CancellationToken cancellationToken = default)
    {
        var ownerKey = await _queue.AcquireAsync(value, Timeout.InfiniteTimeSpan, cancellationToken)
            .ConfigureAwait(false);
        return new Leadership(_client, ownerKey!); // An infinite wait never returns null.
    }

    /// <summary>Returns the current leader.</summary>
    /// <returns>
    /// The leader's key and published value, with its fencing token as <see cref="KeyValue.CreateRevision"/>; null if
    /// there is no leader.
    /// </returns>
    public async Task<KeyValue?> LeaderAsync(
        CallOptions? options = null, CancellationToken cancellationToken = default) =>
        (await FindAsync(options, cancellationToken).ConfigureAwait(false)).Leader;

    /// <summary>
    /// Yields the current leader, and then every change of the leader or its value. Null means that there is no leader.
    /// Short-lived states may be skipped, but the latest is always reported.
    /// </summary>
    /// <remarks>An outage does not end the enumeration.</remarks>
    public async IAsyncEnumerable<KeyValue?> ObserveAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var (reported, revision) = await FindWhenUpAsync(cancellationToken).ConfigureAwait(false);
        var replaced = _client.ClusterReplaced;
        yield return reported;
        while (true)
        {
            var key = reported?.Key;
            await _client.ForChangeAsync(
                _queue.Range, new WatchOptions { FromRevision = revision + 1, Replaced = replaced },
                reported => key is null || reported.Changes.Any(change => change.Key == key),
                cancellationToken).ConfigureAwait(false);
            (var leader, revision) = await FindWhenUpAsync(cancellationToken).ConfigureAwait(false);
            replaced = _client.ClusterReplaced;
            if (leader != reported)
            {
                reported = leader;
                yield return leader;
            }
        }
    }

    private Task<(KeyValue? Leader, long Revision)> FindWhenUpAsync(CancellationToken cancellationToken) =>
        _client.ThroughOutagesAsync(() => FindAsync(options: null, cancellationToken), cancellationToken);

    private async Task<(KeyValue? Leader, long Revision)> FindAsync(
        CallOptions? options, CancellationToken cancellationToken)
    {
        var first = new ListOptions { Timeout = options?.Timeout, Order = KeyOrder.CreateRevision, Limit = 1 };
        var (contenders, revision) = await _queue.ListAsync(first, cancellationToken).ConfigureAwait(false);
        return (contenders.Count > 0 ? contenders[0] : null, revision);
    }
}
