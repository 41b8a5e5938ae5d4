using System.Text.Json.Serialization;

namespace Kvorum.Client.Tests;

public sealed record Price(decimal Amount, string Currency);

[JsonSerializable(typeof(Price))]
internal sealed partial class PriceJson : JsonSerializerContext;

[Collection(ClusterCollection.Name)]
public sealed class DictionaryTests(ClusterFixture nodes)
{
    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task A_write_shows_in_the_own_copy_at_once()
    {
        await using var prices = await DistributedDictionary<decimal>.OpenAsync(_client, "own");
        Assert.True(prices.IsCurrent);
        Assert.Empty(prices);

        var revision = await prices.SetAsync("tea", 2.40m);

        Assert.Equal(2.40m, prices["tea"]);
        Assert.True(prices.Revision >= revision);
        Assert.Equal("2.40", (await _client.GetAsync("own/tea"))?.Text);
        Assert.Equal([KeyValuePair.Create("tea", 2.40m)], prices);
        Assert.True(await prices.RemoveAsync("tea"));
        Assert.False(prices.ContainsKey("tea"));
        Assert.False(await prices.RemoveAsync("tea"));
        Assert.Throws<KeyNotFoundException>(() => prices["tea"]);
    }

    [Fact]
    public async Task Two_programs_see_each_others_changes()
    {
        using var other = ClusterFixture.Connect(nodes.Cluster);
        await using var mine = await DistributedDictionary<Price>.OpenAsync(_client, "both", PriceJson.Default.Price);
        await using var theirs = await DistributedDictionary<Price>.OpenAsync(other, "both", PriceJson.Default.Price);
        var told = TakeAsync(theirs.Changes(), 3);

        await mine.SetAsync("tea", new Price(2, "EUR"));
        await mine.SetAsync("tea", new Price(3, "EUR"));
        await mine.RemoveAsync("tea");

        Assert.Equal([(2, false), (3, false), (3, true)], (await told).Select(c => (c.Value.Amount, c.IsRemoved)));
        Assert.Equal(["tea", "tea", "tea"], (await told).Select(change => change.Key));
        await theirs.SetAsync("coffee", new Price(4, "EUR"));
        await Wait.UntilAsync("the other's write", Wait.Usual, () => mine.ContainsKey("coffee"));
        Assert.Equal(new Price(4, "EUR"), mine["coffee"]);
    }

    [Fact]
    public async Task An_enumeration_shows_one_revision()
    {
        await using var pair = await DistributedDictionary<int>.OpenAsync(_client, "pair");
        await pair.CommitAsync(new Transaction().Then(pair.SetStep("left", 0), pair.SetStep("right", 0)));
        var writing = Task.Run(async () =>
        {
            for (var i = 1; i <= 200; i++)
            {
                await pair.CommitAsync(new Transaction().Then(pair.SetStep("left", i), pair.SetStep("right", i)));
            }
        });

        while (!writing.IsCompleted)
        {
            Assert.Single(pair.Select(item => item.Value).Distinct());
        }

        await writing;
        Assert.Equal([200, 200], pair.Values);
    }

    [Fact]
    public async Task A_transaction_over_two_dictionaries_happens_whole_or_not_at_all()
    {
        await using var stock = await DistributedDictionary<int>.OpenAsync(_client, "stock");
        await using var orders = await DistributedDictionary<string>.OpenAsync(_client, "orders");
        await stock.SetAsync("tea", 5);
        var tea = await stock.ReadAsync("tea");
        var sell = new Transaction()
            .If(stock.IsUnchanged("tea", tea), orders.IsMissing("17"))
            .Then(stock.SetStep("tea", 4), orders.SetStep("17", "Ada"));

        Assert.True((await stock.CommitAsync(sell)).Succeeded);
        Assert.False((await stock.CommitAsync(sell)).Succeeded);

        Assert.Equal(4, stock["tea"]);
        Assert.Equal("Ada", (await orders.ReadAsync("17"))?.Value);
    }

    [Fact]
    public async Task Everybody_gets_the_same_value_from_GetOrAdd()
    {
        await using var owners = await DistributedDictionary<int>.OpenAsync(_client, "owners");

        var got = await Task.WhenAll(Enumerable.Range(1, 20).Select(i => owners.GetOrAddAsync("house", i)));

        Assert.Single(got.Distinct());
        Assert.Equal(got[0], owners["house"]);
    }

    [Fact]
    public async Task An_update_needs_a_key_unless_it_may_add_one()
    {
        await using var counts = await DistributedDictionary<int>.OpenAsync(_client, "counts");

        await Assert.ThrowsAsync<KeyNotFoundException>(() => counts.UpdateAsync("a", count => count + 1));
        Assert.Equal(1, await counts.AddOrUpdateAsync("a", 1, count => count + 1));
        Assert.Equal(2, await counts.AddOrUpdateAsync("a", 1, count => count + 1));
        Assert.Equal(3, await counts.UpdateAsync("a", count => count + 1));
        Assert.Equal(3, counts["a"]);
    }

    [Fact]
    public async Task A_key_ends_when_its_time_is_over_and_leaves_no_lease_behind_when_it_is_replaced()
    {
        await using var guests = await DistributedDictionary<string>.OpenAsync(_client, "guests");
        await guests.SetAsync("Ada", "here", TimeSpan.FromHours(1));
        await guests.SetAsync("Bob", "here", TimeSpan.FromHours(1));
        var first = (await guests.ReadAsync("Ada"))?.LeaseId ?? 0;
        var bobs = (await guests.ReadAsync("Bob"))?.LeaseId ?? 0;
        Assert.NotNull(await _client.FindLeaseAsync(first));

        await guests.SetAsync("Bob", "stays");
        await guests.SetAsync("Ada", "leaving", TimeSpan.FromMinutes(10));
        var second = (await guests.ReadAsync("Ada"))?.LeaseId ?? 0;
        await guests.UpdateAsync("Ada", value => $"{value} soon"); // Does not give more time.

        Assert.Equal("leaving soon", guests["Ada"]);
        Assert.Equal(second, (await guests.ReadAsync("Ada"))?.LeaseId);
        Assert.Null(await _client.FindLeaseAsync(first));
        Assert.Null(await _client.FindLeaseAsync(bobs));
        await guests.SetAsync("Ada", "gone", TimeSpan.FromSeconds(1));
        await Wait.UntilAsync("the end of its time", Wait.Usual, () => !guests.ContainsKey("Ada"));
        Assert.Equal("stays", guests["Bob"]);
    }

    [Fact]
    public async Task A_lease_of_somebody_else_outlives_the_keys_that_leave_it()
    {
        await using var shared = await _client.GrantLeaseAsync(TimeSpan.FromMinutes(1));
        await _client.PutAsync("tenants/a", "1", new PutOptions { LeaseId = shared.Id });
        await using var tenants = await DistributedDictionary<int>.OpenAsync(_client, "tenants");

        await tenants.SetAsync("a", 2);
        await tenants.RemoveAsync("a");

        Assert.NotNull(await _client.FindLeaseAsync(shared.Id));
    }

    [Fact]
    public async Task What_cannot_be_read_is_left_out_and_named_and_harms_nothing_else()
    {
        await _client.PutAsync("mixed/bad", "not a number");
        await _client.PutAsync("mixed/good", "1");
        await _client.PutAsync("mixed/", "no key");
        await _client.PutAsync((byte[])[.. "mixed/"u8, 0xFF], "no text");
        await using var numbers = await DistributedDictionary<int>.OpenAsync(_client, "mixed");

        Assert.Equal(["good"], numbers.Keys);
        Assert.Equal(3, numbers.UnreadableKeys.Count);
        Assert.Contains("bad", numbers.UnreadableKeys);
        Assert.False(numbers.ContainsKey("bad"));
        var problem = Assert.Throws<KvorumUnreadableValueException>(() => numbers["bad"]);
        Assert.Equal("mixed/bad", problem.Key);
        Assert.Contains("mixed/bad", problem.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<KvorumUnreadableValueException>(() => numbers.ReadAsync("bad"));

        await numbers.SetAsync("bad", 2);
        await _client.PutAsync("mixed/good", "{}");
        await Wait.UntilAsync("the bad value", Wait.Usual, () => numbers.UnreadableKeys.Contains("good"));
        Assert.Equal([KeyValuePair.Create("bad", 2)], numbers);
        Assert.Equal("{}", (await _client.GetAsync("mixed/good"))?.Text); // Nothing is lost.
    }

    [Fact]
    public async Task An_unreadable_value_is_no_removal_but_its_deletion_is()
    {
        await using var flags = await DistributedDictionary<int>.OpenAsync(_client, "newer");
        var told = TakeAsync(flags.Changes(), 3);

        await flags.SetAsync("a", 1);
        await _client.PutAsync("newer/a", "{}");
        await flags.SetAsync("b", 2);
        await flags.RemoveAsync("a");

        Assert.Equal(
            [("a", 1, false), ("b", 2, false), ("a", 1, true)],
            (await told).Select(c => (c.Key, c.Value, c.IsRemoved)));
    }

    [Fact]
    public async Task Values_that_were_stored_with_the_option_off_stay_readable_and_removable()
    {
        using var lenient = new KvorumClient(_client.Options with { RefusesChangedValues = false });
        await using var old = await DistributedDictionary<ChangedValueTests.Wallet>.OpenAsync(lenient, "wallets");
        await using var today = await DistributedDictionary<ChangedValueTests.Wallet>.OpenAsync(_client, "wallets");
        var wallet = new ChangedValueTests.Wallet { Owner = "ann" }.Deposit(1250);
        await old.SetAsync("ann", wallet);

        await Assert.ThrowsAsync<ArgumentException>(() => today.SetAsync("bob", wallet));

        Assert.Equal("ann", (await today.ReadAsync("ann"))?.Value.Owner);
        Assert.True(await today.RemoveAsync("ann"));
        Assert.Empty(today);
    }

    [Fact]
    public async Task A_serializer_that_throws_fails_the_write_and_not_the_copy()
    {
        await using var moody = await DistributedDictionary<string>.OpenAsync(_client, "moody", new MoodySerializer());

        await Assert.ThrowsAsync<NotSupportedException>(() => moody.SetAsync("a", "no"));
        await moody.SetAsync("a", "yes");

        Assert.Equal("yes", moody["a"]);
        Assert.True(moody.IsCurrent);
    }

    [Fact]
    public async Task A_copy_that_always_refreshes_sees_what_was_acknowledged_to_anybody()
    {
        await using var fresh = await DistributedDictionary<int>.OpenAsync(_client, "fresh", RefreshPolicy.Always);
        for (var i = 0; i < 50; i++)
        {
            await _client.PutAsync("fresh/a", $"{i}");
            Assert.Equal(i, fresh["a"]);
        }

        await _client.PutAsync("elsewhere", "1"); // Moves the store on, and not the dictionary.
        Assert.Single(fresh);
    }

    [Fact]
    public async Task A_frozen_copy_changes_only_by_hand()
    {
        await _client.PutAsync("frozen/a", "1");
        await using var frozen = await DistributedDictionary<int>.OpenAsync(_client, "frozen", RefreshPolicy.Frozen);
        var told = TakeAsync(frozen.Changes(), 1);

        await frozen.SetAsync("a", 2);
        Assert.Equal(1, frozen["a"]);
        Assert.Equal(2, (await frozen.ReadAsync("a"))?.Value);

        await frozen.RefreshAsync();
        Assert.Equal(2, frozen["a"]);
        Assert.Equal(2, Assert.Single(await told).Value);
    }

    [Fact]
    public async Task A_copy_with_an_interval_is_refreshed_by_a_read_after_it()
    {
        var clock = new TestClock { IsRunning = true };
        using var client = new KvorumClient(_client.Options with { Time = clock });
        var policy = RefreshPolicy.AtMostEvery(TimeSpan.FromMinutes(1));
        await using var rates = await DistributedDictionary<int>.OpenAsync(client, "rates", policy);

        await _client.PutAsync("rates/a", "1");
        Assert.False(rates.ContainsKey("a"));
        clock.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(1, rates["a"]);

        await _client.PutAsync("rates/a", "2");
        Assert.Equal(1, rates["a"]);
        await rates.SetAsync("b", 1); // An own write shows, and all that came before it.
        Assert.Equal((2, 1), (rates["a"], rates["b"]));
    }

    [Fact]
    public async Task Changes_can_begin_with_all_that_is_there()
    {
        await using var all = await DistributedDictionary<int>.OpenAsync(_client, "all");
        await all.SetAsync("a", 1);
        await all.SetAsync("b", 2);
        var told = TakeAsync(all.Changes(beginsWithAll: true), 3);
        await all.SetAsync("c", 3);

        Assert.Equal(["a: 1", "b: 2", "c: 3"], (await told).Select(change => $"{change}"));
    }

    [Fact]
    public async Task Readers_of_changes_end_with_the_dictionary_or_its_client()
    {
        var client = ClusterFixture.Connect(nodes.Cluster);
        var closed = await DistributedDictionary<int>.OpenAsync(client, "closed");
        await using var orphaned = await DistributedDictionary<int>.OpenAsync(client, "orphaned");
        await closed.SetAsync("a", 1);
        var ending = TakeAsync(closed.Changes(), 1);
        var failing = TakeAsync(orphaned.Changes(), 1);

        await closed.DisposeAsync();
        Assert.Empty(await ending);
        Assert.Equal(1, closed["a"]);
        Assert.False(closed.IsCurrent);

        client.Dispose();
        await Assert.ThrowsAsync<ObjectDisposedException>(() => failing);
    }

    [Fact]
    public async Task A_name_or_key_that_cannot_be_is_refused()
    {
        foreach (var name in new[] { "", "a/", "\ud800" })
        {
            await Assert.ThrowsAnyAsync<ArgumentException>(() => DistributedDictionary<int>.OpenAsync(_client, name));
        }

        await using var any = await DistributedDictionary<int>.OpenAsync(_client, "any", RefreshPolicy.Frozen);
        foreach (var key in new[] { "", "\ud800" })
        {
            await Assert.ThrowsAnyAsync<ArgumentException>(() => any.SetAsync(key, 1));
        }
    }

    internal static async Task<List<DictionaryChange<TValue>>> TakeAsync<TValue>(
        IAsyncEnumerable<DictionaryChange<TValue>> all, int count)
        where TValue : notnull
    {
        using var limited = new CancellationTokenSource(Wait.Usual);
        var changes = new List<DictionaryChange<TValue>>();
        await foreach (var change in all.WithCancellation(limited.Token))
        {
            changes.Add(change);
            if (changes.Count == count)
            {
                break;
            }
        }

        return changes;
    }

    private sealed class MoodySerializer : IValueSerializer<string>
    {
        public Bytes Serialize(string value) => value == "no" ? throw new NotSupportedException() : value;

        public string Deserialize(Bytes bytes) => bytes.ToString();
    }
}
