using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Finds the compactions that keep history near a number of bytes. Unlike a shortage of space, this limit is never
/// urgent: it drops no recent history, and no write waits for it. Used on the replica's thread.
/// </summary>
/// <remarks>
/// The revision that crosses the limit stays until newer history alone fills the limit. Otherwise one large, mistaken
/// delete could not be undone.
/// </remarks>
internal sealed class HistoryLimit(NodeOptions options, ReplicaState state)
{
    /// <summary>History may exceed the limit by this fraction, so that not every write causes a compaction.</summary>
    private const int SlackDivisor = 32;

    private readonly IEngine _engine = state.Machine.Engine;
    private readonly long _second = options.TicksOf(TimeSpan.FromSeconds(1));
    private Task<long?>? _search;
    private long _nextSearch;

    /// <summary>Returns a revision to compact at, or 0. It returns one at most once a second.</summary>
    /// <param name="bytesMax">The limit; <see cref="long.MaxValue"/> if none applies now.</param>
    /// <param name="oldEnough">The newest revision at which history may be compacted.</param>
    public long OnTick(long now, long bytesMax, long oldEnough)
    {
        if (_engine.HistoryBytes - (bytesMax / SlackDivisor) <= bytesMax || oldEnough <= _engine.CompactedRevision)
        {
            _search = null;
            return 0;
        }

        if (_search is { IsCompletedSuccessfully: true, Result: { } revision })
        {
            _search = null;
            _nextSearch = now + _second;
            return revision;
        }

        if (_search is null or { IsCompleted: true } && now >= _nextSearch)
        {
            var query = new ApplierQuery<long?>(machine => machine.Engine.FindCompactionKeeping(bytesMax, oldEnough));
            _search = query.Task;
            state.Applier.Ask(query);
            state.Worker.Wake();
        }

        return 0;
    }
}
