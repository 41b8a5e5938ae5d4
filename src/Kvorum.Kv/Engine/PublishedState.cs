using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>The state that one publish made visible, with a reference count of its open views.</summary>
/// <param name="store">The rows; those above the revision are not visible.</param>
/// <param name="epoch">
/// Increases with each published state. Memory released in an epoch is reused only after all states up to that epoch
/// are retired.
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
    /// Registers a view. Returns false if this state is retired, and the caller must use a newer one.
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
