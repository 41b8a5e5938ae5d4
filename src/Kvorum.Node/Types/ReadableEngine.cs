using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// The engine as readers see it. A stopping node disposes its engine while confirmed reads may still wait for a thread;
/// they must hear that the node stopped, whatever a disposed engine would show them.
/// </summary>
internal sealed class ReadableEngine(IEngine engine)
{
    private readonly Lock _loading = new();
    private int _isClosed;

    /// <summary>Rises before and after the state is replaced in a way that blocks readers: odd in between.</summary>
    private int _generation;

    /// <summary>An alarm says that the nodes differ: what is read may be wrong.</summary>
    public Func<bool> IsCorrupt { get; init; } = static () => false;

    /// <summary>The memory that the rows of one response may take.</summary>
    public long ResponseBytesMax { get; init; } = long.MaxValue;

    /// <summary>Called before the engine is disposed: no view opened from then on is given out.</summary>
    public void Close() => Interlocked.Exchange(ref _isClosed, 1);

    /// <summary>Replaces the state. Applier's thread.</summary>
    /// <param name="discardsFirst">Memory is too small for both states, so readers wait for the new one.</param>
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

    /// <summary>Replaces the state while new readers wait or are refused. Applier's thread.</summary>
    /// <returns>What <paramref name="replace"/> returns.</returns>
    public bool WithoutReaders(Func<bool> replace)
    {
        lock (_loading)
        {
            Interlocked.Increment(ref _generation);
            var isReplaced = replace();
            Interlocked.Increment(ref _generation); // Not after a failure: the node stops, and has no state to show.
            return isReplaced;
        }
    }

    /// <summary>Opening a view would block until a snapshot is loaded.</summary>
    public bool IsLoading => int.IsOddInteger(Volatile.Read(ref _generation));

    /// <summary>For callers that come in thousands, and must not block a thread each.</summary>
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

    /// <summary>A view of this moment; null when the engine is closed.</summary>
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
        // First the view, then the question: a view of a disposed engine is never given out.
        IEngineView view;
        try
        {
            view = engine.OpenView();
        }
        catch (ObjectDisposedException)
        {
            return null; // An engine on disk has closed its files.
        }

        if (Volatile.Read(ref _isClosed) == 0)
        {
            return view;
        }

        view.Dispose();
        return null;
    }
}
