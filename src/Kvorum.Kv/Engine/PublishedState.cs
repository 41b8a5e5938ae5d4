using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// One version of the memory engine's state that is visible to readers, with a count of the views that have it open.
/// </summary>
/// <param name="store">The rows. Those with a revision above this state's are not visible.</param>
/// <param name="epoch">
/// The sequence number of this version. Memory that was released in an epoch is reused only after all versions up to
/// that epoch are retired, which means that no view can use them any more.
/// </param>
internal sealed class PublishedState(
    RowStore store, long epoch, LogIndex applied, long revision, long compacted, long keyCount)
{
    private const int Retired = int.MinValue;

    private int _openViews;

    public RowStore Store { get; } = store;

    public long Epoch { get; } = epoch;

    public LogIndex Applied { get; } = applied;

    public long Revision { get; } = revision;

    public long Compacted { get; } = compacted;

    public long KeyCount { get; } = keyCount;

    /// <summary>
    /// Registers a view. Returns false if this state has been retired by <c>TryRetire</c>, in which case the caller
    /// must use a newer state.
    /// </summary>
    public bool TryEnter()
    {
        var seen = Volatile.Read(ref _openViews);
        while (seen != Retired)
        {
            var now = Interlocked.CompareExchange(ref _openViews, seen + 1, seen);
            if (now == seen)
            {
                return true;
            }

            seen = now;
        }

        return false;
    }

    public void Leave() => Interlocked.Decrement(ref _openViews);

    /// <summary>
    /// Retires the state if no view is open, after which <see cref="TryEnter"/> fails. The writer calls it once a newer
    /// state is published.
    /// </summary>
    public bool TryRetire() => Interlocked.CompareExchange(ref _openViews, Retired, 0) == 0;
}
