using System.Net;
using System.Text.Json.Nodes;
using Kvorum.Client;

namespace Kvorum.SystemTests.Kubernetes;

/// <summary>Kubernetes' API server on three nodes with mutual TLS.</summary>
[Trait("Campaign", "long")]
public sealed class ApiServerTests
{
    /// <summary>ConfigMaps go through the API server's watch cache; Secrets go straight to the store.</summary>
    private const string UncachedSecrets = "--watch-cache-sizes=secrets#0";

    private const int ObjectsPerKind = 2_500;

    [Fact]
    public async Task The_api_server_loses_no_object_or_event_through_compaction_and_a_killed_leader()
    {
        ApiServer.Require();
        using var store = new TlsStore();
        using var server = new ApiServer();
        var (cached, direct) = (new ApiObjects(server, "configmaps"), new ApiObjects(server, "secrets"));
        try
        {
            Assert.Equal(0, await store.Client.CountAsync(KeyRange.Prefix("/"))); // Waits for a leader.
            await server.StartAsync(
                store.Urls, [.. store.ApiServerFlags, UncachedSecrets, "--etcd-compaction-interval=0"]);
            await CreateListAndWatchAsync(store, [cached, direct]);
            await AssertBookmarksAsync(server, cached, direct);
            await AssertEventsHaveLeasesAsync(server, store.Client);

            var beforeRestart = await direct.PageAsync("limit=1");
            await server.StartAsync(
                store.Urls, [.. store.ApiServerFlags, UncachedSecrets, "--etcd-compaction-interval=1s"]);
            Assert.Equal(Names(ObjectsPerKind), await cached.NamesFromAsync(await cached.PageAsync("")));
            await Wait.UntilAsync(
                "the API server's own compaction", ApiServer.Patience,
                () => IsExpiredAsync(server, direct, beforeRestart));
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, $"{store.Logs}\n--- kube-apiserver\n{server.Log}");
        }
    }

    private static IEnumerable<string> Names(int count) => Enumerable.Range(0, count).Select(ApiObjects.NameOf);

    private static async Task CreateListAndWatchAsync(TlsStore store, ApiObjects[] kinds)
    {
        using var limit = new CancellationTokenSource(5 * ApiServer.Patience);
        var start = ApiObjects.VersionOf(await kinds[0].PageAsync(""));
        var watches = Array.ConvertAll(kinds, kind => kind.WatchAddedAsync(start, ObjectsPerKind, limit.Token));

        // A paged list shows one revision, whatever is written between its pages.
        await CreateAsync(0, 1_200);
        var firstPages = await Task.WhenAll(kinds.Select(kind => kind.PageAsync("limit=500")));
        await CreateAsync(1_200, 300);
        foreach (var (kind, page) in kinds.Zip(firstPages))
        {
            Assert.Equal(Names(1_200), await kind.NamesFromAsync(page));
        }

        await store.Client.CompactAsync(ApiObjects.VersionOf(firstPages[0]));
        var creating = CreateAsync(1_500, 700);
        await Wait.UntilAsync("writes in flight", ApiServer.Patience, async () =>
            creating.IsFaulted || await store.Client.CountAsync(KeyRange.Prefix("/registry/secrets/")) > 1_600);
        var killed = await store.KillLeaderAsync();
        await creating;
        store.Restart(killed);
        await CreateAsync(2_200, ObjectsPerKind - 2_200);

        foreach (var (kind, watch) in kinds.Zip(watches))
        {
            Assert.Equal(Names(ObjectsPerKind), (await watch).Order(StringComparer.Ordinal));
            Assert.Equal(Names(ObjectsPerKind), await kind.NamesFromAsync(await kind.PageAsync("limit=500")));
        }

        var (type, status) = await kinds[1].WatchAsync(start, timeoutSeconds: 60).FirstAsync(limit.Token);
        Assert.Equal(("ERROR", "Expired"), (type, $"{status?["reason"]}"));

        Task CreateAsync(int first, int count) => Task.WhenAll(kinds.Select(kind => kind.CreateAsync(first, count)));
    }

    /// <summary>The cache learns of a revision that changed another kind only from the store's progress.</summary>
    private static async Task AssertBookmarksAsync(ApiServer server, ApiObjects cached, ApiObjects other)
    {
        var before = ApiObjects.VersionOf(await cached.PageAsync("limit=1"));
        await other.CreateAsync(ObjectsPerKind, 1);
        var after = ApiObjects.VersionOf(await cached.PageAsync("limit=1"));

        Assert.True(after > before);
        Assert.Matches(
            """apiserver_watch_cache_consistent_read_total\{fallback="false",.*configmaps.*success="true"\} [1-9]""",
            await server.Http.GetStringAsync(new Uri("/metrics", UriKind.Relative)));
        await Wait.UntilAsync("a bookmark at the new revision", ApiServer.Patience, async () => await cached
            .WatchAsync(before, timeoutSeconds: 5)
            .AnyAsync(change => change.Type == "BOOKMARK" && ApiObjects.VersionOf(change.Object) >= after));
    }

    private static async Task AssertEventsHaveLeasesAsync(ApiServer server, KvorumClient store)
    {
        var created = JsonNode.Parse("""{"metadata":{"name":"seen"},"involvedObject":{"namespace":"default"}}""");
        var (status, body) = await server.SendAsync(HttpMethod.Post, "/api/v1/namespaces/default/events", created);

        Assert.True(status is HttpStatusCode.Created, $"{body}");
        Assert.NotNull(await store.FindLeaseAsync(
            (await store.GetAsync("/registry/events/default/seen"))?.LeaseId ?? 0));
    }

    private static async Task<bool> IsExpiredAsync(ApiServer server, ApiObjects kind, JsonNode page) =>
        (await server.SendAsync(HttpMethod.Get, $"{kind.Path}?limit=1&continue={page["metadata"]?["continue"]}"))
        .Status is HttpStatusCode.Gone;
}
