using System.Text.Json;
using System.Text.Json.Serialization;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class TypedKeyTests(ClusterFixture nodes)
{
    private readonly KvorumClient _client = nodes.Client;
    private readonly string _name = $"typed-{Guid.NewGuid():N}";

    [Fact]
    public async Task A_key_has_the_same_json_as_a_dictionary_entry()
    {
        Assert.Null(await _client.GetJsonAsync<int>($"{_name}/tea"));

        var first = await _client.PutJsonAsync($"{_name}/tea", new Offer("tea", 2.50m));
        var second = await _client.PutJsonAsync(
            $"{_name}/milk", new Offer("milk", 1), OfferJson.Default.Offer, CancellationToken.None);

        await using var offers = await DistributedDictionary<Offer>.OpenAsync(_client, _name);
        Assert.Equal("""{"item":"tea","price":2.50}""", (await _client.GetAsync($"{_name}/tea"))?.Text);
        Assert.Equal(
            new(offers["tea"], first, 0), await _client.GetJsonAsync($"{_name}/tea", OfferJson.Default.Offer));
        Assert.Equal(
            new(offers["milk"], second, 0), await _client.GetJsonAsync<Offer>($"{_name}/milk", CancellationToken.None));
    }

    [Fact]
    public async Task Options_need_no_type_name()
    {
        var tea = new Offer("tea", 2.50m);
        var first = await _client.PutJsonAsync(_name, tea, new() { Ttl = TimeSpan.FromHours(1) });

        var found = await _client.GetJsonAsync<Offer>(_name, new() { AtRevision = first });

        Assert.NotNull(found);
        Assert.Equal(tea, found.Value);
        Assert.NotEqual(0, found.LeaseId);
        var type = OfferJson.Default.Offer;
        await _client.PutJsonAsync(_name, new Offer("milk", 1), type, new() { LeaseId = found.LeaseId });
        Assert.Equal(found, await _client.GetJsonAsync(_name, type, new() { AtRevision = first }));
        await _client.RevokeLeaseAsync(found.LeaseId);
    }

    [Fact]
    public async Task A_lossy_value_is_refused_and_an_unreadable_one_names_its_key()
    {
        var revision = await _client.PutAsync(_name, "no json");

        await Assert.ThrowsAsync<ArgumentException>(() => _client.PutJsonAsync(_name, new Stack<int>([1, 2])));
        await Assert.ThrowsAsync<ArgumentException>(
            () => _client.TryPutJsonAsync(_name, new Stack<int>([1, 2]), revision));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => _client.TryPutJsonAsync(_name, 1, revision: -1));
        var error = await Assert.ThrowsAsync<KvorumUnreadableValueException>(() => _client.GetJsonAsync<int>(_name));

        Assert.Equal((_name, revision), (error.Key, error.Revision));
    }

    [Fact]
    public Task A_conditional_write_needs_the_current_revision() => AssertConditionalWritesAsync(_client, _name);

    [Fact]
    public Task A_counter_expires_from_its_creation_and_leaves_no_lease() => AssertCounterExpiryAsync(_client, _name);

    internal static async Task AssertConditionalWritesAsync(KvorumClient client, string name)
    {
        await using var values = await DistributedDictionary<int>.OpenAsync(client, name);
        (string Key, Func<int, long, Task<long?>> TryWrite)[] writers =
        [
            ("key", (value, revision) => client.TryPutJsonAsync($"{name}/key", value, revision)),
            ("entry", (value, revision) => values.TrySetAsync("entry", value, revision)),
        ];
        foreach (var (key, tryWrite) in writers)
        {
            Assert.Null(await tryWrite(1, 1));
            var created = Assert.NotNull(await tryWrite(1, 0));
            Assert.Null(await tryWrite(2, 0));

            var rivals = await Task.WhenAll(Enumerable.Range(0, 5).Select(value => tryWrite(value, created)));

            var (winner, revision) = Assert.Single(rivals.Index(), rival => rival.Item is not null);
            Assert.Equal(new(winner, Assert.NotNull(revision), 0), await values.ReadAsync(key));
        }

        Assert.Equal((await values.ReadAsync("entry"))?.Value, values["entry"]);
    }

    internal static async Task AssertCounterExpiryAsync(KvorumClient client, string key)
    {
        var hour = TimeSpan.FromHours(1);
        var before = await client.ListLeasesAsync();
        var counters = Enumerable.Range(0, 5).Select(_ => new DistributedCounter(client, key, hour)).ToArray();
        await Task.WhenAll(counters.Select(counter => counter.AddAsync()));
        var lease = Assert.Single((await client.ListLeasesAsync()).Except(before));
        Assert.Equal(6, await new DistributedCounter(client, key).AddAsync());
        Assert.Equal(7, await counters[0].AddAsync());
        Assert.Equal(lease, (await client.GetAsync(key))?.LeaseId);
        Assert.Equal(hour, (await client.FindLeaseAsync(lease))?.Ttl);

        await client.RevokeLeaseAsync(lease); // As at its expiry.
        Assert.Equal(1, await counters[0].AddAsync());
        Assert.NotEqual(0, (await client.GetAsync(key))?.LeaseId);
        Assert.Equal(1, await counters[1].ResetAsync());
        Assert.Empty((await client.ListLeasesAsync()).Except(before));

        Assert.Equal(1, await new DistributedCounter(client, key, TimeSpan.FromSeconds(1)).AddAsync());
        await Wait.UntilAsync("the expiry", Wait.Usual, async () => await client.GetAsync(key) is null);

        // A key that was created without an expiry gets none.
        await client.PutAsync(key, "41");
        Assert.Equal(42, await counters[2].AddAsync());
        Assert.Equal(0, (await client.GetAsync(key))?.LeaseId);
    }
}

internal sealed record Offer(string Item, decimal Price);

[JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
[JsonSerializable(typeof(Offer))]
internal sealed partial class OfferJson : JsonSerializerContext;
