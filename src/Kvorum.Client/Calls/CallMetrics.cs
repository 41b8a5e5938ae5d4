using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Kvorum.Client;

/// <summary>
/// Records the duration of each call, including all its attempts, following OpenTelemetry's database conventions.
/// </summary>
internal static class CallMetrics
{
    private static readonly Meter Meter = new("Kvorum.Client");

    private static readonly Histogram<double> Duration = Meter.CreateHistogram(
        "db.client.operation.duration", "s", "Duration of database client operations.", tags: null,
        new InstrumentAdvice<double> { HistogramBucketBoundaries = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10] });

    /// <param name="server">The endpoint of the last attempt; null if there was none.</param>
    public static void Record(string method, Uri? server, TimeSpan duration, Exception? error)
    {
        if (!Duration.Enabled)
        {
            return;
        }

        var tags = new TagList { { "db.system.name", "kvorum" }, { "db.operation.name", method } };
        if (server is not null)
        {
            tags.Add("server.address", server.IdnHost);
            tags.Add("server.port", server.Port);
        }

        if (error is not null)
        {
            var code = CallSpans.CodeOf(error);
            tags.Add("error.type", code ?? error.GetType().FullName);
            if (code is not null)
            {
                tags.Add("db.response.status_code", code);
            }
        }

        Duration.Record(duration.TotalSeconds, tags);
    }
}
