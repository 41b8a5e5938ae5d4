using System.Diagnostics;

namespace Kvorum.Benchmarks;

/// <summary>Stores take turns, which cancels out the machine's drift.</summary>
internal static class Turns
{
    /// <summary>Another goes first in each round, so that none always finds the caches as another left them.</summary>
    public static T[] Order<T>(T[] sides, int round) =>
        [.. sides[(round % sides.Length)..], .. sides[..(round % sides.Length)]];

    /// <summary>Runs load generators one at a time for 100 ms each.</summary>
    /// <param name="count">The calls that a generator's node has served, and the node's CPU time.</param>
    /// <returns>For each generator, which is left paused: calls per second, and microseconds of CPU per call.</returns>
    public static async Task<(double Rate, double Cpu)[]> MeasureAsync(
        Process[] loads, TimeSpan time, Func<int, (long Calls, TimeSpan Cpu)> count)
    {
        Array.ForEach(loads, load => load.SetPaused(true));
        int[] order = [.. Enumerable.Range(0, loads.Length)];
        var before = Array.ConvertAll(order, side => count(side));
        var active = new TimeSpan[loads.Length];
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < time;)
        {
            Random.Shared.Shuffle(order); // A node's late work, such as an export, falls into the next one's turn.
            foreach (var side in order)
            {
                var began = clock.Elapsed;
                loads[side].SetPaused(false);
                await Task.Delay(100);
                loads[side].SetPaused(true);
                active[side] += clock.Elapsed - began;
            }
        }

        return
        [
            .. before.Select((first, side) =>
            {
                var last = count(side);
                var calls = last.Calls - first.Calls;
                return (calls / active[side].TotalSeconds, (last.Cpu - first.Cpu).TotalMicroseconds / calls);
            }),
        ];
    }
}
