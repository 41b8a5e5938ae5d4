using Kvorum.Client;

namespace Kvorum.Orleans;

/// <content>Writes membership changes again after they were lost because Kvorum was restored from a backup. A silo
/// ignores any table that is older than the one it has already seen. Without this repair, existing silos and newly
/// started silos would disagree about which silo hosts a grain, and activate the grain twice.</content>
internal sealed partial class KvorumMembershipTable
{
    /// <summary>
    /// The most rows that one repair transaction writes: half of a node's default <c>--max-txn-ops</c>.
    /// </summary>
    private const int RepairedRowsMax = 64;

    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _remembering = new();
    private Task? _watching;

    /// <summary>
    /// The newest table that this silo has read, and a token that fires if Kvorum is restored or replaced afterwards.
    /// </summary>
    private (MembershipTableData? Table, CancellationToken Replaced) _known;

    /// <summary>
    /// Returns the rows of the previously known table that the stored table has lost, with live silos first. A row
    /// counts as lost if its stored status is lower than the known one (a silo's status only increases), or if the row
    /// is missing and the silo is not dead.
    /// </summary>
    private static List<MembershipEntry> LostRows(MembershipTableData known, MembershipTableData stored) =>
    [
        .. known.Members.Select(member => member.Item1)
            .Where(entry => stored.TryGet(entry.SiloAddress) is { } row
                ? row.Item1.Status < entry.Status
                : entry.Status is not SiloStatus.Dead)
            .OrderBy(entry => entry.Status),
    ];

    private static bool HasDiverged(TableVersion known, TableVersion stored) =>
        known.Version == stored.Version && known.VersionEtag != stored.VersionEtag;

    /// <summary>
    /// Reads the table after every change, to keep the known copy current. Orleans itself reads it only once a minute,
    /// and learns of most changes from other silos.
    /// </summary>
    private async Task WatchAsync(CancellationToken stop)
    {
        await Task.Yield();
        BackgroundCalls.Begin();
        while (!stop.IsCancellationRequested)
        {
            try
            {
                var changes = _connection.Client.Watch(
                    KeyRange.Of(_version), new() { TellsProgress = true, SurvivesCompaction = true });
                await foreach (var _ in changes.WithCancellation(stop).ConfigureAwait(false))
                {
                    await ReadRepairedAsync(stop).ConfigureAwait(false);
                }
            }
            catch (KvorumCompactedException)
            {
                // Start a new watch, which triggers a fresh read.
            }
            catch (Exception e) when (e is KvorumClientException or KvorumProviderException)
            {
                _connection.Logger.MembershipNotWatched(e.Message);
                await Task.Delay(RetryPause, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
            {
                return;
            }
        }
    }

    private async Task<MembershipTableData> ReadRepairedAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var replaced = _connection.Client.ClusterReplaced;
            var stored = await ReadStoredAsync(cancellationToken).ConfigureAwait(false);
            if (replaced.IsCancellationRequested)
            {
                continue; // Read again, because this table may be from either before or after the restore.
            }

            if (Remember(stored, replaced) is not { } known)
            {
                return stored;
            }

            var rows = LostRows(known, stored).Take(RepairedRowsMax).ToList();
            var version = Math.Max(known.Version.Version, stored.Version.Version) + 1;
            var repair = new Transaction()
                .If(ETags.Matches(_version, stored.Version.VersionEtag))
                .Then(Step.Put(_version, Rows.Encode(version)))
                .Then([.. rows.Select(row => Step.Put(RowKey(row.SiloAddress), MemberRow.Encode(row)))]);
            if ((await _connection.CommitAsync(_version, repair, cancellationToken).ConfigureAwait(false)).Succeeded)
            {
                _connection.Logger.MembershipRepaired(stored.Version.Version, rows.Count, version);
            }
        }
    }

    /// <returns>
    /// Normally null. If a restore from a backup has rolled back the stored table, it returns the table that was known
    /// before, from which the caller must repair the stored one.
    /// </returns>
    private MembershipTableData? Remember(MembershipTableData stored, CancellationToken replaced)
    {
        lock (_remembering)
        {
            var isOlder = stored.Version.Version < _known.Table?.Version.Version;
            if (_known is { Table: { } known, Replaced.IsCancellationRequested: true }
                && (isOlder || HasDiverged(known.Version, stored.Version) || LostRows(known, stored).Count > 0))
            {
                return known;
            }

            _known = isOlder ? _known : (stored, replaced);
            return null;
        }
    }
}
