using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class TelemetryTests(ClusterFixture nodes)
{
    private readonly string _name = $"telemetry-{Guid.NewGuid():N}";

    [Fact]
    public async Task Every_call_records_its_duration_by_the_database_conventions()
    {
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl); // A port that no other test's client has.
        using var client = new KvorumClient(nodes.Client.Options with { Endpoints = [link.Url] });
        var recorded = new ConcurrentQueue<(Instrument By, double Seconds, string Tags)>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Name == "Kvorum.Client")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<double>((instrument, seconds, tags, _) => recorded.Enqueue(
            (instrument, seconds, string.Join(' ', tags.ToArray().Select(tag => $"{tag.Key}={tag.Value}")))));
        listener.Start();

        var clock = Stopwatch.StartNew();
        await client.PutAsync(_name, "v");
        await Assert.ThrowsAsync<KvorumRefusedException>(
            () => client.PutAsync(_name, "v", new PutOptions { LeaseId = 1 }));

        var tags = $"db.system.name=kvorum db.operation.name=Put server.address=127.0.0.1 server.port={link.Url.Port}";
        var own = recorded.Where(one => one.Tags.StartsWith(tags, StringComparison.Ordinal)).ToList();
        Assert.Equal(
            [tags, $"{tags} error.type=NotFound db.response.status_code=NotFound"], own.Select(one => one.Tags));
        Assert.InRange(own.Sum(one => one.Seconds), double.Epsilon, clock.Elapsed.TotalSeconds);
        var histogram = Assert.IsType<Histogram<double>>(own[0].By);
        Assert.Equal(("db.client.operation.duration", "s"), (histogram.Name, histogram.Unit));
        Assert.Equal([0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10], histogram.Advice?.HistogramBucketBoundaries);
    }

    [Fact]
    public async Task Lock_waits_are_spans_in_the_callers_trace()
    {
        var wait = TimeSpan.FromMilliseconds(200);
        var provided = new KvorumDistributedSemaphore(
            "a", 1, nodes.Client, options => options.KeyPrefix(_name).Expiry(TimeSpan.FromHours(1)));
        var own = new DistributedLock(nodes.Client, $"{_name}/own");
        using var caller = new Activity("caller").Start();
        var spans = new ConcurrentQueue<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "Kvorum.Client",
            Sample = (ref span) =>
                span.Parent.SpanId == caller.SpanId ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);

        await using var ticket = await provided.AcquireAsync();
        Assert.Null(provided.TryAcquire(wait));
        await using var held = await own.AcquireAsync();
        Assert.Null(await own.TryAcquireAsync(wait));

        var waits = spans.Where(span => span.ParentSpanId == caller.SpanId).ToList();
        Assert.Equal(
            ["Acquire semaphore True", "Acquire semaphore False", "Acquire lock True", "Acquire lock False"],
            waits.Select(span => $"{span.DisplayName} {span.GetTagItem("kvorum.lock.acquired")}"));
        Assert.True(waits[1].Duration > wait / 2 && waits[3].Duration > wait / 2);
        Assert.Same(caller, Activity.Current);
    }
}
