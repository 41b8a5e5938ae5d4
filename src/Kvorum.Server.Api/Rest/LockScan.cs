using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Rest;

/// <summary>
/// Finds locks, semaphores and elections, and reports their holders and waiters (docs/layouts.md, "Lock keys").
/// </summary>
internal sealed partial class LockScan(byte[] prefix, byte[] from, int itemsMax, LogMarks marks, TimeProvider time)
    : NameScan<LockReport>(prefix, from, itemsMax, marks, time)
{
    /// <summary>The maximum number of holders and waiters that are listed for one lock.</summary>
    public const int ContendersMax = 100;

    /// <summary>
    /// The maximum number of earlier holders and waiters that are examined to find out when the current holder acquired
    /// a lock.
    /// </summary>
    private const int PredecessorsMax = 1_000;

    private const int ClaimBytesMax = 4_096;
    private const int IdLengthMax = 32;

    /// <summary>
    /// The approximate size in JSON of the numeric and time fields that describe one holder of, or waiter for, a lock.
    /// </summary>
    private const int ContenderBytes = 256;

    private static readonly string[] Kinds = ["lock", "semaphore", "reader-writer-lock", "election"];

    /// <summary>
    /// The time limit for reading old revisions. A limit on rows is not enough, because such reads also spend time
    /// skipping deleted keys.
    /// </summary>
    private static readonly TimeSpan HistoryTimeMax = TimeSpan.FromSeconds(1);

    private TimeSpan _historyTime;

    protected override int NameLengthOf(in Row row)
    {
        var slash = row.Header.Lease == 0 ? -1 : row.Key.LastIndexOf((byte)'/');
        if (slash < 0 || row.Key.Length - slash - 1 > IdLengthMax)
        {
            return -1;
        }

        var id = Encoding.Latin1.GetString(row.Key[(slash + 1)..]);
        return id == HexOf(row.Header.Lease) || TicketId().IsMatch(id) ? slash : -1;
    }

    protected override LockReport Describe(IEngineView view, TenantVisibility visibility, byte[] folder)
    {
        var (entries, count, oldestOtherKey) = EntriesAt(view, folder, view.Revision, ContendersMax, _ => true);
        var isPartial = IsPartial;
        var shown = entries.Select(entry => Read(view, visibility, folder, entry)).ToList();
        var claims = shown.Select(one => one.Claim).OfType<ClientClaim>().ToList();
        var kind = claims.FirstOrDefault()?.Kvorum ?? (entries is [{ IsTicket: true }, ..] ? KindIn(folder) : null)
            ?? (shown.Exists(one => one.Value is not null) ? "election" : "lock");
        var contenders = shown.Select((one, position) =>
        {
            var entry = entries[position];
            var asked = TimeOf(entries[position].Token);
            var limit = Math.Max(1, (one.Claim ?? claims.FirstOrDefault())?.Holders ?? 1);
            var waits = entries.Take(position).Count(entry.WaitsFor) >= limit;

            // etcd's clients wait for every older key under the name, and Kvorum's only for contenders. A contender
            // without a claim may be either.
            var mayWait = one.Claim is null && !entry.IsTicket && oldestOtherKey < entry.Token;
            var state = isPartial ? "unknown" : waits ? "waits" : mayWait ? "unknown" : "holds";
            var since = state is "holds" ? HeldSince(view, folder, entry, limit) : asked;
            return new Contender(entry.Id, HexOf(entry.Lease), state, asked, since, one.Claim, one.Value);
        });
        return new(EncodedBytes.Of(folder.AsSpan(..^1)), kind, count, isPartial, [.. contenders]);
    }

    private static string HexOf(long lease) => lease.ToString("x", CultureInfo.InvariantCulture);

    /// <summary>
    /// Extracts the kind of lock from a key prefix that ends in KIND/NAME/. Kvorum.DistributedLock creates prefixes of
    /// that form.
    /// </summary>
    private static string? KindIn(byte[] folder) =>
        Encoding.Latin1.GetString(folder).Split('/') is [.., var kind, _, _] && Kinds.Contains(kind) ? kind : null;

    private static ClientClaim? ClaimIn(in Row row)
    {
        try
        {
            if (row.ValueLength > ClaimBytesMax || !row.Value.StartsWith("""{"kvorum":"""u8))
            {
                return null;
            }

            var claim = ServerJson.Read<ClientClaim>(row.Value);
            return Kinds.Contains(claim.Kvorum) ? claim : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Matches the last segment of a key that Kvorum.DistributedLock creates.</summary>
    [GeneratedRegex(@"\A[0-9a-f]{16}-[0-9]+[rx]\z")]
    private static partial Regex TicketId();

    /// <returns>
    /// The lock's oldest holders and waiters that match, oldest first; the total number that match; and the lowest
    /// create revision of the keys under the name that are not contenders.
    /// </returns>
    private (List<LockEntry> Oldest, int Count, long OldestOtherKey) EntriesAt(
        IEngineView view, byte[] folder, long revision, int keptMax, Func<LockEntry, bool> matches)
    {
        var newestFirst = new PriorityQueue<LockEntry, (long, int)>();
        var count = 0;
        var oldestOtherKey = long.MaxValue;
        Visit(view, folder, revision, (in row) =>
        {
            if (NameLengthOf(row) != folder.Length - 1)
            {
                oldestOtherKey = Math.Min(oldestOtherKey, row.Header.CreateRevision);
                return true;
            }

            var id = Encoding.Latin1.GetString(row.Key[folder.Length..]);
            var entry = new LockEntry(id, row.Header.Lease, row.Header.CreateRevision);
            if (matches(entry))
            {
                count++;
                newestFirst.Enqueue(entry, (-entry.Token, -count));
                if (count > keptMax)
                {
                    newestFirst.Dequeue();
                }
            }

            return true;
        });
        var kept = newestFirst.UnorderedItems.OrderByDescending(one => one.Priority);
        return ([.. kept.Select(one => one.Element)], count, oldestOtherKey);
    }

    /// <summary>
    /// Reads the value and the claim of a lock's holder or waiter. The claim is the JSON in which Kvorum's client
    /// library describes the client. An election candidate stores its claim in a separate key outside the election's
    /// prefix, which the caller may not be permitted to read.
    /// </summary>
    private (ClientClaim? Claim, EncodedBytes? Value) Read(
        IEngineView view, TenantVisibility visibility, byte[] folder, LockEntry entry)
    {
        view.TryGet(entry.KeyIn(folder), view.Revision, out var own);
        byte[] besideKey = [.. folder.AsSpan(..^1), .. ".candidate."u8, .. Encoding.Latin1.GetBytes(entry.Id)];
        Row beside = default;
        var isCandidate = visibility.HasKey(besideKey) && view.TryGet(besideKey, view.Revision, out beside)
            && beside.Header.Lease == entry.Lease;
        var claimed = isCandidate ? beside : own;
        var claim = ClaimIn(claimed);
        Charge(ContenderBytes + Math.Min(claimed.ValueLength, ClaimBytesMax));
        var hasValue = isCandidate || (claim is null && own.ValueLength > 0);
        return (claim, hasValue ? EncodedBytes.Of(own.Value, ValueBytesMax) : null);
    }

    /// <summary>
    /// Finds out when a holder acquired the lock. If the holder had to wait, this is the time at which enough keys of
    /// earlier holders and waiters had been deleted for it to proceed.
    /// </summary>
    private RevisionTime HeldSince(IEngineView view, byte[] folder, LockEntry holder, int limit)
    {
        if (_historyTime >= HistoryTimeMax)
        {
            return TimeOf(view.Revision, isExact: false);
        }

        var began = Time.GetTimestamp();
        var start = Math.Max(holder.Token, view.CompactedRevision);
        var (before, count, _) = EntriesAt(view, folder, start, PredecessorsMax, holder.WaitsFor);
        long[] deletions =
        [
            .. before.TakeWhile(_ => !IsPartial && count == before.Count)
                .Select(entry => DeletionOf(view, entry.KeyIn(folder), start) ?? long.MaxValue).Order(),
        ];
        _historyTime += Time.GetElapsedTime(began);
        return IsPartial || deletions.Length < count ? TimeOf(view.Revision, isExact: false)
            : deletions.Length < limit ? TimeOf(start, isExact: start == holder.Token)
            : TimeOf(Math.Min(deletions[^limit], view.Revision));
    }

    private sealed record LockEntry(string Id, long Lease, long Token)
    {
        public bool IsTicket => Id.Contains('-', StringComparison.Ordinal);

        public bool WaitsFor(LockEntry other) => other.Token < Token && !(Id[^1] == 'r' && other.Id[^1] == 'r');

        public byte[] KeyIn(byte[] folder) => [.. folder, .. Encoding.Latin1.GetBytes(Id)];
    }
}
