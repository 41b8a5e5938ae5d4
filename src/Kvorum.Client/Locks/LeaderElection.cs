using System.Runtime.CompilerServices;

namespace Kvorum.Client;

/// <summary>
/// Programs agree on one of them that leads; the others stand by, and hear who it is. Thread-safe; each <see
/// cref="CampaignAsync"/> is a candidate of its own.
/// </summary>
/// <remarks>
/// <para><b>Guaranteed</b>: at every revision of the store at most one leads, the one that has stood for election the
/// longest; what others write with <see cref="HeldLock.CommitAsync"/> is refused. A leader that dies is replaced after
/// its time to live, one that resigns at once.</para>
/// <para><b>Not guaranteed</b>: that a leader hears in time that it was replaced, if its machine stood still. See <see
/// cref="HeldLock"/> for what to do about it.</para>
/// <para>Keys and queue are those of <c>etcdctl elect</c> and of etcd's Election service.</para>
/// </remarks>
/// <example>
/// <code>
/// await using var leadership = await new LeaderElection(client, "scheduler").CampaignAsync("host-7", cancel);
/// await ScheduleAsync(leadership.Lost);
/// </code>
/// </example>
public sealed class LeaderElection
{
    private readonly KvorumClient _client;
    private readonly LockQueue _queue;

    /// <param name="name">Candidates have keys below <c>NAME/</c>; a name that no lock has.</param>
    /// <param name="ttl">
    /// How long a leader that died is not replaced. A living one may be paused or cut off for about two thirds of it.
    /// Default <see cref="DistributedLock.DefaultTtl"/>; in whole seconds, rounded up.
    /// </param>
    public LeaderElection(KvorumClient client, string name, TimeSpan? ttl = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        var lasts = ttl ?? DistributedLock.DefaultTtl;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(lasts, TimeSpan.Zero, nameof(ttl));
        _client = client;
        _queue = new LockQueue(client, name, lasts, holdersMax: 1);
    }

    internal Action<KeyValue> OnWaiting
    {
        init => _queue.OnWaiting = value;
    }

    /// <summary>
    /// Stands for election and waits until elected, however long that takes. Whoever gives up is no candidate any more.
    /// </summary>
    /// <param name="value">What the others see of a leader, such as its address.</param>
    /// <exception cref="KvorumUnavailableException">The cluster could not be reached; this program does not lead.
    /// </exception>
    public async Task<Leadership> CampaignAsync(Bytes value, CancellationToken cancel = default)
    {
        var place = await _queue.AcquireAsync(value, Timeout.InfiniteTimeSpan, cancel).ConfigureAwait(false);
        return new Leadership(_client, place!); // Null needs an end of patience.
    }

    /// <summary>Who leads now.</summary>
    /// <returns>
    /// The leader's key with what it proclaimed as value, and its token as <see cref="KeyValue.CreateRevision"/>; null
    /// when nobody leads.
    /// </returns>
    public async Task<KeyValue?> LeaderAsync(CallOptions? options = null, CancellationToken cancel = default) =>
        (await FindAsync(options, cancel).ConfigureAwait(false)).Leader;

    /// <summary>
    /// Tells who leads now, and then each time that somebody else does, the leader proclaims another value, or nobody
    /// leads (null). What lasted for a moment only may be left out; the newest is always told.
    /// </summary>
    /// <exception cref="KvorumUnavailableException">The cluster could not be reached.</exception>
    public async IAsyncEnumerable<KeyValue?> ObserveAsync([EnumeratorCancellation] CancellationToken cancel = default)
    {
        var (told, revision) = await FindAsync(options: null, cancel).ConfigureAwait(false);
        var replaced = _client.ClusterReplaced;
        yield return told;
        while (true)
        {
            var key = told?.Key;
            await _client.ForChangeAsync(
                _queue.Range, new WatchOptions { FromRevision = revision + 1, Replaced = replaced },
                told => key is null || told.Changes.Any(change => change.Key == key), cancel).ConfigureAwait(false);
            (var leader, revision) = await FindAsync(options: null, cancel).ConfigureAwait(false);
            replaced = _client.ClusterReplaced;
            if (leader != told)
            {
                told = leader;
                yield return leader;
            }
        }
    }

    private async Task<(KeyValue? Leader, long Revision)> FindAsync(CallOptions? options, CancellationToken cancel)
    {
        var first = new ListOptions { Timeout = options?.Timeout, Order = KeyOrder.CreateRevision, Limit = 1 };
        var (places, revision) = await _queue.ListAsync(first, cancel).ConfigureAwait(false);
        return (places.Count > 0 ? places[0] : null, revision);
    }
}
