using Kvorum.Harness.Verify;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class SizeTests(ClusterFixture nodes)
{
    private const int ValueBytesMax = SizeScale.PayloadBytesMax;

    private readonly KvorumClient _client = nodes.Client;

    [Theory]
    [InlineData(1, 32_768)]
    [InlineData(2, 20_000)]
    [InlineData(9, 4_000)]
    public async Task A_response_whose_last_row_takes_it_past_32_KiB_is_read(int rows, int bytes)
    {
        var (prefix, value) = ($"past/{rows}/", new string('v', bytes));
        for (var row = 0; row < rows; row++)
        {
            await _client.PutAsync($"{prefix}{row}", value);
        }

        var found = await _client.ListAsync(KeyRange.Prefix(prefix));

        Assert.Equal(Enumerable.Repeat(value, rows), found.Items.Select(item => item.Text));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Keys_and_values_of_every_size_are_read_listed_and_watched_as_they_were_written()
    {
        var (random, range) = (new Random(1), KeyRange.Prefix("size/"));
        var written = new List<(string Key, byte[] Value, long Revision)>();
        var drawn = Enumerable.Range(0, 25).Select(_ => SizeScale.Draw(random, 1, ValueBytesMax));
        foreach (var size in SizeScale.Edges(1, ValueBytesMax).Concat(drawn))
        {
            var keyBytes = SizeScale.DrawKey(random, size);
            var (key, value) = ($"size/{written.Count:d3}".PadRight(keyBytes, 'k'), new byte[size]);
            random.NextBytes(value);
            var options = new PutOptions { Ttl = written.Count % 2 == 0 ? TimeSpan.FromHours(1) : null };
            written.Add((key, value, await _client.PutAsync(key, value, options)));

            AssertRow(written.Count - 1, await _client.GetAsync(key));
            var result = await _client.CommitAsync(new Transaction().Then(Step.Get(key)));
            AssertRow(written.Count - 1, result.Steps[0].Item);
        }

        var listed = await _client.ScanAsync(range).ToListAsync();
        var watched = await _client.Watch(range, new WatchOptions { FromRevision = written[0].Revision })
            .SelectMany(batch => batch.Changes).Take(written.Count).ToListAsync().AsTask()
            .WaitAsync(Wait.Usual);
        Assert.All(Enumerable.Range(0, written.Count), number =>
        {
            AssertRow(number, listed[number]);
            AssertRow(number, watched[number].Current);
        });
        await Assert.ThrowsAsync<KvorumRefusedException>(
            () => _client.PutAsync("size/beyond", new byte[SizeScale.Boundaries[^1]]));
        await _client.DeleteAsync(range);

        void AssertRow(int number, KeyValue? found) => Assert.True(
            found?.Key.ToString() == written[number].Key && found.Value.Span.SequenceEqual(written[number].Value),
            $"A key of {written[number].Key.Length} bytes with a value of {written[number].Value.Length}.");
    }
}
