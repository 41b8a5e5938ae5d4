namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class WatchTests(ClusterFixture nodes)
{
    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task A_watch_tells_of_puts_and_deletes_with_what_was_before()
    {
        var revision = await _client.PutAsync("watch/a", "1");
        var second = await _client.PutAsync("watch/a", "2");
        var deleted = await _client.CommitAsync(new Transaction().Then(Step.Delete("watch/a")));

        var options = new WatchOptions { FromRevision = revision, WithPrevious = true };
        var changes = await TakeAsync(_client.Watch(KeyRange.Prefix("watch/"), options), 3);

        Assert.Equal(
            [("1", null, false), ("2", "1", false), ("", "2", true)],
            changes.Select(change => (change.Current.Text, change.Previous?.Text, change.IsDelete)));
        Assert.Equal([revision, second, deleted.Revision], changes.Select(change => change.Revision));
    }

    [Fact]
    public async Task A_watch_from_a_compacted_revision_says_so()
    {
        var revision = await _client.PutAsync("gone", "1");
        var compacted = await _client.PutAsync("gone", "2");
        await _client.CompactAsync(compacted);

        var failure = await Assert.ThrowsAsync<KvorumCompactedException>(() => TakeAsync(
            _client.Watch(KeyRange.Of("gone"), new WatchOptions { FromRevision = revision }), 1));

        Assert.Equal(compacted, failure.CompactedRevision);
    }

    [Fact]
    public async Task A_watch_ends_with_its_client()
    {
        var client = ClusterFixture.Connect(nodes.Cluster);
        var watcher = client.Watch(KeyRange.Of("unwritten"), new WatchOptions { TellsProgress = true });
        await using var changes = watcher.GetAsyncEnumerator();
        Assert.True(await changes.MoveNextAsync());

        var next = changes.MoveNextAsync().AsTask();
        client.Dispose();

        var end = await Record.ExceptionAsync(() => next.WaitAsync(Wait.Usual));
        Assert.True(end is OperationCanceledException or ObjectDisposedException, $"{end}");
    }

    internal static async Task<List<KeyChange>> TakeAsync(Watcher watcher, int count)
    {
        using var limited = new CancellationTokenSource(Wait.Usual);
        var changes = new List<KeyChange>();
        await foreach (var told in watcher.WithCancellation(limited.Token))
        {
            changes.AddRange(told.Changes);
            if (changes.Count >= count)
            {
                break;
            }
        }

        return changes;
    }
}
