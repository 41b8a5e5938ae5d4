using System.Diagnostics;

namespace Kvorum.Harness.Bench;

/// <summary>A target whose callers are asynchronous methods, each with one call in flight.</summary>
internal abstract class AsyncTarget(int keys) : LoadTarget(keys)
{
    /// <summary>The back-off after a failed call, as a real client would use.</summary>
    private static readonly TimeSpan FailurePause = TimeSpan.FromMilliseconds(10);

    public override (Task Ended, IReadOnlyList<Tally> Tallies) Start(
        BenchSettings settings, int clients, LoadControl stage)
    {
        var tallies = Enumerable.Range(0, clients).Select(_ => new Tally()).ToArray();
        var callers = tallies.Select((tally, caller) => Task.Run(
            () => CallAsync(settings.Operation, caller, stage, tally), CancellationToken.None));
        return (Task.WhenAll(callers), tallies);
    }

    /// <summary>Makes one call. Completes on its response, and throws if it fails.</summary>
    /// <param name="operation">The operation, which is never Fill, Mixed or Watch.</param>
    protected abstract ValueTask CallAsync(LoadOperation operation, int caller, int key);

    /// <summary>Runs one closed-loop caller, which starts each call when the previous one ends.</summary>
    private async Task CallAsync(LoadOperation operation, int caller, LoadControl stage, Tally tally)
    {
        var random = new XorShiftRandom(caller);
        while (stage.TryNext(ref random, out var key, out var isPut))
        {
            var next = isPut ? LoadOperation.Put
                : operation is LoadOperation.Mixed ? LoadOperation.Range : operation;
            var began = Stopwatch.GetTimestamp();
            try
            {
                await CallAsync(next, caller, key).ConfigureAwait(false);
                if (stage.IsMeasuring)
                {
                    tally.Record(Stopwatch.GetElapsedTime(began));
                }
            }
#pragma warning disable CA1031 // An access error ends the run; any other failure is counted by its kind.
            catch (Exception e) when (e is not Kvorum.Client.KvorumRefusedException)
#pragma warning restore CA1031
            {
                tally.RecordFailure(e.GetType().Name);
                await Task.Delay(FailurePause).ConfigureAwait(false);
            }
        }
    }
}
