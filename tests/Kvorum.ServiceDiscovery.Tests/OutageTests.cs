namespace Kvorum.ServiceDiscovery.Tests;

[Trait("Campaign", "sample")]
public sealed class OutageTests(SharedNode node)
{
    [Fact]
    public Task A_service_a_caller_and_YARP_start_while_the_cluster_is_down() => Cluster.RunAsync(1, async cluster =>
    {
        cluster.Nodes[0].Kill();
        var endpoints = $"Endpoints={cluster.Nodes[0].ClientUrl};Timeout=1s";

        await using var service = await App.ServiceAsync(endpoints, "orders");
        await using var caller = await App.CallerAsync(endpoints, ["orders"]);
        await using var gateway = await App.GatewayAsync(endpoints, "orders");
        Assert.Empty(await caller.ResolveAsync("http://orders"));
        await service.LogsAsync("Cannot register", times: 2);
        await caller.LogsAsync("Cannot load", times: 2);
        cluster.Nodes[0].Start();

        await caller.ResolvesAsync("http://orders", service.Url);
        await gateway.ProxiesAsync(service.Url);
        Assert.Equal(service.Url, await caller.Http.GetStringAsync("http://orders/who"));
        Assert.Equal(service.Url, await App.Plain.GetStringAsync($"{gateway.Url}/who"));
        Assert.Single(service.Logged("Warning: Cannot register"));
        Assert.Single(caller.Logged("Warning: Cannot load"));
    });

    [Theory]
    [InlineData(Recovery.Restore)]
    [InlineData(Recovery.RestoreWithoutBump)]
    [InlineData(Recovery.Empty)]
    public Task After_a_restore_all_register_again_and_no_list_is_empty(Recovery how) =>
        Cluster.RunAsync(1, async cluster =>
        {
            var endpoints = SharedNode.EndpointsOf(cluster.Nodes[0].ClientUrl);
            await using var first = await App.ServiceAsync(endpoints, "orders");
            await first.LogsAsync("Registered");
            var backup = await cluster.BackUpAsync();
            await using var second = await App.ServiceAsync(endpoints, "orders");
            await using var caller = await App.CallerAsync(endpoints, ["orders"]);
            await caller.ResolvesAsync("http://orders", first.Url, second.Url);

            await KeepsInstancesAsync(caller, "orders", async () =>
            {
                await cluster.RecoverAsync(how, backup);
                await first.LogsAsync("Registered", times: 2);
                await second.LogsAsync("Registered", times: 2);
                using var client = new KvorumClient(endpoints);
                await client.AddAsync("orders", 1); // Only a caller that follows the new cluster finds this one.
                await caller.ResolvesAsync("http://orders", first.Url, second.Url, Entries.Url(1));
                Assert.Equal(3, (await client.EntriesAsync("orders")).Count);
            });
        });

    [Fact]
    public async Task Instances_that_are_cut_off_from_the_cluster_are_still_called()
    {
        var name = SharedNode.NewName();
        using var link = new FrozenLink(node.Url);
        Task<App> StartAsync() => App.ServiceAsync(
            SharedNode.EndpointsOf($"{link.Url}"), name, options => options.Ttl = TimeSpan.FromSeconds(2));
        await using var first = await StartAsync();
        await using var second = await StartAsync();
        await using var caller = await App.CallerAsync(node.Endpoints, [name]);
        await caller.ResolvesAsync($"http://{name}", first.Url, second.Url);

        await KeepsInstancesAsync(caller, name, async () =>
        {
            link.Freeze();
            await caller.LogsAsync("has no entry left");
            await caller.ResolvesAsync($"http://{name}", first.Url, second.Url);
            Assert.Contains(await caller.Http.GetStringAsync($"http://{name}/who"), new[] { first.Url, second.Url });
            link.Reset();
            await Wait.UntilAsync(
                "both entries", Wait.Usual, async () => await node.Client.EntriesAsync(name) is [_, _]);
        });
    }

    [Fact]
    public Task A_watch_that_was_compacted_begins_anew_on_both_sides() => Cluster.RunAsync(1, async cluster =>
    {
        using var client = new KvorumClient(SharedNode.EndpointsOf((await cluster.LeaderAsync()).ClientUrl));
        using var link = new FrozenLink(cluster.Nodes[0].ClientUrl);
        var endpoints = SharedNode.EndpointsOf($"{link.Url}");
        await using var service = await App.ServiceAsync(
            endpoints, "orders", options => options.Ttl = TimeSpan.FromHours(1));
        await using var caller = await App.CallerAsync(endpoints, ["orders"]);
        await caller.ResolvesAsync("http://orders", service.Url);
        await service.LogsAsync("Registered");

        link.DropResponses();
        await client.DeleteAsync(KeyRange.Prefix("services/"));
        await client.AddAsync("orders", 1);
        await client.CompactAsync(await client.PutAsync("other", ""));
        link.Reset();

        await service.LogsAsync("because its watch missed changes");
        await caller.ResolvesAsync("http://orders", service.Url, Entries.Url(1));
    });

    /// <summary>Requires that the caller has an address for the name throughout the story.</summary>
    private static async Task KeepsInstancesAsync(App caller, string name, Func<Task> story)
    {
        var emptyAnswers = caller.Logged("is left to DNS").Length; // From before the first registration.
        var running = story();
        await Wait.UntilAsync("the story", 4 * Wait.Usual, async () =>
        {
            Assert.NotEmpty(await caller.ResolveAsync($"http://{name}"));
            return running.IsCompleted;
        });
        await running;
        Assert.Equal(emptyAnswers, caller.Logged("is left to DNS").Length);
    }
}
