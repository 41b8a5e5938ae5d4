namespace Kvorum.TestSupport;

/// <summary>
/// Two endpoints for one node. The first hangs under an idle watch whose revision is then compacted, as on an etcd that
/// compacts regularly. The client's timeouts and pings must be too long to move the watch.
/// </summary>
public sealed class HungMember(ClusterNode node) : IDisposable
{
    private readonly FrozenLink _first = new(node.ClientUrl);
    private readonly FrozenLink _second = new(node.ClientUrl);

    public Uri[] Endpoints => [_first.Url, _second.Url];

    /// <summary>Fails unless the client opens its watch again through the second endpoint.</summary>
    /// <param name="startWatch">Makes the client open one watch.</param>
    /// <param name="call">Makes a call with the same client, which shows it that the first endpoint is silent.</param>
    public async Task RequireWatchMovesAsync(Func<Task> startWatch, Func<Task> call)
    {
        var others = await node.WatchersAsync();
        _second.Freeze();
        await startWatch();
        await Wait.UntilAsync("the watch", Wait.Usual, async () => await node.WatchersAsync() == others + 1);
        await call();
        _second.Reset();

        _first.Freeze();
        await node.PutAsync("unwatched", "1");
        await node.PutAsync("unwatched", "2");
        var revision = (await node.StateAsync())?.Revision;
        var (status, body) = await node.SendAsync(HttpMethod.Post, "/v3/kv/compaction", $"{{\"revision\":{revision}}}");
        Assert.True(status == 200, body);
        await call().WaitAsync(Wait.Usual);

        // The node keeps the first watcher, because the hung link does not pass on its end.
        await Wait.UntilAsync("a second watch", Wait.Usual, async () => await node.WatchersAsync() == others + 2);
    }

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
    }
}
