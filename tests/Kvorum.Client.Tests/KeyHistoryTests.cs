namespace Kvorum.Client.Tests;

public sealed class KeyHistoryTests
{
    [Fact]
    public Task A_history_ends_at_the_creation_or_a_compaction() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.SettledAsync();
        using var client = ClusterFixture.Connect(cluster);
        await client.PutAsync("key", "a");
        var former = new ReadOptions { AtRevision = await client.PutAsync("key", "b") };
        await client.DeleteAsync("key");
        Assert.Empty(await ReadAsync());
        await client.PutAsync("key", "c");
        await client.PutAsync("key", "d");
        var other = await client.PutAsync("other", "");
        await client.PutAsync("key", "e");

        Assert.Equal(["3 e", "2 d", "1 c"], await ReadAsync());
        Assert.Equal(["2 b", "1 a"], await ReadAsync(former));
        await client.CompactAsync(other);
        Assert.Equal(["3 e", "2 d"], await ReadAsync());
        await Assert.ThrowsAsync<KvorumCompactedException>(() => ReadAsync(former));
        await Assert.ThrowsAsync<KvorumRefusedException>(() => ReadAsync(new() { AtRevision = other + 100 }));

        async Task<string[]> ReadAsync(ReadOptions? options = null) =>
            await client.ReadHistoryAsync("key", options).Select(one => $"{one.Version} {one.Text}").ToArrayAsync();
    });
}
