using System.Text;
using Kvorum.Kv;
using Kvorum.Server.Mirror;
using Kvorum.Server.Tests.Rest;

namespace Kvorum.Server.Tests.Mirror;

/// <summary>Whether a full Redis server would take all there is now; and how seldom that is counted.</summary>
public sealed class StoreSizeTests : IDisposable
{
    private readonly MachineKvorum _kvorum = new();
    private readonly StoreSize _size;

    public StoreSizeTests() => _size = new StoreSize(_kvorum, new TestClock(TimeSpan.FromDays(1)));

    [Fact]
    public async Task It_has_shrunk_when_there_are_fewer_bytes_than_at_that_revision()
    {
        await PutAsync("a", 100);
        await PutAsync("b", 100);
        Assert.False(_size.HasShrunkSince(3, Cancel));
        await PutAsync("c", 1);
        Assert.False(_size.HasShrunkSince(3, Cancel));
        await PutAsync("a", 90);
        Assert.True(_size.HasShrunkSince(3, Cancel));
    }

    [Fact]
    public async Task Nothing_is_counted_twice_while_nothing_changes()
    {
        await PutAsync("a", 100);
        await PutAsync("b", 100);
        Assert.False(_size.HasShrunkSince(2, Cancel));
        var views = _kvorum.ViewsOpened;
        Assert.False(_size.HasShrunkSince(2, Cancel));
        Assert.Equal(views, _kvorum.ViewsOpened);
        await PutAsync("b", 200);
        Assert.False(_size.HasShrunkSince(2, Cancel));
        Assert.Equal(views + 1, _kvorum.ViewsOpened); // What was then is known.
    }

    [Fact]
    public async Task Counting_ends_when_the_node_stops()
    {
        await PutAsync("a", 100);
        await PutAsync("a", 1);
        Assert.Throws<OperationCanceledException>(() => _size.HasShrunkSince(2, new CancellationToken(canceled: true)));
    }

    public void Dispose() => _kvorum.Dispose();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private Task<CommandResult> PutAsync(string key, int bytes) => _kvorum.ProposeAsync(
        new Put(Encoding.UTF8.GetBytes(key), new byte[bytes]), TimeSpan.Zero, Cancel);
}
