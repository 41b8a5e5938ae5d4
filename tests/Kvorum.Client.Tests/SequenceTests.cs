using System.Text.Json.Serialization;

namespace Kvorum.Client.Tests;

/// <summary>Lists, sets and counters.</summary>
[Collection(ClusterCollection.Name)]
public sealed class SequenceTests(ClusterFixture nodes)
{
    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task A_list_keeps_the_order_of_its_appends_and_items_appended_together_together()
    {
        var list = new DistributedList<int>(_client, "list/order");
        await list.AppendAsync(0);
        var hundred = await list.AppendAsync([.. Enumerable.Range(1, 100)]);
        var last = await list.AppendAsync(101);

        var items = await list.ReadAsync();
        Assert.Equal(Enumerable.Range(0, 102), items.Select(item => item.Value));
        Assert.Equal((hundred, last), (items[1].Position, items[101].Position));
        Assert.Equal(102, await list.CountAsync());

        Assert.True(await list.RemoveAsync(items[50]));
        Assert.False(await list.RemoveAsync(items[50]));
        Assert.DoesNotContain(50, (await list.ReadAsync()).Select(item => item.Value));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => list.AppendAsync([]));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => list.AppendAsync([.. Enumerable.Range(0, 129)]));
        Assert.Equal(101, await list.ClearAsync());
    }

    [Fact]
    public async Task Who_follows_a_list_hears_every_item_once_also_from_the_middle_of_an_append()
    {
        var list = new DistributedList<string>(_client, "list/follow", SequenceContext.Default.String);
        await list.AppendAsync(["a", "b", "c"]);
        var second = (await list.ReadAsync())[1].Position;
        using var limited = new CancellationTokenSource(Wait.Usual);
        await using var told = list.FollowAsync(second, limited.Token).GetAsyncEnumerator(limited.Token);

        Assert.Equal("c", await NextAsync());
        await list.AppendAsync("d");
        Assert.Equal("d", await NextAsync());
        await list.AppendAsync(["e", "f"]);
        await list.RemoveAsync((await list.ReadAsync())[0]);
        await list.AppendAsync("g");
        Assert.Equal(["e", "f", "g"], [await NextAsync(), await NextAsync(), await NextAsync()]);

        async Task<string> NextAsync()
        {
            Assert.True(await told.MoveNextAsync());
            return told.Current.Value;
        }
    }

    [Fact]
    public async Task What_is_no_value_of_the_type_is_named_by_its_key()
    {
        await _client.PutAsync($"list/broken/{7:x36}", "seven");

        var failure = await Assert.ThrowsAsync<KvorumUnreadableValueException>(
            () => new DistributedList<int>(_client, "list/broken").ReadAsync());

        Assert.Equal($"list/broken/{7:x36}", failure.Key);
    }

    [Fact]
    public async Task Members_differ_by_their_fields_and_those_stored_without_fields_are_still_found()
    {
        var set = new DistributedSet<ValueTests.Line>(_client, "set/lines");
        await _client.PutAsync("""set/lines/{"id":1}""", ""); // As 0.3 stored it.
        var former = new ValueTests.Line { Id = 1, Note = "x" };
        Assert.True(await set.ContainsAsync(former));
        Assert.False(await set.AddAsync(former));
        Assert.True(await set.RemoveAsync(former));

        ValueTests.Line[] lines = [new() { Id = 1 }, former, new() { Id = 1, Note = "y" }];
        foreach (var line in lines)
        {
            Assert.False(await set.ContainsAsync(line));
            Assert.True(await set.AddAsync(line));
            Assert.False(await set.AddAsync(line));
            Assert.True(await set.ContainsAsync(line));
        }

        Assert.True(await set.RemoveAsync(former));
        Assert.False(await set.RemoveAsync(former));
        Assert.Equal([lines[0], lines[2]], (await set.ReadAsync().ToListAsync()).OrderBy(line => line.Note));
    }

    [Fact]
    public async Task A_member_that_can_no_longer_be_added_is_still_found_and_removed()
    {
        var set = new DistributedSet<ValueTests.Animal>(_client, "set/animals");
        await _client.PutAsync("""set/animals/{"name":"Rex"}""", "");
        var dog = new ValueTests.Dog("Rex", "pug");

        await Assert.ThrowsAsync<ArgumentException>(() => set.AddAsync(dog));
        Assert.True(await set.ContainsAsync(dog));
        Assert.True(await set.RemoveAsync(dog));
    }

    [Fact]
    public async Task Of_all_who_add_a_member_to_a_set_one_hears_that_it_was_new()
    {
        var set = new DistributedSet<Seat>(_client, "set/seats");
        var seat = new Seat("B", 12);

        var wasNew = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => set.AddAsync(seat)));
        await set.AddAsync(new Seat("A", 3));

        Assert.Single(wasNew, isNew => isNew);
        Assert.True(await set.ContainsAsync(new Seat("B", 12)));
        Assert.False(await set.ContainsAsync(new Seat("B", 1)));
        var members = new List<Seat>();
        await foreach (var member in set.ReadAsync())
        {
            members.Add(member);
        }

        Assert.Equal([new Seat("A", 3), seat], members);
        Assert.True(await set.RemoveAsync(seat));
        Assert.False(await set.RemoveAsync(seat));
        Assert.Equal(1, await set.CountAsync());
        Assert.Equal(1, await set.ClearAsync());
    }

    [Fact]
    public async Task A_counter_gives_every_addition_a_sum_of_its_own()
    {
        DistributedCounter[] counters = [new(_client, "counter"), new(_client, "counter")]; // As two programs have it.

        var sums = await Task.WhenAll(Enumerable.Range(0, 2_000).Select(i => counters[i % 2].AddAsync()));

        Assert.Equal(Enumerable.Range(1, 2_000).Select(i => (long)i), sums.Order());
        Assert.Equal(1_500, await counters[0].AddAsync(-500));
        Assert.Equal(1_500, await counters[1].ResetAsync());
        Assert.Equal(0, await counters[0].GetAsync());
        Assert.Equal(7, await counters[0].AddAsync(7));
    }

    [Fact]
    public async Task A_counter_refuses_what_is_no_number_or_too_much_and_counts_the_rest()
    {
        var counter = new DistributedCounter(_client, "counter/full");
        await counter.AddAsync(long.MaxValue - 1);

        var tooMuch = counter.AddAsync(2);
        var fits = counter.AddAsync(1);

        await Assert.ThrowsAsync<OverflowException>(() => tooMuch);
        Assert.Equal(long.MaxValue, await fits);
        await _client.PutAsync("counter/full", "many");
        var failure = await Assert.ThrowsAsync<KvorumUnreadableValueException>(() => counter.AddAsync(-1));
        Assert.Contains("found 'many'", failure.Message, StringComparison.Ordinal);
        Assert.Equal("many", (await _client.GetAsync("counter/full"))?.Text);
    }
}

public sealed record Seat(string Row, int Number);

[JsonSerializable(typeof(string))]
internal sealed partial class SequenceContext : JsonSerializerContext;
