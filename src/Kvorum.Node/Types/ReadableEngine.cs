using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Guards readers' access to the storage engine. When a node stops, it disposes its engine while reads that have passed
/// the ReadIndex check may still be queued. Those reads must fail instead of using the disposed engine.
/// </summary>
internal sealed class ReadableEngine(IEngine engine)
{
    private readonly Lock _loading = new();
    private int _isClosed;

    /// <summary>
    /// A sequence counter, as in a seqlock: it is odd while the state is being replaced and readers are blocked.
    /// </summary>
    private int _generation;

    /// <summary>Returns whether the CORRUPT alarm is raised, in which case reads may be wrong.</summary>
    public Func<bool> IsCorrupt { get; init; } = static () => false;

    /// <summary>The memory that the rows of one response may take.</summary>
    public long ResponseBytesMax { get; init; } = long.MaxValue;

    /// <summary>Prevents new views from being opened. Call it before the engine is disposed.</summary>
    public void Close() => Interlocked.Exchange(ref _isClosed, 1);

    /// <summary>Replaces the state by calling <paramref name="load"/>. Runs on the applier's thread.</summary>
    /// <param name="discardsFirst">
    /// Whether to discard the old state before loading, because the old and new states would not fit in memory
    /// together. Readers then wait for the new state.
    /// </param>
    public void Load(Action load, bool discardsFirst)
    {
        if (!discardsFirst)
        {
            load();
            return;
        }

        WithoutReaders(() =>
        {
            engine.Discard();
            load();
            return true;
        });
    }

    /// <summary>Replaces the state while new readers wait or are refused. Runs on the applier's thread.</summary>
    /// <returns>The result of <paramref name="replace"/>.</returns>
    public bool WithoutReaders(Func<bool> replace)
    {
        lock (_loading)
        {
            Interlocked.Increment(ref _generation);
            var isReplaced = replace();
            // If replace throws, the counter deliberately stays odd: there is no valid state, and the node stops.
            Interlocked.Increment(ref _generation);
            return isReplaced;
        }
    }

    /// <summary>Whether a snapshot is being loaded, so that opening a view would block.</summary>
    public bool IsLoading => int.IsOddInteger(Volatile.Read(ref _generation));

    /// <summary>
    /// Throws if a snapshot is being loaded. Otherwise thousands of requests could each block a thread until the load
    /// finishes.
    /// </summary>
    public void ThrowIfLoading()
    {
        if (IsLoading)
        {
            throw new OverloadedException("the store")
            {
                Resource = LoadResource.State,
                Cause = "the node was installing a snapshot from the leader",
            };
        }
    }

    /// <summary>Opens a view of the current state; null if the engine is closed.</summary>
    public IEngineView? TryOpenView()
    {
        var generation = Volatile.Read(ref _generation);
        var view = OpenUnlessClosed();
        if (int.IsEvenInteger(generation) && generation == Volatile.Read(ref _generation))
        {
            return view;
        }

        view?.Dispose();
        lock (_loading)
        {
            return int.IsEvenInteger(_generation) ? OpenUnlessClosed() : null;
        }
    }

    private IEngineView? OpenUnlessClosed()
    {
        // Check the closed flag after opening the view, so that a view of a disposed engine is never returned.
        IEngineView view;
        try
        {
            view = engine.OpenView();
        }
        catch (ObjectDisposedException)
        {
            return null; // The node is stopping, and its on-disk engine has closed its files.
        }

        if (Volatile.Read(ref _isClosed) == 0)
        {
            return view;
        }

        view.Dispose();
        return null;
    }
}
