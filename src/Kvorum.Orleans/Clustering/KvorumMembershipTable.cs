using Kvorum.Client;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Kvorum.Orleans;

/// <summary>
/// Orleans' membership table, stored under <c>members/CLUSTER/</c> as <c>version</c>, <c>silos/ADDRESS</c> and
/// <c>heartbeats/ADDRESS</c>. A heartbeat has its own key because it must invalidate neither the table's ETag nor the
/// row's. A missing version counts as 0, so initialization writes nothing and an Orleans client needs only read
/// permission.
/// </summary>
internal sealed partial class KvorumMembershipTable : IMembershipTable, IDisposable
{
    private readonly ProviderConnection _connection;
    private readonly KeyPath _table;
    private readonly KeyPath _silos;
    private readonly KeyPath _heartbeats;
    private readonly Bytes _version;

    public KvorumMembershipTable(
        IServiceProvider services, IOptions<KvorumClusteringOptions> options, IOptions<ClusterOptions> cluster)
    {
        _connection = new ProviderConnection(services, options.Value);
        _table = TableOf(cluster.Value.ClusterId ?? ""); // Orleans' own validator reports a missing id.
        _silos = _table.Append("silos");
        _heartbeats = _table.Append("heartbeats");
        _version = _table.Key("version");
    }

    /// <param name="tryInitTableVersion">True for a silo, false for a client.</param>
    public async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken)
    {
        await _connection.StartAsync(_table, cancellationToken).ConfigureAwait(false);
        if (tryInitTableVersion)
        {
            _watching ??= WatchAsync(_stop.Token);
        }
    }

    public Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken) =>
        _connection.DeleteAsync(TableOf(clusterId), cancellationToken);

    public async Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken)
    {
        var read = new Transaction().Then(Step.Get(_version), Step.Get(RowKey(key)), Step.Get(HeartbeatKey(key)));
        var steps = (await _connection.CommitAsync(RowKey(key), read, cancellationToken).ConfigureAwait(false)).Steps;
        var version = VersionOf(steps[0].Item);
        return steps[1].Item is { } row
            ? new MembershipTableData(
                Tuple.Create(MemberRow.Decode(row, steps[2].Item), ETags.Of(row.ModRevision)), version)
            : new MembershipTableData(version);
    }

    public Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken) =>
        _watching is null ? ReadStoredAsync(cancellationToken) : ReadRepairedAsync(cancellationToken);

    public Task<bool> InsertRowAsync(
        MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken) =>
        WriteAsync(entry, tableVersion, [Condition.Missing(RowKey(entry.SiloAddress))], cancellationToken);

    public Task<bool> UpdateRowAsync(
        MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken)
    {
        var key = RowKey(entry.SiloAddress);
        return WriteAsync(entry, tableVersion, [Condition.Exists(key), ETags.Matches(key, etag)], cancellationToken);
    }

    /// <summary>Writes a silo's heartbeat, unless its row has been removed.</summary>
    public Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken)
    {
        var key = HeartbeatKey(entry.SiloAddress);
        var write = new Transaction()
            .If(Condition.Exists(RowKey(entry.SiloAddress)))
            .Then(Step.Put(key, Rows.Encode(entry.IAmAliveTime)));
        return _connection.CommitAsync(key, write, cancellationToken);
    }

    /// <summary>
    /// Deletes the rows of defunct silos, except those that change concurrently. As Orleans expects, the table version
    /// is unchanged.
    /// </summary>
    public async Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken)
    {
        var (members, _) = await ScanAsync(cancellationToken).ConfigureAwait(false);
        foreach (var (entry, row, heartbeat) in members.Where(member => IsDefunct(member.Entry, beforeDate)))
        {
            var heartbeatKey = HeartbeatKey(entry.SiloAddress);
            var delete = new Transaction()
                .If(Condition.ModRevision(row.Key, row.ModRevision))
                .If(Condition.ModRevision(heartbeatKey, heartbeat?.ModRevision ?? 0))
                .Then(Step.Delete(row.Key), Step.Delete(heartbeatKey));
            await _connection.CommitAsync(row.Key, delete, cancellationToken).ConfigureAwait(false);
        }
    }

    public Task InitializeMembershipTable(bool tryInitTableVersion) =>
        InitializeMembershipTableAsync(tryInitTableVersion, CancellationToken.None);

    public Task DeleteMembershipTableEntries(string clusterId) =>
        DeleteMembershipTableEntriesAsync(clusterId, CancellationToken.None);

    public Task<MembershipTableData> ReadRow(SiloAddress key) => ReadRowAsync(key, CancellationToken.None);

    public Task<MembershipTableData> ReadAll() => ReadAllAsync(CancellationToken.None);

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        InsertRowAsync(entry, tableVersion, CancellationToken.None);

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        UpdateRowAsync(entry, etag, tableVersion, CancellationToken.None);

    public Task UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry, CancellationToken.None);

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) =>
        CleanupDefunctSiloEntriesAsync(beforeDate, CancellationToken.None);

    public void Dispose()
    {
        _stop.Cancel(); // Do not dispose _stop: the DI container calls Dispose again for each registration.
        _connection.Dispose();
    }

    /// <summary>
    /// Whether a silo is dead and was last updated before the given time. A suspicion vote counts as an update, because
    /// votes are how a long-silent silo is declared dead.
    /// </summary>
    private static bool IsDefunct(MembershipEntry entry, DateTimeOffset before) =>
        entry.Status is SiloStatus.Dead
        && (entry.SuspectTimes ?? []).Select(vote => vote.Item2).Append(entry.StartTime).Append(entry.IAmAliveTime)
            .Max() < before.UtcDateTime;

    private static TableVersion VersionOf(KeyValue? item) =>
        new(item is null ? 0 : Rows.Decode<int>(item), ETags.Of(item?.ModRevision ?? 0));

    private KeyPath TableOf(string clusterId) => _connection.Root.Append("members").Append(clusterId);

    private Bytes RowKey(SiloAddress silo) => _silos.Key(silo.ToParsableString());

    private Bytes HeartbeatKey(SiloAddress silo) => _heartbeats.Key(silo.ToParsableString());

    private async Task<bool> WriteAsync(
        MembershipEntry entry, TableVersion version, Condition[] rowConditions, CancellationToken cancellationToken)
    {
        var key = RowKey(entry.SiloAddress);
        var write = new Transaction()
            .If([ETags.Matches(_version, version.VersionEtag), .. rowConditions])
            .Then(Step.Put(_version, Rows.Encode(version.Version)), Step.Put(key, MemberRow.Encode(entry)));
        return (await _connection.CommitAsync(key, write, cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    private async Task<MembershipTableData> ReadStoredAsync(CancellationToken cancellationToken)
    {
        var (members, version) = await ScanAsync(cancellationToken).ConfigureAwait(false);
        return new MembershipTableData(
            [.. members.Select(member => Tuple.Create(member.Entry, ETags.Of(member.Row.ModRevision)))], version);
    }

    private async Task<(List<Member> Members, TableVersion Version)> ScanAsync(CancellationToken cancellationToken)
    {
        var items = await _connection.ScanAsync(_table.Range, cancellationToken).ConfigureAwait(false);
        var byKey = items.ToDictionary(item => item.Key);
        var members = new List<Member>();
        foreach (var row in items.Where(item => item.Key.Span.StartsWith(_silos.Prefix.Span)))
        {
            byte[] heartbeatKey = [.. _heartbeats.Prefix.Span, .. row.Key.Span[_silos.Prefix.Length..]];
            var heartbeat = byKey.GetValueOrDefault(heartbeatKey);
            members.Add(new Member(MemberRow.Decode(row, heartbeat), row, heartbeat));
        }

        return (members, VersionOf(byKey.GetValueOrDefault(_version)));
    }

    private sealed record Member(MembershipEntry Entry, KeyValue Row, KeyValue? Heartbeat);
}
