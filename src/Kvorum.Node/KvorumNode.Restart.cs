using Kvorum.Kv;

namespace Kvorum.Node;

// Prevents a restarted node from serving a state that is older than one it served before.
internal sealed partial class KvorumNode
{
    /// <summary>
    /// How long <c>CaptureAsync</c>, which takes no timeout, waits for the log replay after a restart.
    /// </summary>
    private static readonly TimeSpan ReplayWaitMax = TimeSpan.FromSeconds(30);

    private readonly StartProgress _start;

    public StartState StartState => _start.Current;

    private bool IsOutdated => StartState.Data is LocalData.Outdated;

    /// <summary>Waits until the data is not <see cref="LocalData.Outdated"/>.</summary>
    /// <exception cref="NoLeaderException">The node is still outdated after the timeout.</exception>
    internal async Task WaitUntilCurrentAsync(TimeSpan timeout, CancellationToken cancel)
    {
        var limit = TimeSpan.FromTicks(Math.Clamp(timeout.Ticks, 0, TimeSpan.TicksPerDay));
        await _start.UpToDate.WaitAsync(limit, _time, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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
