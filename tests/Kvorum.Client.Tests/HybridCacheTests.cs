using Kvorum.SystemTests.Running;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class HybridCacheTests(ClusterFixture nodes)
{
    [Fact]
    public async Task Instances_share_entries_removals_and_tag_invalidations()
    {
        await using var program = Program();
        var cache = program.GetRequiredService<HybridCache>();
        await cache.SetAsync("товар/1", "set", tags: ["goods"]);
        await cache.SetAsync("товар/1/price", "set");
        await cache.GetOrCreateAsync("товар/2", _ => ValueTask.FromResult("created"));
        await Wait.UntilAsync("the write in the background", Wait.Usual, async () =>
            await nodes.Client.GetAsync("hybrid/товар/2") is not null);
        Assert.Equal(["set", "set", "created"], await ReadElsewhereAsync());

        await cache.RemoveByTagAsync("goods");
        await cache.RemoveAsync("товар/2");

        Assert.Equal(["missing", "set", "missing"], await ReadElsewhereAsync());
    }

    [Theory]
    [InlineData(1_600_000)]
    [InlineData(3_000_000)]
    [InlineData(10_000_000)]
    public async Task An_entry_above_the_limit_is_refused_with_size_and_limit(int bytes)
    {
        await using var program = Program();
        var cache = program.GetRequiredService<IDistributedCache>();

        var refused = await Assert.ThrowsAsync<KvorumRefusedException>(() => cache.SetAsync("big", new byte[bytes]));

        Assert.Matches($@"at most 1572864 bytes \(--max-request-bytes\), found {bytes / 1000}\d{{3}}\b", refused.Message);
        Assert.Null(await cache.GetAsync("big"));
    }

    private async Task<string[]> ReadElsewhereAsync()
    {
        await using var program = Program();
        var cache = program.GetRequiredService<HybridCache>();
        var readOnly = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableDistributedCacheWrite };
        return [await ReadAsync("товар/1", "goods"), await ReadAsync("товар/1/price"), await ReadAsync("товар/2")];

        ValueTask<string> ReadAsync(string key, params string[] tags) =>
            cache.GetOrCreateAsync(key, _ => ValueTask.FromResult("missing"), readOnly, tags);
    }

    private ServiceProvider Program() => new ServiceCollection().AddLogging()
        .AddKvorumClient(nodes.Client.Options)
        .AddKvorumCache("hybrid")
        .AddHybridCache().Services
        .BuildServiceProvider();
}
