using System.Collections.Concurrent;
using Microsoft.Extensions.Time.Testing;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>A fake clock that knows which delays have begun, so that a test advances it at the right moment.</summary>
internal sealed class SteppedClock : FakeTimeProvider
{
    private readonly ConcurrentQueue<TimeSpan> _delays = [];

    /// <summary>Waits until a delay of this length has begun since the one that the last call found.</summary>
    public Task WaitsForAsync(TimeSpan delay) => Wait.UntilAsync($"a delay of {delay}", Wait.Usual, () =>
    {
        while (_delays.TryDequeue(out var begun))
        {
            if (begun == delay)
            {
                return true;
            }
        }

        return false;
    });

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = base.CreateTimer(callback, state, dueTime, period);
        _delays.Enqueue(dueTime);
        return timer;
    }
}
