using Kvorum.Kv;

namespace Kvorum.Node;

// Prevents a restarted node from serving a state that is older than one it served before.
internal sealed partial class KvorumNode
{
    /// <summary>
    /// How long <c>CaptureAsync</c>, which takes no timeout, waits for the log replay after a restart.
    /// </summary>
    private static readonly TimeSpan ReplayWaitMax = TimeSpan.FromSeconds(30);

    private readonly RestartProgress _restart = new();

    public bool IsOutdated => _restart.IsOutdated;

    /// <summary>Waits until the node is not <see cref="IsOutdated"/>.</summary>
    /// <exception cref="NoLeaderException">The node is still outdated after the timeout.</exception>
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

    /// <summary>Reads the node's applied state, even if it is outdated.</summary>
    internal RangeResult ReadLocally(RangeQuery query)
    {
        _readable.ThrowIfLoading();
        using var view = OpenCheckedView();
        return query.Execute(view, _readable.ResponseBytesMax);
    }
}
