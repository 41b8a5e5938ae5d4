using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class CacheTests(ClusterFixture nodes)
{
    [Fact]
    public async Task Programs_share_what_they_cache()
    {
        await using var one = Program();
        await using var two = Program();
        var (mine, theirs) = (Cache(one), Cache(two));

        await mine.SetAsync("a", [1, 2], new DistributedCacheEntryOptions());
        Assert.Equal([1, 2], await theirs.GetAsync("a"));
        Assert.Null(theirs.Get("b"));

        var lease = (await nodes.Client.GetAsync("shared/a"))?.LeaseId ?? 0;
        Assert.NotNull(await nodes.Client.FindLeaseAsync(lease));
        theirs.Remove("a");
        Assert.Null(mine.Get("a"));
        Assert.Null(await nodes.Client.FindLeaseAsync(lease));
    }

    [Fact]
    public async Task An_entry_ends_when_nobody_asks_for_it_or_when_its_time_is_over()
    {
        await using var program = Program();
        var cache = Cache(program);
        var sliding = new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromSeconds(3) };
        var absolute = new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = TimeSpan.FromSeconds(2) };
        var began = TimeProvider.System.GetTimestamp();
        await cache.SetAsync("asked", [1], sliding);
        await cache.SetAsync("forgotten", [1], sliding);
        await cache.SetAsync("fixed", [1], absolute);

        await Wait.UntilAsync("the end of two entries", Wait.Usual, async () =>
        {
            Assert.Equal([1], await cache.GetAsync("asked"));
            return await nodes.Client.CountAsync(KeyRange.Of("shared/forgotten")) == 0
                && await cache.GetAsync("fixed") is null;
        });

        Assert.True(TimeProvider.System.GetElapsedTime(began) >= TimeSpan.FromSeconds(3));
        Assert.Equal([1], await cache.GetAsync("asked"));
    }

    [Fact]
    public async Task A_sliding_entry_still_ends_at_its_absolute_time()
    {
        await using var program = Program();
        var cache = Cache(program);
        var both = new DistributedCacheEntryOptions
        {
            SlidingExpiration = TimeSpan.FromMinutes(1),
            AbsoluteExpirationRelativeToNow = TimeSpan.FromSeconds(2),
        };
        await cache.SetAsync("both", [1], both);

        await Wait.UntilAsync("its end", Wait.Usual, async () => await cache.GetAsync("both") is null);

        var past = new DistributedCacheEntryOptions { AbsoluteExpiration = DateTimeOffset.UnixEpoch };
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => cache.SetAsync("past", [1], past));
    }

    [Fact]
    public async Task A_foreign_value_counts_as_missing()
    {
        await using var program = Program();
        await nodes.Client.PutAsync("shared/foreign", "hello");

        Assert.Null(await Cache(program).GetAsync("foreign"));
    }

    [Fact]
    public async Task An_entry_is_missing_from_its_absolute_end_although_its_lease_lives_on()
    {
        var clock = new TestClock { Now = new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero) };
        await using var program = new ServiceCollection().AddKvorumClient(nodes.Client.Options)
            .AddKvorumCache("shared").AddSingleton<TimeProvider>(clock).BuildServiceProvider();
        var (cache, hour, end) = (Cache(program), TimeSpan.FromHours(1), clock.GetUtcNow().AddHours(1));
        DistributedCacheEntryOptions[] all =
        [
            new() { AbsoluteExpiration = end },
            new() { AbsoluteExpirationRelativeToNow = hour },
            new() { AbsoluteExpiration = end, AbsoluteExpirationRelativeToNow = 2 * hour },
            new() { AbsoluteExpiration = end + hour, AbsoluteExpirationRelativeToNow = hour },
        ];
        foreach (var options in all)
        {
            clock.Now = end - hour;
            await cache.SetAsync("absolute", [1], options);
            clock.Now = end.AddSeconds(-1);
            Assert.NotNull(await cache.GetAsync("absolute"));
            clock.Now = end;
            Assert.Null(await cache.GetAsync("absolute"));
        }
    }

    [Fact]
    public async Task Extreme_keys_values_and_expirations_are_kept_apart_and_read_back()
    {
        await using var program = Program();
        var cache = Cache(program);
        string[] keys = ["", "\uD800", "\uDC00", "\uFFFD", new('k', 65_528), new('k', 65_529), new('k', 100_000)];
        DistributedCacheEntryOptions[] all =
        [
            new() { SlidingExpiration = TimeSpan.MaxValue },
            new() { SlidingExpiration = TimeSpan.FromDays(36_500) },
            new() { AbsoluteExpirationRelativeToNow = TimeSpan.MaxValue },
            new() { AbsoluteExpiration = DateTimeOffset.MaxValue, SlidingExpiration = TimeSpan.MaxValue },
        ];

        foreach (var (i, key) in keys.Index())
        {
            await cache.SetAsync(key, new byte[i], all[i % all.Length]);
        }

        foreach (var (i, key) in keys.Index())
        {
            Assert.Equal(i, (await cache.GetAsync(key))?.Length);
            await cache.RemoveAsync(key);
            Assert.Null(await cache.GetAsync(key));
        }
    }

    private static IDistributedCache Cache(ServiceProvider program) => program.GetRequiredService<IDistributedCache>();

    private ServiceProvider Program() => new ServiceCollection().AddLogging()
        .AddKvorumClient(nodes.Client.Options)
        .AddKvorumCache("shared")
        .BuildServiceProvider();
}
