namespace Kvorum.Orleans.Tests;

[Collection(nameof(NodeCollection))]
public sealed class ReminderTests(NodeFixture node)
{
    private static readonly GrainId Grain = GrainId.Create("type", "key");

    [Fact]
    public async Task An_upsert_replaces_the_row_and_only_its_etag_removes_it()
    {
        using var host = node.Silo();
        var table = host.Get<IReminderTable>();
        var entry = Entry(Grain, "r");
        var stale = await table.UpsertRow(entry);
        entry.Period = TimeSpan.FromDays(400);
        var current = await table.UpsertRow(entry);

        var read = await table.ReadRow(Grain, "r");
        Assert.Equal((entry.StartAt, entry.Period, current), (read?.StartAt, read?.Period, read?.ETag));
        Assert.Equal(DateTimeKind.Utc, read?.StartAt.Kind);
        Assert.False(await table.RemoveRow(Grain, "r", stale ?? ""));
        Assert.True(await table.RemoveRow(Grain, "r", current ?? ""));
        Assert.False(await table.RemoveRow(Grain, "r", ""));
        Assert.Null(await table.ReadRow(Grain, "r"));
    }

    [Fact]
    public async Task Ids_and_names_of_any_form_stay_separate_and_are_read_back()
    {
        using var host = node.Silo();
        var table = host.Get<IReminderTable>();
        var entries = Ids.Grains.SelectMany(grain => Ids.Names.Select(name => Entry(grain, name))).ToList();
        await Task.WhenAll(entries.Select(entry => table.UpsertRow(entry)));

        var all = (await table.ReadRows(0, 0)).Reminders;

        Assert.Equal(entries.Count, all.Count);
        Assert.Empty(entries.Select(IdOf).Except(all.Select(IdOf)));
        Assert.Equal(Ids.Names.Length, (await table.ReadRows(Ids.Grains[0])).Reminders.Count);
        await table.TestOnlyClearTable();
        Assert.Empty((await table.ReadRows(0, 0)).Reminders);
    }

    /// <summary>A page has 1,000 keys.</summary>
    [Fact]
    public async Task Hash_ranges_exclude_their_begin_wrap_around_and_span_pages()
    {
        using var host = node.Silo();
        var table = host.Get<IReminderTable>();
        var grains = Enumerable.Range(0, 1_100).Select(n => GrainId.Create("type", $"{n}")).ToList();
        await Parallel.ForEachAsync(
            grains, new ParallelOptions { MaxDegreeOfParallelism = 32 },
            async (grain, cancel) => await table.UpsertRow(Entry(grain, "r"), cancel));
        var hashes = grains.Select(grain => grain.GetUniformHashCode()).Order().ToList();
        uint[] bounds = [0, hashes[10], hashes[^10], uint.MaxValue];

        foreach (var (begin, end) in bounds.SelectMany(begin => bounds.Select(end => (begin, end))))
        {
            var read = (await table.ReadRows(begin, end)).Reminders.Select(row => row.GrainId.GetUniformHashCode());
            Assert.Equal(
                hashes.Where(hash => begin < end ? hash > begin && hash <= end : hash > begin || hash <= end),
                read.Order());
        }
    }

    [Theory]
    [InlineData("00000001/t/k/n", "{}")]
    [InlineData("00000001/t/k/n", "text")]
    [InlineData("00000001/other", "{}")]
    public async Task A_foreign_key_in_the_table_is_named(string key, string value)
    {
        var service = Guid.NewGuid().ToString("N");
        using var host = node.Silo(service);
        await node.Client.PutAsync($"orleans/{service}/reminders/{key}", value);

        var failure = await Assert.ThrowsAsync<KvorumProviderException>(
            () => host.Get<IReminderTable>().ReadRows(0, 0));

        Assert.Contains(key, failure.Message, StringComparison.Ordinal);
    }

    private static (GrainId, string) IdOf(ReminderEntry entry) => (entry.GrainId, entry.ReminderName);

    private static ReminderEntry Entry(GrainId grain, string name) =>
        new() { GrainId = grain, ReminderName = name, StartAt = DateTime.UtcNow, Period = TimeSpan.FromMinutes(1) };
}
