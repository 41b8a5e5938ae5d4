using System.Diagnostics;
using Kvorum.Client;

namespace Kvorum.Orleans;

/// <content>
/// A silo writes back what a restore of Kvorum has undone. Silos ignore any table older than the one they know, so
/// they would otherwise disagree with newer silos about who hosts a grain, and activate it twice.
/// </content>
internal sealed partial class KvorumMembershipTable
{
    /// <summary>Half of a node's default <c>--max-txn-ops</c>.</summary>
    private const int RepairedRowsMax = 64;

    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stop = new();
    private readonly object _remembering = new();
    private Task? _watching;

    /// <summary>The newest table that this silo has read, and the token that fires when it may be undone.</summary>
    private (MembershipTableData? Table, CancellationToken Replaced) _known;

    /// <summary>A silo's status only rises, and a dead silo without a row needs none. Live silos come first.</summary>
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

    /// <summary>Orleans reads the table only once a minute, and learns of most changes from other silos.</summary>
    private async Task WatchAsync(CancellationToken stop)
    {
        await Task.Yield();
        Activity.Current = null; // This outlives the trace that started the silo.
        while (!stop.IsCancellationRequested)
        {
            try
            {
                var changes = _connection.Client.Watch(KeyRange.Of(_version), new() { TellsProgress = true });
                await foreach (var _ in changes.WithCancellation(stop).ConfigureAwait(false))
                {
                    await ReadRepairedAsync(stop).ConfigureAwait(false);
                }
            }
            catch (KvorumCompactedException)
            {
                // The next watch begins with a read.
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

    private async Task<MembershipTableData> ReadRepairedAsync(CancellationToken cancel)
    {
        while (true)
        {
            var replaced = _connection.Client.ClusterReplaced;
            var stored = await ReadStoredAsync(cancel).ConfigureAwait(false);
            if (replaced.IsCancellationRequested)
            {
                continue; // It may come from either cluster.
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
            if ((await _connection.CommitAsync(_version, repair, cancel).ConfigureAwait(false)).Succeeded)
            {
                _connection.Logger.MembershipRepaired(stored.Version.Version, rows.Count, version);
            }
        }
    }

    /// <returns>Null, or the known table if the stored one must be repaired first.</returns>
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
