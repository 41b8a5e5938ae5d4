using Microsoft.Extensions.Time.Testing;

namespace Kvorum.Client.Tests;

/// <summary>
/// Calls with the default timeout at 5 Mbit/s. The client's clock advances with the bytes that pass, and only slowly by
/// itself, so the machine's speed does not matter.
/// </summary>
[Collection(ClusterCollection.Name)]
public sealed class SlowLinkTests : IDisposable
{
    private const double BytesPerSecond = 625_000;

    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(100);
    private static readonly string Large = new('x', 1_400_000);

    private readonly FakeTimeProvider _clock = new();
    private readonly Timer _ticking;
    private readonly FrozenLink _link;
    private readonly KvorumClient _near;
    private readonly KvorumClient _far;

    /// <summary>Reaches the link's node directly.</summary>
    private readonly KvorumClient _linked;

    private long _bytes;

    public SlowLinkTests(ClusterFixture nodes)
    {
        _near = nodes.Client;
        _linked = new KvorumClient($"Endpoints={nodes.Cluster.Nodes[0].ClientUrl};Timeout=30s;PingInterval=30s");
        _link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl) { BytesPerSecond = 3_000_000, OnCarried = OnCarried };
        _far = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [_link.Url, _link.Url, _link.Url],
            PingInterval = Wait.Usual,
            Time = _clock,
        });
        _ticking = new Timer(_ => _clock.Advance(Tick / 10), null, Tick, Tick);
    }

    public void Dispose()
    {
        _ticking.Dispose();
        _far.Dispose();
        _link.Dispose();
        _linked.Dispose();
    }

    [Fact]
    public async Task A_read_goes_on_while_data_arrives_unless_its_own_timeout_ends_it()
    {
        await FillAsync("slow/read", 3);
        var (range, brief) = (KeyRange.Prefix("slow/read/"), new ListOptions { Timeout = TimeSpan.FromSeconds(4) });

        Assert.Equal(3, (await _far.ListAsync(range)).Items.Count);
        Assert.Equal(3, await _far.ScanAsync(range, brief).CountAsync());
        AssertMovedOnce(6);

        await Assert.ThrowsAsync<KvorumUnavailableException>(() => _far.ListAsync(range, brief));
        await _near.DeleteAsync(range);
    }

    [Fact]
    public async Task Large_reads_wait_for_each_other()
    {
        await FillAsync("slow/shared", 1);

        var found = await Task.WhenAll(Enumerable.Range(0, 6).Select(_ => _far.GetAsync("slow/shared/0")));

        Assert.All(found, item => Assert.Equal(Large.Length, item?.Value.Length));
        await _near.DeleteAsync("slow/shared/0");
    }

    [Fact]
    public async Task A_large_write_and_its_watch_event_are_sent_once()
    {
        await using var copy = await OpenAsync("slow/write", RefreshPolicy.Live);

        await copy.SetAsync("k", Large);

        Assert.Equal(Large, copy["k"]);
        AssertMovedOnce(2);
        await _near.DeleteAsync("slow/write/k");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_refresh_waits_for_changes_that_are_arriving(bool isCompacted)
    {
        var name = $"slow/refresh-{isCompacted}";
        await using var copy = await OpenAsync(name, RefreshPolicy.Frozen);
        var revision = await FillAsync(name, 3);
        if (isCompacted)
        {
            await _near.CompactAsync(revision);
        }

        await copy.RefreshAsync();

        Assert.Equal(3, copy.Count);
        await _near.DeleteAsync(KeyRange.Prefix($"{name}/"));
    }

    [Fact]
    public async Task A_refresh_ends_if_every_reload_is_compacted()
    {
        await using var copy = await OpenAsync("slow/reload", RefreshPolicy.Frozen);
        foreach (var keys in Enumerable.Range(0, 1_100).Chunk(100))
        {
            await _near.CommitAsync(
                new Transaction().Then([.. keys.Select(key => Step.Put($"slow/reload/{key}", Large[..50]))]));
        }

        await CompactAsync();
        _link.OnCarried = bytes =>
        {
            if (bytes > 8_000)
            {
                CompactAsync().GetAwaiter().GetResult();
                _clock.Advance(3 * Tick);
            }
        };

        var failure = await Assert.ThrowsAsync<KvorumUnavailableException>(
            () => copy.RefreshAsync().WaitAsync(2 * Wait.Usual));

        Assert.Contains("did not reach revision", failure.Message, StringComparison.Ordinal);
        _link.OnCarried = OnCarried;
        await copy.RefreshAsync();
        Assert.Equal(1_100, copy.Count);
        await _near.DeleteAsync(KeyRange.Prefix("slow/reload/"));
    }

    [Fact]
    public async Task A_response_that_always_breaks_off_is_not_requested_for_ever()
    {
        await FillAsync("slow/broken", 1);

        // One endpoint gets all the time. This clock can run ahead of a busy client by more than a share of it.
        using var client = new KvorumClient(
            new KvorumClientOptions { Endpoints = [_link.Url], PingInterval = Wait.Usual, Time = _clock });
        _link.OnCarried = bytes =>
        {
            _clock.Advance(TimeSpan.FromSeconds(10 * bytes / BytesPerSecond));
            if (Interlocked.Add(ref _bytes, bytes) % 500_000 < bytes && _bytes > bytes)
            {
                _link.Reset();
            }
        };

        await Assert.ThrowsAsync<KvorumUnavailableException>(() => client.GetAsync("slow/broken/0"));

        Assert.InRange(Interlocked.Read(ref _bytes), 500_000, 7 * 500_000);
        await _near.DeleteAsync("slow/broken/0");
    }

    [Fact]
    public async Task A_refresh_ends_if_a_change_always_breaks_off()
    {
        await using var copy = await OpenAsync("slow/event", RefreshPolicy.Frozen);
        await FillAsync("slow/event", 1);
        _link.OnCarried = bytes =>
        {
            OnCarried(bytes);
            if (_bytes % 500_000 < bytes && _bytes > bytes)
            {
                _link.Reset();
            }
        };

        var failure = await Assert.ThrowsAsync<KvorumUnavailableException>(
            () => copy.RefreshAsync().WaitAsync(2 * Wait.Usual));

        Assert.Contains("did not reach revision", failure.Message, StringComparison.Ordinal);
        _link.OnCarried = OnCarried;
        await FillAsync("slow/event", 3);
        await copy.RefreshAsync();
        Assert.Equal(3, copy.Count);
        await _near.DeleteAsync(KeyRange.Prefix("slow/event/"));
    }

    [Fact]
    public async Task Following_a_list_outlasts_compactions_that_come_faster_than_its_pages()
    {
        var list = new DistributedList<int>(_near, "slow/list");
        foreach (var items in Enumerable.Range(0, 1_100).Chunk(100))
        {
            await list.AppendAsync(items);
        }

        var compactions = 0;
        _link.OnCarried = bytes =>
        {
            // Before the end of a page arrives, its revision is gone.
            if (bytes > 8_000 && Interlocked.Increment(ref compactions) > 0)
            {
                CompactAsync().GetAwaiter().GetResult();
            }
        };

        var followed = new DistributedList<int>(_far, "slow/list").FollowAsync().Select(item => item.Value);

        var seen = await followed.Take(1_100).ToListAsync().AsTask().WaitAsync(2 * Wait.Usual);
        Assert.Equal(Enumerable.Range(0, 1_100), seen);
        Assert.NotEqual(0, compactions);
        await list.ClearAsync();
    }

    private Task<DistributedDictionary<string>> OpenAsync(string name, RefreshPolicy policy) =>
        DistributedDictionary<string>.OpenAsync(_far, name, new TextValueSerializer(), policy);

    private async Task<long> FillAsync(string name, int values)
    {
        var revision = 0L;
        for (var i = 0; i < values; i++)
        {
            revision = await _near.PutAsync($"{name}/{i}", Large);
        }

        return revision;
    }

    private async Task CompactAsync()
    {
        await _near.CompactAsync(await _near.PutAsync("slow/tick", ""));
        await _linked.GetAsync("slow/tick"); // A follower may not have applied the compaction before.
    }

    private void OnCarried(int bytes)
    {
        Interlocked.Add(ref _bytes, bytes);
        _clock.Advance(TimeSpan.FromSeconds(bytes / BytesPerSecond));
    }

    private void AssertMovedOnce(int values) =>
        Assert.InRange(Interlocked.Read(ref _bytes), values * Large.Length, (values * Large.Length) + 200_000);
}
