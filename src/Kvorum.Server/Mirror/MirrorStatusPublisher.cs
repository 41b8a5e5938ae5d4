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

    /// <summary>Requests a comparison that starts after this call.</summary>
    /// <returns>
    /// The request's number. It is done once <see cref="MirrorStatus.LastComparison"/> has at least that number.
    /// </returns>
    public long AskForComparison() => Interlocked.Increment(ref _requestedComparisons);
}
