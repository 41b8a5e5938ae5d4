using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class HealthTests(ClusterFixture nodes)
{
    [Fact]
    public async Task The_health_check_asks_the_cluster()
    {
        await using var healthy = Program(nodes.Cluster.Nodes[0].ClientUrl, TimeSpan.FromSeconds(15));
        await using var ill = Program("http://127.0.0.1:1", TimeSpan.FromMilliseconds(500)); // Nobody is there.

        var good = await healthy.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        var bad = await ill.GetRequiredService<HealthCheckService>().CheckHealthAsync();

        Assert.Equal(HealthStatus.Healthy, good.Entries["kvorum-client"].Status);
        Assert.Equal(HealthStatus.Unhealthy, bad.Entries["kvorum-client"].Status);
        Assert.Contains("127.0.0.1:1", bad.Entries["kvorum-client"].Description, StringComparison.Ordinal);
    }

    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData("/v3/maintenance/alarm", """{"action":"ACTIVATE","alarm":"NOSPACE"}""", "NOSPACE", "DEACTIVATE")]
    [InlineData("/lab/faults", """{"kind":"full-disk","nodes":["n1"]}""", "full", null)]
    public Task It_is_not_healthy_while_writes_fail(string path, string fault, string cause, string? undo) =>
        Cluster.RunAsync(1, async cluster =>
        {
            var url = (await cluster.LeaderAsync()).ClientUrl;
            await using var program = Program(url, TimeSpan.FromSeconds(15));
            var health = program.GetRequiredService<HealthCheckService>();
            using var http = new HttpClient();
            Task PostAsync(string route, string json) =>
                http.PostAsync(url + route, new StringContent(json, null, "application/json"));
            await PostAsync(path, fault);

            await Assert.ThrowsAnyAsync<KvorumClientException>(() => program.GetRequiredService<KvorumClient>()
                .PutAsync("key", "value", new() { Timeout = TimeSpan.FromSeconds(1) }));
            await Wait.UntilAsync("a report of the cause", Wait.Usual, async () =>
                (await health.CheckHealthAsync()).Entries["kvorum-client"] is { Status: not HealthStatus.Healthy } entry
                && entry.Description!.Contains(cause, StringComparison.Ordinal));

            await (undo is null ? PostAsync("/lab/heal", "") : PostAsync(path, fault.Replace("ACTIVATE", undo)));
            await Wait.UntilAsync(
                "health", Wait.Usual, async () => (await health.CheckHealthAsync()).Status is HealthStatus.Healthy);
        }, "--lab");

    private static ServiceProvider Program(string endpoints, TimeSpan timeout) => new ServiceCollection().AddLogging()
        .AddKvorumClient(endpoints)
        .AddHealthChecks().AddKvorum(timeout: timeout).Services
        .BuildServiceProvider();
}
