using System.Text.Json;
using System.Text.Json.Nodes;

namespace Kvorum.Client.Tests;

/// <summary>A collection touches only its own items, whatever else is stored under its name.</summary>
[Collection(ClusterCollection.Name)]
public sealed class NestedNameTests(ClusterFixture nodes)
{
    private readonly string _name = $"nested-{Guid.NewGuid():N}";
    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task A_list_reads_follows_counts_and_clears_only_its_own_items()
    {
        var (list, inner) = (List(_name), List($"{_name}/eu"));
        await list.AppendAsync(1);
        await inner.AppendAsync(9);
        await AddOthersAsync(_name);
        await using var followed = list.FollowAsync().GetAsyncEnumerator();
        Assert.True(await followed.MoveNextAsync());
        await inner.AppendAsync(9);
        await list.AppendAsync(2);
        var others = await KeyCountAsync() - 2;

        Assert.True(await followed.MoveNextAsync());
        Assert.Equal(2, followed.Current.Value);
        Assert.Equal([1, 2], (await list.ReadAsync()).Select(item => item.Value));
        Assert.False(await list.RemoveAsync((await inner.ReadAsync())[0]));
        Assert.Equal((2, 2, 0), (await list.CountAsync(), await list.ClearAsync(), await list.ClearAsync()));
        Assert.Equal(others, await KeyCountAsync());
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(100, 1)]
    [InlineData(299, 3)]
    public async Task A_long_list_is_cleared_in_one_write_unless_it_has_too_many_ranges(int others, int writes)
    {
        await PutAsync(Enumerable.Range(0, 300).Select(i => $"{_name}/{i:x4}{0:x32}"));
        await PutAsync(Enumerable.Range(0, others).Select(i => $"{_name}/{i:x4}a/other"));
        var before = (await _client.ListAsync(KeyRange.Of(_name))).Revision;

        Assert.Equal(300, await List(_name).ClearAsync());

        Assert.Equal(others, await KeyCountAsync());
        var deletes = _client.Watch(KeyRange.Prefix($"{_name}/"), new WatchOptions { FromRevision = before + 1 })
            .SelectMany(batch => batch.Changes).Take(300).Select(change => change.Revision);
        Assert.Equal(writes, await deletes.Distinct().CountAsync());
    }

    [Fact]
    public async Task A_collection_that_appears_during_a_clear_is_kept()
    {
        await PutAsync([$"{_name}/{0:x36}", $"{_name}/f{0:x35}"]);
        var isFirst = true;
        var keys = new OwnKeys(_client, KeyRange.Prefix($"{_name}/"), _ =>
        {
            // The keys have been read, and are not deleted yet.
            (isFirst ? List($"{_name}/eu").AppendAsync(9) : Task.CompletedTask).Wait();
            isFirst = false;
            return true;
        });

        Assert.Equal(2, await keys.ClearAsync(CancellationToken.None));

        Assert.Equal(1, await List($"{_name}/eu").CountAsync());
    }

    [Fact]
    public async Task A_set_reads_counts_and_clears_only_its_own_members()
    {
        var set = new DistributedSet<string>(_client, _name);
        await AddOthersAsync(_name);
        var others = await KeyCountAsync();
        await Task.WhenAll(set.AddAsync("a/b"), set.AddAsync("eu/\"x\""));

        Assert.Equal(["a/b", "eu/\"x\""], await set.ReadAsync().ToListAsync());
        await _client.PutAsync($$"""{{_name}}/{"of":"another/type"}""", "");
        Assert.Equal((3, 3), (await set.CountAsync(), await set.ClearAsync()));
        Assert.Equal(others, await KeyCountAsync());
    }

    [Fact]
    public async Task Sets_with_long_indented_or_textual_members_lose_none()
    {
        var json = new JsonValueSerializer<string[]>(new JsonSerializerOptions { WriteIndented = true });
        var indented = new DistributedSet<string[]>(_client, $"{_name}/indented", json);
        var texts = new DistributedSet<string>(_client, $"{_name}/texts", new TextValueSerializer());
        await Task.WhenAll(Enumerable.Range(0, 30).Select(i => indented.AddAsync([$"{i}", new string('/', 60_000)])));
        await PutAsync(Enumerable.Range(0, 30).Select(i => $"{_name}/indented/[\n  \"{i}\"/other"));
        await texts.AddAsync("eu/a");

        Assert.Equal("eu/a", await texts.ReadAsync().SingleAsync());
        Assert.Equal((30, 1), (await indented.CountAsync(), await texts.CountAsync()));
        Assert.Equal((30, 1), (await indented.ClearAsync(), await texts.ClearAsync()));
        Assert.Equal(30, await KeyCountAsync());
    }

    [Fact]
    public async Task A_queue_takes_counts_and_lists_only_its_own_items()
    {
        var queue = new DistributedQueue<int>(_client, _name) { AttemptsMax = 1 };
        foreach (var folder in (string[])["", "/items", "/taken", "/dead", "/errors"])
        {
            await AddOthersAsync(_name + folder);
        }

        await new DistributedQueue<int>(_client, $"{_name}/dead").EnqueueAsync(9);
        var others = await KeyCountAsync();
        Assert.Equal((0, false), (await queue.CountAsync(), (await queue.TryDequeueAsync()).Found));
        var taking = queue.TakeAsync();
        await queue.EnqueueAsync(1);
        await (await taking.WaitAsync(Wait.Usual)).DisposeAsync();
        await _client.CommitAsync(ItemKeys.Append($"{_name}/items/", ["2"])); // As releases up to 0.4 enqueue.
        await queue.EnqueueAsync(3);

        Assert.Equal(2, await queue.CountAsync());
        var listed = JsonNode.Parse(await RunAsync("queues", _name, "-o", "json"))?["items"]?.AsArray()
            .Single(one => $"{one?["name"]?["text"]}" == _name);
        Assert.Equal("2 0 1", $"{listed?["depth"]} {listed?["taken"]} {listed?["dead"]}");
        Assert.Equal(1, (await queue.ReadDeadLettersAsync().SingleAsync()).Value);
        Assert.Single((await RunAsync("dead-letters", "list", _name, "-o", "simple")).Trim().Split('\n'));
        await RunAsync("dead-letters", "requeue", _name, "--all");
        Assert.Equal((2, 3, 1), (await queue.DequeueAsync(), await queue.DequeueAsync(), await queue.DequeueAsync()));
        Assert.False((await queue.TryDequeueAsync()).Found);
        Assert.Equal(others, await KeyCountAsync());
    }

    [Fact]
    public async Task An_item_with_a_random_id_is_found_behind_many_keys_of_another_collection()
    {
        var queue = new DistributedQueue<int>(_client, _name);
        await PutAsync(Enumerable.Range(0, 1_100).Select(i => $"{_name}/items/eu/{i:x36}"));
        await _client.CommitAsync(ItemKeys.Append($"{_name}/items/", ["1"]));
        await queue.EnqueueAsync(2);

        Assert.Equal((1, 2), (await queue.DequeueAsync(), await queue.DequeueAsync()));
        Assert.False((await queue.TryDequeueAsync()).Found);
    }

    private DistributedList<int> List(string name) => new(_client, name);

    private Task<long> KeyCountAsync() => _client.CountAsync(KeyRange.Prefix($"{_name}/"));

    private Task<TransactionResult[]> PutAsync(IEnumerable<string> keys) => Task.WhenAll(keys.Chunk(ItemKeys.AppendMax)
        .Select(chunk => _client.CommitAsync(new Transaction().Then([.. chunk.Select(key => Step.Put(key, "9"))]))));

    /// <summary>Stores one of everything under the name, with names that sort before, among and after ids.</summary>
    private Task AddOthersAsync(string name) => Task.WhenAll(
        List($"{name}/0").AppendAsync(9), List($"{name}/2024").AppendAsync(9), List($"{name}/us").AppendAsync(9),
        new DistributedSet<int>(_client, $"{name}/7").AddAsync(9),
        new DistributedSet<string>(_client, $"{name}/de").AddAsync("9"),
        new DistributedQueue<int>(_client, $"{name}/c").EnqueueAsync(9),
        new DistributedCounter(_client, $"{name}/count").AddAsync(),
        _client.PutAsync($"{name}/b/{0:x34}", "9"));

    private async Task<string> RunAsync(params string[] words)
    {
        using var run = await KvorumProcess.RunAsync([.. words, "--endpoints", nodes.Cluster.Nodes[0].ClientUrl]);
        Assert.True(run.ExitCode == 0, run.Errors);
        return run.Output;
    }
}
