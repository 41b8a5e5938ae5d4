using System.Globalization;
using System.Text;
using Kvorum.Client;
using Microsoft.Extensions.Options;

namespace Kvorum.Orleans;

/// <summary>
/// Stores each Orleans reminder under the key <c>reminders/HASH/TYPE/KEY/NAME</c>. The grain's hash always has eight
/// hexadecimal digits, so a range of Orleans' hash ring is a contiguous range of keys.
/// </summary>
internal sealed class KvorumReminderTable : IReminderTable, IDisposable
{
    private readonly ProviderConnection _connection;
    private readonly KeyPath _table;

    public KvorumReminderTable(IServiceProvider services, IOptions<KvorumReminderTableOptions> options)
    {
        _connection = new ProviderConnection(services, options.Value);
        _table = _connection.Root.Append("reminders");
    }

    public Task StartAsync(CancellationToken cancellationToken) => _connection.StartAsync(_table, cancellationToken);

    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName, CancellationToken cancellationToken)
    {
        var key = PathOf(grainId).Key(reminderName);
        return await _connection.GetAsync(key, cancellationToken).ConfigureAwait(false) is { } item
            ? Decode(item)
            : null;
    }

    public Task<ReminderTableData> ReadRows(GrainId grainId, CancellationToken cancellationToken) =>
        ScanAsync([PathOf(grainId).Range], cancellationToken);

    /// <summary>
    /// Reads the reminders whose grain hash is in (begin, end]. The range wraps around unless begin is less than end.
    /// </summary>
    public Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken)
    {
        var from = PathOf(begin).Range.End;
        var to = PathOf(end).Range.End;
        return ScanAsync(
            begin < end ? [new(from, to)] : [new(from, _table.Range.End), new(_table.Prefix, to)], cancellationToken);
    }

    /// <summary>Writes a reminder unconditionally, because Orleans passes no ETag when it updates one.</summary>
    public async Task<string?> UpsertRow(ReminderEntry entry, CancellationToken cancellationToken)
    {
        var key = PathOf(entry.GrainId).Key(entry.ReminderName);
        var write = new Transaction().Then(Step.Put(key, Rows.Encode(new ReminderRow(entry.StartAt, entry.Period))));
        return ETags.Of((await _connection.CommitAsync(key, write, cancellationToken).ConfigureAwait(false)).Revision);
    }

    public async Task<bool> RemoveRow(
        GrainId grainId, string reminderName, string eTag, CancellationToken cancellationToken)
    {
        var key = PathOf(grainId).Key(reminderName);
        var delete = new Transaction().If(Condition.Exists(key), ETags.Matches(key, eTag)).Then(Step.Delete(key));
        return (await _connection.CommitAsync(key, delete, cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    public Task TestOnlyClearTable(CancellationToken cancellationToken) =>
        _connection.DeleteAsync(_table, cancellationToken);

    public Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) =>
        ReadRow(grainId, reminderName, CancellationToken.None);

    public Task<ReminderTableData> ReadRows(GrainId grainId) => ReadRows(grainId, CancellationToken.None);

    public Task<ReminderTableData> ReadRows(uint begin, uint end) => ReadRows(begin, end, CancellationToken.None);

    public Task<string?> UpsertRow(ReminderEntry entry) => UpsertRow(entry, CancellationToken.None);

    public Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag) =>
        RemoveRow(grainId, reminderName, eTag, CancellationToken.None);

    public Task TestOnlyClearTable() => TestOnlyClearTable(CancellationToken.None);

    public void Dispose() => _connection.Dispose();

    private KeyPath PathOf(uint hash) => _table.Append(hash.ToString("X8", CultureInfo.InvariantCulture));

    private KeyPath PathOf(GrainId grain) => PathOf(grain.GetUniformHashCode()).Append(grain);

    private async Task<ReminderTableData> ScanAsync(KeyRange[] ranges, CancellationToken cancellationToken)
    {
        var entries = new List<ReminderEntry>();
        foreach (var range in ranges)
        {
            entries.AddRange(
                (await _connection.ScanAsync(range, cancellationToken).ConfigureAwait(false)).Select(Decode));
        }

        return new ReminderTableData(entries);
    }

    private ReminderEntry Decode(KeyValue item)
    {
        if (_table.SegmentsOf(item.Key) is not [_, var type, var key, var name])
        {
            throw Rows.Foreign(item, "Expected reminders/HASH/TYPE/KEY/NAME.");
        }

        var row = Rows.Decode<ReminderRow>(item);
        return new ReminderEntry
        {
            GrainId = new GrainId(new GrainType(type), new IdSpan(key)),
            ReminderName = Encoding.UTF8.GetString(name),
            StartAt = row.StartAt,
            Period = row.Period,
            ETag = ETags.Of(item.ModRevision),
        };
    }

    /// <summary>A stored reminder. The property names are part of the stored format.</summary>
    private sealed record ReminderRow(DateTime StartAt, TimeSpan Period);
}
