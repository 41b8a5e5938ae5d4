using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class HybridCacheTests(ClusterFixture nodes)
{
    [Fact]
    public async Task Instances_share_entries_and_removals()
    {
        await using var program = Program();
        var cache = program.GetRequiredService<HybridCache>();
        await cache.SetAsync("товар/1", "set");
        await cache.SetAsync("товар/1/price", "set");
        await cache.GetOrCreateAsync("товар/2", _ => ValueTask.FromResult("created"));
        await Wait.UntilAsync("the write in the background", Wait.Usual, async () =>
            await nodes.Client.GetAsync("hybrid/товар/2") is not null);
        Assert.Equal(["set", "set", "created"], await ReadElsewhereAsync());

        await cache.RemoveAsync("товар/1");

        Assert.Equal(["missing", "set", "created"], await ReadElsewhereAsync());
    }

    /// <summary>Another instance's first read can miss it, with any backend (dotnet/extensions#7771).</summary>
    [Fact]
    public async Task A_tag_invalidation_is_stored_and_hides_the_stored_entry()
    {
        await using var program = Program();
        var cache = program.GetRequiredService<HybridCache>();
        var stored = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableLocalCache };
        await cache.SetAsync("tagged", "old", stored, ["offers"]);

        await cache.RemoveByTagAsync("offers");

        var found = await cache.GetOrCreateAsync("tagged", _ => ValueTask.FromResult("new"), stored, ["offers"]);
        Assert.Equal("new", found);
        Assert.NotNull(await nodes.Client.GetAsync("hybrid/__MSFT_HCT__offers"));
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

        Assert.Matches($@"1572864 bytes \(--max-request-bytes\), found {bytes / 1000}\d{{3}}\b", refused.Message);
        Assert.Null(await cache.GetAsync("big"));
    }

    private async Task<string[]> ReadElsewhereAsync()
    {
        await using var program = Program();
        var cache = program.GetRequiredService<HybridCache>();
        var readOnly = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableDistributedCacheWrite };
        return [await ReadAsync("товар/1"), await ReadAsync("товар/1/price"), await ReadAsync("товар/2")];

        ValueTask<string> ReadAsync(string key) =>
            cache.GetOrCreateAsync(key, _ => ValueTask.FromResult("missing"), readOnly);
    }

    private ServiceProvider Program() => new ServiceCollection().AddLogging()
        .AddKvorumClient(nodes.Client.Options)
        .AddKvorumCache("hybrid")
        .AddHybridCache().Services
        .BuildServiceProvider();
}
