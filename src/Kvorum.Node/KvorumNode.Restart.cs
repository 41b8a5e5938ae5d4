using Kvorum.Kv;

namespace Kvorum.Node;

// Keeps a restarted node from answering with a state that is older than one it has shown.
public sealed partial class KvorumNode
{
    /// <summary>How long a capture, which has no timeout, waits for the log to be replayed.</summary>
    private static readonly TimeSpan ReplayWaitMax = TimeSpan.FromSeconds(30);

    private readonly RestartProgress _restart = new();

    public bool IsOutdated => _restart.IsOutdated;

    /// <summary>Waits until the node is not <see cref="IsOutdated"/>.</summary>
    /// <exception cref="NoLeaderException">It still is.</exception>
    internal async Task WaitUntilCurrentAsync(TimeSpan timeout, CancellationToken cancel)
    {
        var limit = TimeSpan.FromTicks(Math.Clamp(timeout.Ticks, 0, TimeSpan.TicksPerDay));
        await _restart.Reached.WaitAsync(limit, _time, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancel.ThrowIfCancellationRequested();
        if (IsOutdated)
        {
            throw new NoLeaderException();
        }
    }

    /// <summary>Reads what the node has, even if it is outdated.</summary>
    internal RangeResult ReadLocally(RangeQuery query)
    {
        _readable.ThrowIfLoading();
        using var view = OpenSoundView();
        return query.Execute(view, _readable.ResponseBytesMax);
    }
}
