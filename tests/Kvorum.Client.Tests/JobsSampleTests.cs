using System.Net;

namespace Kvorum.Client.Tests;

/// <summary>samples/ShopJobs gives the same results with an embedded node and as a client of a cluster.</summary>
[Trait("Campaign", "sample")]
public sealed class JobsSampleTests : IDisposable
{
    private const int Orders = 20;

    private readonly HttpClient _http = new() { BaseAddress = new Uri($"http://127.0.0.1:{FreePorts.Block(1)}") };

    [Fact]
    public async Task Typed_keys_and_the_outbox_work_on_an_embedded_node()
    {
        using var directory = new TemporaryDirectory();
        using var shop = await StartAsync("--Kvorum:DataPath", directory.At("data"));

        await RunAsync(midway: () => Task.CompletedTask);
    }

    [Fact]
    public Task Typed_keys_and_the_outbox_work_on_a_cluster_whose_leader_is_killed() =>
        Cluster.RunAsync(3, async cluster =>
        {
            await cluster.LeaderAsync();
            var endpoints = string.Join(',', cluster.Nodes.Select(node => node.ClientUrl));
            using var shop = await StartAsync("--ConnectionStrings:kvorum", $"Endpoints={endpoints};Timeout=30s");

            await RunAsync(midway: async () => (await cluster.LeaderAsync()).Kill());
        });

    public void Dispose() => _http.Dispose();

    private async Task<KvorumProcess> StartAsync(params string[] settings)
    {
        var shop = KvorumProcess.Start(
            KvorumProcess.BuiltProgram("ShopJobs"), ["--urls", $"{_http.BaseAddress}", .. settings],
            new Dictionary<string, string>());
        try
        {
            await Wait.UntilAsync(
                "a ready shop", 2 * Wait.Usual,
                async () => await Record.ExceptionAsync(() => _http.GetStringAsync("/ready")) is null);
            return shop;
        }
        catch (TimeoutException e)
        {
            shop.Dispose();
            throw new TimeoutException(shop.Output + shop.Errors, e);
        }
    }

    private async Task RunAsync(Func<Task> midway)
    {
        var (created, first) = await PutAsync("/products/tea", new Product("Tea", 2), ("If-None-Match", "*"));
        Assert.Equal(HttpStatusCode.NoContent, created);

        var placed = 0;
        await Task.WhenAll(Enumerable.Range(1, Orders).Chunk(Orders / 4).Select(async counts =>
        {
            foreach (var count in counts)
            {
                var (status, _) = await PutAsync($"/orders/{count}", new Order("tea", count));
                Assert.Equal(HttpStatusCode.Created, status);
                await (Interlocked.Increment(ref placed) == Orders / 4 ? midway() : Task.CompletedTask);
            }
        }));
        Assert.Equal(HttpStatusCode.Conflict, (await PutAsync("/orders/1", new Order("tea", 1))).Status);

        // Jobs run in order, so a duplicate would have its receipt before this last order.
        await PutAsync("/orders/last", new Order("tea", Orders + 1));
        var receipts = await Wait.ForAsync("all receipts", 2 * Wait.Usual, async () =>
            await _http.GetFromJsonAsync<Dictionary<string, Order>>("/receipts") is { } found
                && found.Values.DistinctBy(order => order.Count).Count() > Orders ? found : null);
        Assert.Equal(Enumerable.Range(1, Orders + 1), receipts.Values.Select(order => order.Count).Order());

        var (_, second) = await PutAsync("/products/tea", new Product("Tea", 3), ("If-Match", first));
        var stale = await PutAsync("/products/tea", new Product("Tea", 4), ("If-Match", first));
        var malformed = await PutAsync("/products/milk", new Product("Milk", 1), ("If-Match", "\"x\""));
        using var read = await _http.GetAsync("/products/tea");
        Assert.Equal(HttpStatusCode.PreconditionFailed, stale.Status);
        Assert.Equal(HttpStatusCode.PreconditionRequired, malformed.Status);
        Assert.Equal(
            (new Product("Tea", 3), second), (await read.Content.ReadFromJsonAsync<Product>(), read.Headers.ETag?.Tag));
    }

    private async Task<(HttpStatusCode Status, string? ETag)> PutAsync<T>(
        string path, T body, params (string Name, string? Value)[] headers)
    {
        using var request = new HttpRequestMessage(HttpMethod.Put, path) { Content = JsonContent.Create(body) };
        foreach (var (name, value) in headers)
        {
            request.Headers.Add(name, value);
        }

        using var response = await _http.SendAsync(request);
        return (response.StatusCode, response.Headers.ETag?.Tag);
    }

    private sealed record Product(string Title, decimal Price);

    private sealed record Order(string Item, int Count);
}
