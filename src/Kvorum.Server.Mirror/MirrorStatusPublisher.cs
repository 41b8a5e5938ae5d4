namespace Kvorum.Server.Mirror;

/// <summary>Publishes the mirror's status. It has one writer, and any thread may read.</summary>
internal sealed class MirrorStatusPublisher(string target)
{
    private MirrorStatus _current = new(target);
    private long _requestedComparisons;

    public MirrorStatus Current => Volatile.Read(ref _current);

    /// <summary>The number of comparisons requested so far.</summary>
    public long RequestedComparisons => Volatile.Read(ref _requestedComparisons);

    public void Update(Func<MirrorStatus, MirrorStatus> change) => Volatile.Write(ref _current, change(Current));

    /// <summary>
    /// Requests a comparison of the Redis mirror with the store. The comparison starts after this call.
    /// </summary>
    /// <returns>
    /// The sequence number of the request. The comparison has finished once <see cref="MirrorStatus.LastComparison"/>
    /// has this number or a higher one.
    /// </returns>
    public long AskForComparison() => Interlocked.Increment(ref _requestedComparisons);
}
