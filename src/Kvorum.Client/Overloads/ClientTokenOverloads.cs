namespace Kvorum.Client;

/// <summary>
/// Overloads that take the cancellation token without the optional parameters before it, as in
/// <c>client.GetAsync(key, token)</c>.
/// </summary>
public static class ClientTokenOverloads
{
    /// <inheritdoc cref="KvorumClient.CommitAsync"/>
    public static Task<TransactionResult> CommitAsync(
        this KvorumClient client, Transaction transaction, CancellationToken cancellationToken) =>
        client.CommitAsync(transaction, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.CompactAsync"/>
    public static Task CompactAsync(this KvorumClient client, long revision, CancellationToken cancellationToken) =>
        client.CompactAsync(revision, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.CountAsync"/>
    public static Task<long> CountAsync(
        this KvorumClient client, KeyRange range, CancellationToken cancellationToken) =>
        client.CountAsync(range, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.DeleteAsync(Bytes, CallOptions, CancellationToken)"/>
    public static Task<bool> DeleteAsync(this KvorumClient client, Bytes key, CancellationToken cancellationToken) =>
        client.DeleteAsync(key, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.DeleteAsync(KeyRange, CallOptions, CancellationToken)"/>
    public static Task<long> DeleteAsync(
        this KvorumClient client, KeyRange range, CancellationToken cancellationToken) =>
        client.DeleteAsync(range, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.DisarmAlarmsAsync"/>
    public static Task<IReadOnlyList<ClusterAlarm>> DisarmAlarmsAsync(
        this KvorumClient client, CancellationToken cancellationToken) =>
        client.DisarmAlarmsAsync(cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.FindLeaseAsync"/>
    public static Task<LeaseState?> FindLeaseAsync(
        this KvorumClient client, long id, CancellationToken cancellationToken) =>
        client.FindLeaseAsync(id, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.GetAsync"/>
    public static Task<KeyValue?> GetAsync(
        this KvorumClient client, Bytes key, CancellationToken cancellationToken) =>
        client.GetAsync(key, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.GrantFixedLeaseAsync"/>
    public static Task<long> GrantFixedLeaseAsync(
        this KvorumClient client, TimeSpan ttl, CancellationToken cancellationToken) =>
        client.GrantFixedLeaseAsync(ttl, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.GrantLeaseAsync"/>
    public static Task<Lease> GrantLeaseAsync(
        this KvorumClient client, TimeSpan ttl, CancellationToken cancellationToken) =>
        client.GrantLeaseAsync(ttl, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListAlarmsAsync"/>
    public static Task<IReadOnlyList<ClusterAlarm>> ListAlarmsAsync(
        this KvorumClient client, CancellationToken cancellationToken) =>
        client.ListAlarmsAsync(cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListAsync"/>
    public static Task<KeyPage> ListAsync(
        this KvorumClient client, KeyRange range, CancellationToken cancellationToken) =>
        client.ListAsync(range, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListLeasesAsync"/>
    public static Task<IReadOnlyList<long>> ListLeasesAsync(
        this KvorumClient client, CancellationToken cancellationToken) =>
        client.ListLeasesAsync(cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListMembersAsync"/>
    public static Task<IReadOnlyList<ClusterMember>> ListMembersAsync(
        this KvorumClient client, CancellationToken cancellationToken) =>
        client.ListMembersAsync(cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ListProblemsAsync"/>
    public static Task<IReadOnlyList<string>> ListProblemsAsync(
        this KvorumClient client, CancellationToken cancellationToken) =>
        client.ListProblemsAsync(cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.PutAsync"/>
    public static Task<long> PutAsync(
        this KvorumClient client, Bytes key, Bytes value, CancellationToken cancellationToken) =>
        client.PutAsync(key, value, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.RenewLeaseAsync"/>
    public static Task<TimeSpan?> RenewLeaseAsync(
        this KvorumClient client, long id, CancellationToken cancellationToken) =>
        client.RenewLeaseAsync(id, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.RevokeLeaseAsync"/>
    public static Task<bool> RevokeLeaseAsync(
        this KvorumClient client, long id, CancellationToken cancellationToken) =>
        client.RevokeLeaseAsync(id, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.SaveSnapshotAsync"/>
    public static Task<long> SaveSnapshotAsync(
        this KvorumClient client, Stream output, CancellationToken cancellationToken) =>
        client.SaveSnapshotAsync(output, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ScanAsync"/>
    public static IAsyncEnumerable<KeyValue> ScanAsync(
        this KvorumClient client, KeyRange range, CancellationToken cancellationToken) =>
        client.ScanAsync(range, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.ReadHistoryAsync"/>
    public static IAsyncEnumerable<KeyValue> ReadHistoryAsync(
        this KvorumClient client, Bytes key, CancellationToken cancellationToken) =>
        client.ReadHistoryAsync(key, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvorumClient.UpdateMemberAsync"/>
    public static Task UpdateMemberAsync(
        this KvorumClient client, ulong id, Uri peerUrl, CancellationToken cancellationToken) =>
        client.UpdateMemberAsync(id, peerUrl, cancellationToken: cancellationToken);

    /// <inheritdoc cref="QuotaClient.GetUsageAsync"/>
    public static Task<StoreUsage> GetUsageAsync(this QuotaClient quotas, CancellationToken cancellationToken) =>
        quotas.GetUsageAsync(cancellationToken: cancellationToken);

    /// <inheritdoc cref="QuotaClient.GetUsageAsync"/>
    public static Task<StoreUsage> GetUsageAsync(
        this QuotaClient quotas, Bytes prefix, CancellationToken cancellationToken) =>
        quotas.GetUsageAsync(prefix, cancellationToken: cancellationToken);

    /// <inheritdoc cref="QuotaClient.GetUsageAsync"/>
    public static Task<StoreUsage> GetUsageAsync(
        this QuotaClient quotas, Bytes prefix, string delimiter, CancellationToken cancellationToken) =>
        quotas.GetUsageAsync(prefix, delimiter, cancellationToken: cancellationToken);

    /// <inheritdoc cref="DistributedCounter.AddAsync(long, CancellationToken)"/>
    public static Task<long> AddAsync(this DistributedCounter counter, CancellationToken cancellationToken) =>
        counter.AddAsync(cancellationToken: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.Changes"/>
    public static IAsyncEnumerable<DictionaryChange<TValue>> Changes<TValue>(
        this DistributedDictionary<TValue> dictionary, CancellationToken cancellationToken)
        where TValue : notnull => dictionary.Changes(cancellationToken: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.SetAsync"/>
    public static Task<long> SetAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, string key, TValue value, CancellationToken cancellationToken)
        where TValue : notnull => dictionary.SetAsync(key, value, cancellationToken: cancellationToken);

    /// <inheritdoc cref="DistributedList{T}.FollowAsync"/>
    public static IAsyncEnumerable<ListItem<T>> FollowAsync<T>(
        this DistributedList<T> list, CancellationToken cancellationToken)
        where T : notnull => list.FollowAsync(cancellationToken: cancellationToken);

    /// <summary>Runs a handler for one item at a time, until the token is cancelled.</summary>
    public static Task ProcessAsync<T>(
        this DistributedQueue<T> queue, Func<TakenItem<T>, CancellationToken, Task> handler,
        CancellationToken cancellationToken)
        where T : notnull => queue.ProcessAsync(handler, concurrencyMax: 1, cancellationToken);

    /// <inheritdoc cref="TakenItem{T}.CompleteAsync"/>
    public static Task CompleteAsync<T>(this TakenItem<T> taken, CancellationToken cancellationToken) =>
        taken.CompleteAsync(cancellationToken: cancellationToken);

    /// <inheritdoc cref="HeldLock.CommitAsync"/>
    public static Task<TransactionResult> CommitAsync(
        this HeldLock held, Transaction transaction, CancellationToken cancellationToken) =>
        held.CommitAsync(transaction, cancellationToken: cancellationToken);

    /// <inheritdoc cref="HeldLock.DeleteAsync"/>
    public static Task<bool> DeleteAsync(this HeldLock held, Bytes key, CancellationToken cancellationToken) =>
        held.DeleteAsync(key, cancellationToken: cancellationToken);

    /// <inheritdoc cref="HeldLock.PutAsync"/>
    public static Task<long> PutAsync(
        this HeldLock held, Bytes key, Bytes value, CancellationToken cancellationToken) =>
        held.PutAsync(key, value, cancellationToken: cancellationToken);

    /// <inheritdoc cref="LeaderElection.LeaderAsync"/>
    public static Task<KeyValue?> LeaderAsync(this LeaderElection election, CancellationToken cancellationToken) =>
        election.LeaderAsync(cancellationToken: cancellationToken);

    /// <inheritdoc cref="Leadership.ProclaimAsync"/>
    public static Task ProclaimAsync(this Leadership leadership, Bytes value, CancellationToken cancellationToken) =>
        leadership.ProclaimAsync(value, cancellationToken: cancellationToken);
}
