using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace Kvorum.Client;

/// <summary>Reports the length and the dead letters of each queue that has a worker in this process.</summary>
internal static class QueueMetrics
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>The latest counts, with one entry for each running worker.</summary>
    private static readonly ConcurrentDictionary<object, Counts> Latest = new();

    private static readonly Meter Meter = new("Kvorum.Client");

    private static readonly ObservableGauge<long> Length = Meter.CreateObservableGauge(
        "kvorum.queue.length", () => Observe(counts => counts.Items), "{item}",
        "Items in a queue, including those that are taken or delayed.");

    private static readonly ObservableGauge<long> DeadLetters = Meter.CreateObservableGauge(
        "kvorum.queue.dead_letters", () => Observe(counts => counts.Dead), "{item}", "Dead letters of a queue.");

    /// <summary>
    /// Refreshes a queue's counts until the worker stops. It sends no requests while the gauges have no listener.
    /// </summary>
    public static async Task ReportAsync(KvorumClient client, QueueKeys keys, CancellationToken stop)
    {
        BackgroundCalls.Begin();
        var worker = new object();
        while (!stop.IsCancellationRequested)
        {
            try
            {
                if (Length.Enabled || DeadLetters.Enabled)
                {
                    var items = await CountAsync(keys.Items).ConfigureAwait(false);
                    var dead = await CountAsync(keys.Dead).ConfigureAwait(false);
                    Latest[worker] = new Counts(keys.Name, items, dead);
                }
            }
            catch (Exception e) when (
                e is KvorumClientException or OperationCanceledException or ObjectDisposedException)
            {
                // Stop reporting the counts, because stale values would hide an outage.
                Latest.TryRemove(worker, out _);
            }

            await Task.Delay(Interval, client.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Latest.TryRemove(worker, out _);

        Task<long> CountAsync(Bytes folder) => QueueKeys.CountAsync(client, folder, stop);
    }

    private static IEnumerable<Measurement<long>> Observe(Func<Counts, long> select) =>
        Latest.Values.DistinctBy(counts => counts.Queue).Select(counts => new Measurement<long>(
            select(counts), new KeyValuePair<string, object?>("messaging.destination.name", counts.Queue)));

    private sealed record Counts(string Queue, long Items, long Dead);
}
