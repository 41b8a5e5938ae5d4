namespace Kvorum.Client;

/// <summary>
/// Overloads of the collections' methods that accept the cancellation token as a positional argument, or as an argument
/// named <c>cancellationToken</c>.
/// </summary>
/// <remarks>
/// The collections' own methods name the token <c>cancel</c>, and some have optional parameters before it. These
/// overloads declare the token as an <c>in</c> parameter, so that overload resolution still prefers any other method
/// that matches.
/// </remarks>
public static class CollectionTokenOverloads
{
    /// <inheritdoc cref="DistributedCounter.AddAsync(long, CancellationToken)"/>
    public static Task<long> AddAsync(this DistributedCounter counter, in CancellationToken cancellationToken) =>
        counter.AddAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedCounter.AddAsync(long, CancellationToken)"/>
    public static Task<long> AddAsync(
        this DistributedCounter counter, long delta, in CancellationToken cancellationToken) =>
        counter.AddAsync(delta, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedCounter.GetAsync"/>
    public static Task<long> GetAsync(this DistributedCounter counter, in CancellationToken cancellationToken) =>
        counter.GetAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedCounter.ResetAsync"/>
    public static Task<long> ResetAsync(this DistributedCounter counter, in CancellationToken cancellationToken) =>
        counter.ResetAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.AddOrUpdateAsync"/>
    public static Task<TValue> AddOrUpdateAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, string key, TValue added, Func<TValue, TValue> change,
        in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.AddOrUpdateAsync(key, added, change, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.Changes"/>
    public static IAsyncEnumerable<DictionaryChange<TValue>> Changes<TValue>(
        this DistributedDictionary<TValue> dictionary, in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.Changes(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.Changes"/>
    public static IAsyncEnumerable<DictionaryChange<TValue>> Changes<TValue>(
        this DistributedDictionary<TValue> dictionary, bool beginsWithAll, in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.Changes(beginsWithAll, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.CommitAsync"/>
    public static Task<TransactionResult> CommitAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, Transaction transaction, in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.CommitAsync(transaction, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.GetOrAddAsync(string, Func{TValue}, CancellationToken)"/>
    public static Task<TValue> GetOrAddAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, string key, Func<TValue> make,
        in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.GetOrAddAsync(key, make, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.GetOrAddAsync(string, TValue, CancellationToken)"/>
    public static Task<TValue> GetOrAddAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, string key, TValue value, in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.GetOrAddAsync(key, value, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.ReadAsync(string, CancellationToken)"/>
    public static Task<StoredValue<TValue>?> ReadAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, string key, in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.ReadAsync(key, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.RefreshAsync"/>
    public static Task RefreshAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.RefreshAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.RemoveAsync(string, CancellationToken)"/>
    public static Task<bool> RemoveAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, string key, in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.RemoveAsync(key, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.SetAsync"/>
    public static Task<long> SetAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, string key, TValue value, in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.SetAsync(key, value, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.SetAsync"/>
    public static Task<long> SetAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, string key, TValue value, TimeSpan? ttl,
        in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.SetAsync(key, value, ttl, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedDictionary{TValue}.UpdateAsync"/>
    public static Task<TValue> UpdateAsync<TValue>(
        this DistributedDictionary<TValue> dictionary, string key, Func<TValue, TValue> change,
        in CancellationToken cancellationToken)
        where TValue : notnull => dictionary.UpdateAsync(key, change, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedList{T}.AppendAsync(IReadOnlyList{T}, CancellationToken)"/>
    public static Task<ListPosition> AppendAsync<T>(
        this DistributedList<T> list, IReadOnlyList<T> items, in CancellationToken cancellationToken)
        where T : notnull => list.AppendAsync(items, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedList{T}.AppendAsync(T, CancellationToken)"/>
    public static Task<ListPosition> AppendAsync<T>(
        this DistributedList<T> list, T item, in CancellationToken cancellationToken)
        where T : notnull => list.AppendAsync(item, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedList{T}.ClearAsync"/>
    public static Task<long> ClearAsync<T>(this DistributedList<T> list, in CancellationToken cancellationToken)
        where T : notnull => list.ClearAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedList{T}.CountAsync"/>
    public static Task<long> CountAsync<T>(this DistributedList<T> list, in CancellationToken cancellationToken)
        where T : notnull => list.CountAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedList{T}.FollowAsync"/>
    public static IAsyncEnumerable<ListItem<T>> FollowAsync<T>(
        this DistributedList<T> list, in CancellationToken cancellationToken)
        where T : notnull => list.FollowAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedList{T}.FollowAsync"/>
    public static IAsyncEnumerable<ListItem<T>> FollowAsync<T>(
        this DistributedList<T> list, ListPosition? after, in CancellationToken cancellationToken)
        where T : notnull => list.FollowAsync(after, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedList{T}.ReadAsync(CancellationToken)"/>
    public static Task<IReadOnlyList<ListItem<T>>> ReadAsync<T>(
        this DistributedList<T> list, in CancellationToken cancellationToken)
        where T : notnull => list.ReadAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedList{T}.RemoveAsync(ListItem{T}, CancellationToken)"/>
    public static Task<bool> RemoveAsync<T>(
        this DistributedList<T> list, ListItem<T> item, in CancellationToken cancellationToken)
        where T : notnull => list.RemoveAsync(item, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedQueue{T}.CountAsync"/>
    public static Task<long> CountAsync<T>(this DistributedQueue<T> queue, in CancellationToken cancellationToken)
        where T : notnull => queue.CountAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedQueue{T}.DequeueAsync"/>
    public static Task<T> DequeueAsync<T>(this DistributedQueue<T> queue, in CancellationToken cancellationToken)
        where T : notnull => queue.DequeueAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedQueue{T}.EnqueueAsync(IReadOnlyList{T}, CancellationToken)"/>
    public static Task EnqueueAsync<T>(
        this DistributedQueue<T> queue, IReadOnlyList<T> items, in CancellationToken cancellationToken)
        where T : notnull => queue.EnqueueAsync(items, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedQueue{T}.EnqueueAsync(T, CancellationToken)"/>
    public static Task EnqueueAsync<T>(this DistributedQueue<T> queue, T item, in CancellationToken cancellationToken)
        where T : notnull => queue.EnqueueAsync(item, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedQueue{T}.TakeAsync"/>
    public static Task<TakenItem<T>> TakeAsync<T>(
        this DistributedQueue<T> queue, in CancellationToken cancellationToken)
        where T : notnull => queue.TakeAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedQueue{T}.TryDequeueAsync"/>
    public static Task<(bool Found, T? Item)> TryDequeueAsync<T>(
        this DistributedQueue<T> queue, in CancellationToken cancellationToken)
        where T : notnull => queue.TryDequeueAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedSet{T}.AddAsync"/>
    public static Task<bool> AddAsync<T>(this DistributedSet<T> set, T member, in CancellationToken cancellationToken)
        where T : notnull => set.AddAsync(member, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedSet{T}.ClearAsync"/>
    public static Task<long> ClearAsync<T>(this DistributedSet<T> set, in CancellationToken cancellationToken)
        where T : notnull => set.ClearAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedSet{T}.ContainsAsync"/>
    public static Task<bool> ContainsAsync<T>(
        this DistributedSet<T> set, T member, in CancellationToken cancellationToken)
        where T : notnull => set.ContainsAsync(member, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedSet{T}.CountAsync"/>
    public static Task<long> CountAsync<T>(this DistributedSet<T> set, in CancellationToken cancellationToken)
        where T : notnull => set.CountAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedSet{T}.ReadAsync(CancellationToken)"/>
    public static IAsyncEnumerable<T> ReadAsync<T>(this DistributedSet<T> set, in CancellationToken cancellationToken)
        where T : notnull => set.ReadAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedSet{T}.RemoveAsync(T, CancellationToken)"/>
    public static Task<bool> RemoveAsync<T>(
        this DistributedSet<T> set, T member, in CancellationToken cancellationToken)
        where T : notnull => set.RemoveAsync(member, cancel: cancellationToken);

    /// <inheritdoc cref="TakenItem{T}.CompleteAsync"/>
    public static Task CompleteAsync<T>(this TakenItem<T> taken, in CancellationToken cancellationToken) =>
        taken.CompleteAsync(cancel: cancellationToken);

    /// <inheritdoc cref="TakenItem{T}.CompleteAsync"/>
    public static Task CompleteAsync<T>(
        this TakenItem<T> taken, IReadOnlyList<Step>? steps, in CancellationToken cancellationToken) =>
        taken.CompleteAsync(steps, cancel: cancellationToken);
}
