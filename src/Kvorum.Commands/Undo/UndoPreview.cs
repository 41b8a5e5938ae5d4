using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Keys;
using Kvorum.Server.Backup.Replay;

namespace Kvorum.Commands.Undo;

/// <summary>Compares the past keys with the current ones and summarizes the changes that an undo would make.</summary>
internal sealed class UndoPreview(PastKeys past, long previewed)
{
    private const int ShownMax = 20;

    /// <summary>
    /// The number of recreated keys above which the preview suggests --unordered. Keeping the order can need one
    /// transaction per key, which takes seconds for this many keys.
    /// </summary>
    private const int SlowMin = 1_000;

    private readonly List<(string Action, Bytes Key, string Now, string Then)> _shown = [];
    private readonly Dictionary<string, long> _counts =
        new() { ["recreate"] = 0, ["revert"] = 0, ["delete"] = 0, ["move"] = 0 };

    private long _leased;

    /// <summary>Whether keys that have or had a lease are changed too.</summary>
    public bool IncludesLeased { get; init; }

    /// <summary>
    /// Whether the creation order is restored. If not, keys are recreated in batches in key order, and no item is
    /// moved.
    /// </summary>
    public bool KeepsOrder { get; init; } = true;

    public long Count => _counts.Values.Sum();

    /// <summary>Warns that writes from before the requested time may be reverted; null if none is.</summary>
    public string? Doubt { get; init; }

    public string Goal => past.Time is { } time ? PointInTime.Text(past.Revision, time) : $"revision {past.Revision}";

    /// <summary>
    /// Reads the cluster's current revision. It reads a key inside the range, so that the user needs no permission for
    /// other keys.
    /// </summary>
    public static async Task<long> RevisionAsync(KvorumClient cluster, KeyRange range, CancellationToken cancel) =>
        (await cluster.ListAsync(KeyRange.Of(range.From), new() { IsKeysOnly = true }, cancel).ConfigureAwait(false))
        .Revision;

    /// <param name="present">
    /// The current keys. They are enumerated a second time if the undo has to reorder items of a list or queue.
    /// </param>
    public async Task CompareAsync(IAsyncEnumerable<KeyValue> present, Action<UndoChange> add)
    {
        var order = new ItemOrder();
        var pairs = MovedItems.JoinAsync(UndoChange.PairsAsync(past.Items, present));
        await foreach (var (then, now) in pairs.ConfigureAwait(false))
        {
            order.Add(KeepsOrder ? then : null, now);
            Compare(then, now, add);
        }

        if (!order.FindDisplaced())
        {
            return;
        }

        await foreach (var pair in pairs.ConfigureAwait(false))
        {
            if (pair is ({ } then, { } now) && order.IsDisplaced(then, now))
            {
                // An item of an etcd queue needs only another put, because that queue is ordered by modification
                // revision. But if the undo also reverts the item's value, the revision check of that extra put would
                // fail, so it gets the conditions of a move.
                var isMove = !ItemOrder.IsOfEtcd(then.Key) || then.Value != now.Value;
                var change = new UndoChange(then.Key, then.Value, 0, isMove ? now.CreateRevision : now.ModRevision);
                Add(change with { Rank = ItemOrder.ListPositionOf(then).Revision, IsMove = isMove }, then, add);
            }
        }
    }

    public void Print(TextWriter output, string prefix)
    {
        var source = past.Timeline is { } timeline ? $"the archive's timeline {timeline}" : "the cluster's history";
        output.WriteLine(
            $"{(prefix.Length == 0 ? "All keys" : $"Prefix {ByteText.Shown(prefix)}")}: from revision {previewed} back "
            + $"to {Goal}, read from {source}.");
        foreach (var (action, key, now, then) in _shown)
        {
            output.WriteLine($"  {action,-8}  {ByteText.Short(key)}: {now} -> {then}");
        }

        if (Count > _shown.Count)
        {
            output.WriteLine($"  and {Count - _shown.Count} more");
        }

        output.WriteLine(Count == 0
            ? "Nothing to change."
            : $"{_counts["recreate"]} to recreate, {_counts["revert"]} to revert, {_counts["delete"]} to delete.");
        if (_counts["move"] > 0)
        {
            output.WriteLine(
                $"{_counts["move"]} to move: items of lists or queues that are written again, so that they follow "
                + "older ones. --unordered leaves them.");
        }

        if (_counts["recreate"] + _counts["move"] > 0)
        {
            output.WriteLine(KeepsOrder
                ? "Keys that come back keep their order of creation, but get new revisions: they follow all keys that "
                    + "stay, and subscribers receive them again."
                : "Keys that come back lose their order of creation, which lists and queues rely on.");
        }

        if (KeepsOrder && _counts["recreate"] > SlowMin)
        {
            output.WriteLine("Keeping the order can take a transaction for each key; --unordered is much faster.");
        }

        if (_leased > 0)
        {
            output.WriteLine($"Left alone because of a lease: {_leased}. --include-leased changes those keys too.");
        }

        if (Doubt is not null)
        {
            output.WriteLine(Doubt);
        }
    }

    public JsonObject ToJson() => new JsonObject
    {
        ["to_revision"] = past.Revision,
        ["previewed_revision"] = previewed,
        ["source"] = past.Timeline is null ? "history" : "archive",
        ["recreate"] = _counts["recreate"],
        ["revert"] = _counts["revert"],
        ["delete"] = _counts["delete"],
        ["move"] = _counts["move"],
        ["leased"] = _leased,
        ["changes"] = _shown.Select(one => new JsonObject { ["action"] = one.Action }.With("key", one.Key)).ToJson(),
    }.WithOptional("to_time", past.Time is { } time ? PointInTime.Text(time) : null);

    private static string Short(Bytes? value) => value is { } bytes ? ByteText.Short(bytes) : "(missing)";

    private void Compare(KeyValue? then, KeyValue? now, Action<UndoChange> add)
    {
        var key = (then?.Key ?? now?.Key).GetValueOrDefault();
        var change = new UndoChange(key, then?.Value, then?.LeaseId ?? 0, now?.ModRevision ?? 0);
        if (change.IsMetBy(now))
        {
            return;
        }

        if (!IncludesLeased && (then is { LeaseId: not 0 } || now is { LeaseId: not 0 }))
        {
            _leased++;
            return;
        }

        var rank = then is null ? UndoChange.Deleting
            : now is null ? (KeepsOrder ? ItemOrder.ListPositionOf(then).Revision : 0)
            : then.Value.Length < now.Value.Length ? UndoChange.Shrinking : 0;
        Add(change with { Rank = rank }, now, add);
    }

    private void Add(UndoChange change, KeyValue? now, Action<UndoChange> add)
    {
        _counts[change.Action]++;
        add(change);
        if (_shown.Count < ShownMax)
        {
            _shown.Add((change.Action, change.Key.ToArray(), Short(now?.Value), Short(change.Value)));
        }
    }
}
