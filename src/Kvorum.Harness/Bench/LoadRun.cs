using System.Diagnostics;
using Kvorum.Client;
using Kvorum.Commands;

namespace Kvorum.Harness.Bench;

/// <summary>Keeps a fixed number of calls in flight for a while, or for a number of calls, and measures them.</summary>
internal static class LoadRun
{
    /// <summary>
    /// Runs one measurement, after a warm-up unless the number of calls is fixed. Returns once the last calls have
    /// completed.
    /// </summary>
    public static async Task<LoadReport> MeasureAsync(
        LoadTarget target, BenchSettings settings, int clients, CollectorPauses pauses, CancellationToken cancel)
    {
        target.Prepare();
        var stage = new LoadControl(settings);
        using var bar = Bar(settings, stage);
        _ = pauses.TakeLongest();
        var before = LoadSample.Take(target, settings.Pids);
        var (ended, tallies) = target.Start(settings, clients, stage);
        LoadSample after;
        try
        {
            if (settings.Total is null)
            {
                await Task.Delay(settings.WarmUp, cancel).ConfigureAwait(false);
                _ = pauses.TakeLongest();
                before = LoadSample.Take(target, settings.Pids);
                stage.IsMeasuring = true;
                await Task.Delay(settings.Seconds, cancel).ConfigureAwait(false);
                stage.IsMeasuring = false;
            }
            else
            {
                await ended.WaitAsync(cancel).ConfigureAwait(false);
            }

            after = LoadSample.Take(target, settings.Pids);
        }
        finally
        {
            stage.End();
            await ended.ConfigureAwait(false);
        }

        var all = new Tally();
        foreach (var tally in tallies)
        {
            all.Add(tally);
        }

        foreach (var failure in all.Failures.Keys)
        {
            if (AuthErrors.RefusalOf(failure, "load on the keys that start with 'bench-'") is { } refusal)
            {
                throw refusal;
            }
        }

        return new LoadReport
        {
            Operation = settings.Operation,
            Clients = clients,
            Latencies = all.Latencies,
            Failures = all.Failures,
            Before = before,
            After = after,
            CollectorPauseMax = pauses.TakeLongest(),
        };
    }

    private static ProgressLine Bar(BenchSettings settings, LoadControl stage)
    {
        var clock = Stopwatch.StartNew();
        return ProgressLine.Bar(
            settings.Operation is LoadOperation.Fill ? "filling" : "measuring",
            settings.Total is { } total
                ? () => (double)stage.Begun / total
                : () => clock.Elapsed / (settings.WarmUp + settings.Seconds));
    }
}
