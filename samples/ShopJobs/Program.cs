using Kvorum.Client;
using Kvorum.Server;
using Microsoft.AspNetCore.Diagnostics.HealthChecks;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using ShopJobs;

var builder = WebApplication.CreateBuilder(args);

// Only this registration differs between a separate cluster and an embedded node.
var cluster = builder.Configuration.GetConnectionString("kvorum");
if (cluster is not null)
{
    builder.Services.AddKvorumClient(cluster).AddHealthChecks().AddKvorum();
}
else
{
    builder.AddKvorum(options =>
    {
        options.HistoryBytesMax = 64 << 20; // Undo then reaches back through the last 64 MiB of changes.
        builder.Configuration.Bind("Kvorum", options);
    });
}

builder.Logging.AddFilter("Microsoft.Extensions.Diagnostics.HealthChecks", LogLevel.Error); // Not every probe.
builder.Services.AddKvorumCache();
builder.Services.AddKvorumDictionary<Order>("orders");
builder.Services.AddKvorumDictionary<Delivery>("receipts");
builder.Services.AddKvorumWorker<Delivery, DeliveryHandler>("deliveries", options =>
{
    options.AttemptsMax = 25; // Over 80 minutes with the default delays.
    builder.Configuration.Bind("Deliveries", options);
});
var app = builder.Build();

// An outage is the caller's cue to retry, and the client has already logged it.
app.Use(async (http, next) =>
{
    try
    {
        await next(http);
    }
    catch (KvorumUnavailableException)
    {
        http.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
    }
});
app.MapHealthChecks("/health");
app.MapHealthChecks("/ready", new HealthCheckOptions { ResultStatusCodes = { [HealthStatus.Degraded] = 503 } });
app.MapProducts();
app.MapOrders();
app.MapPost("/deliveries", (Delivery[] deliveries, DistributedQueue<Delivery> queue, CancellationToken cancel) =>
    queue.EnqueueAsync(deliveries, cancel));
app.MapGet("/deliveries/dead", (DistributedQueue<Delivery> queue, CancellationToken cancel) =>
    queue.ReadDeadLettersAsync(cancel)
        .Select(letter => new { letter.Value.Item, letter.Value.Count, letter.Error }));
app.MapGet("/receipts", (DistributedDictionary<Delivery> receipts) => receipts.ToDictionary());
app.MapGet("/report", async (
    DistributedDictionary<Delivery> receipts, IDistributedCache cache, CancellationToken cancel) =>
{
    if (await cache.GetStringAsync("report", cancel) is not { } report)
    {
        report = $"{receipts.Values.Sum(delivery => delivery.Count)} pieces received";
        await cache.SetStringAsync(
            "report", report, new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromSeconds(10) }, cancel);
    }

    return report;
});

if (cluster is null)
{
    await app.Services.WaitForKvorumAsync();
}

app.Run();
