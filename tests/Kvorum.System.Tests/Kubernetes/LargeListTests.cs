using System.Diagnostics;
using System.Globalization;
using Kvorum.Client;

namespace Kvorum.SystemTests.Kubernetes;

/// <summary>Events have no watch cache, so the API server reads every list of them from the store.</summary>
[Trait("Campaign", "long")]
public sealed class LargeListTests
{
    private static readonly int Count = int.Parse(
        Environment.GetEnvironmentVariable("KVORUM_TEST_EVENTS") ?? "200000", CultureInfo.InvariantCulture);

    [Theory]
    [InlineData("memory")]
    [InlineData("rocksdb")]
    public async Task The_api_server_lists_every_event_while_the_leader_is_killed(string engine)
    {
        ApiServer.Require();
        using var store = new TlsStore($"--engine={engine}");
        using var server = new ApiServer();
        var events = new ApiObjects(server, "events");
        string[] names = [.. Enumerable.Range(0, Count).Select(ApiObjects.NameOf)];
        try
        {
            Assert.Equal(0, await store.Client.CountAsync(KeyRange.Prefix("/"))); // Waits for a leader.
            await server.StartAsync(
                store.Urls,
                [.. store.ApiServerFlags, "--event-ttl=24h", "--request-timeout=3m", "--etcd-compaction-interval=0"]);
            await TimeAsync("create", () => events.CreateAsync(0, Count));
            await TimeAsync("paged", async () =>
                Assert.Equal(names, await events.NamesFromAsync(await events.PageAsync("limit=500"))));
            var unpaged = await TimeAsync("unpaged", async () => Assert.Equal(names, await ListAsync(server, events)));

            var first = await events.PageAsync("limit=500");
            await KillDuringAsync("paged", TimeSpan.Zero, () => events.NamesFromAsync(first));

            // The API server asks the members in turn, and reads from the store in the first part of a request.
            foreach (var share in (double[])[0, 0.1, 0.25])
            {
                await KillDuringAsync("unpaged", share * unpaged, () => ListAsync(server, events));
            }
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, $"{store.Logs}\n--- kube-apiserver\n{server.Log}");
        }

        async Task KillDuringAsync(string kind, TimeSpan after, Func<Task<List<string>>> list)
        {
            var listing = TimeAsync(
                $"{kind}, leader killed after {after.TotalSeconds:0.00} s",
                async () => Assert.Equal(names, await list()));
            await Task.Delay(after);
            var killed = await store.KillLeaderAsync();
            await listing;
            store.Restart(killed);
            await store.ReadyAsync(ApiServer.Patience);
        }
    }

    private static async Task<TimeSpan> TimeAsync(string what, Func<Task> step)
    {
        var clock = Stopwatch.StartNew();
        await step();
        TestContext.Current.TestOutputHelper?.WriteLine($"{Count} events, {what}: {clock.Elapsed.TotalSeconds:0.00} s");
        return clock.Elapsed;
    }

    /// <summary>Reads the response as a stream, and keeps only the names.</summary>
    private static async Task<List<string>> ListAsync(ApiServer server, ApiObjects events)
    {
        var list = await server.Http.GetFromJsonAsync<Listing>(new Uri(events.Path, UriKind.Relative));
        return [.. list?.Items.Select(item => item.Metadata.Name) ?? []];
    }

#pragma warning disable CA1812 // The JSON reader creates them.
    private sealed record Listing(Item[] Items);

    private sealed record Item(Metadata Metadata);

    private sealed record Metadata(string Name);
#pragma warning restore CA1812
}
