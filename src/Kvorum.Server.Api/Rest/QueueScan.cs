using System.Buffers;
using System.Text;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Requests;
using ItemKeys = Kvorum.Client.ItemKeys;
using ItemState = Kvorum.Client.ItemState;
using LetterErrors = Kvorum.Client.LetterErrors;
using QueueId = Kvorum.Client.QueueId;

namespace Kvorum.Server.Api.Rest;

/// <summary>Finds the queues of Kvorum's client library by their keys, NAME/items/ID and NAME/dead/ID.</summary>
internal sealed class QueueScan(byte[] prefix, byte[] from, int itemsMax, LogMarks marks, TimeProvider time)
    : NameScan<QueueReport>(prefix, from, itemsMax, marks, time)
{
    private const int IdLength = QueueId.Length;
    private const int LettersMax = 10;

    private static readonly SearchValues<byte> Hex = SearchValues.Create("0123456789abcdef"u8);

    protected override int NameLengthOf(in Row row) => NameLengthOf(row.Key);

    protected override byte[] Skip(byte[] key) =>
        NameLengthOf(key) is >= 0 and var length && IsDescribed(key.AsSpan(..(length + 1)))
            ? [.. key.AsSpan(..^IdLength), (byte)'g'] // Skip the remaining item keys: 'g' sorts after every hex id.
            : key;

    protected override QueueReport Describe(IEngineView view, TenantVisibility visibility, byte[] folder)
    {
        long depth = 0, taken = 0, delayed = 0, dead = 0, created = long.MaxValue;
        var letters = new List<DeadItem>();
        var now = Time.GetUtcNow();
        byte[] oldestKey = [];
        var isPartial = false;
        Count("taken/"u8, (in row) =>
        {
            if (IsDelay(view, folder, row))
            {
                delayed++;
            }
            else
            {
                taken++;
            }

            return true;
        });
        Count("dead/"u8, (in row) =>
        {
            dead++;
            if (dead <= LettersMax)
            {
                letters.Add(LetterOf(row, folder.Length + "dead/"u8.Length));
            }

            return true;
        });
        Count("items/"u8, (in row) =>
        {
            var id = QueueId.Of(row.Key);
            depth++;
            taken += id.State is ItemState.Held && row.Header.Version == 1 ? 1 : 0;
            delayed += id is { State: ItemState.Retry, IsTimed: true } && row.Header.Version == 1 && id.Time > now
                ? 1
                : 0;
            if (row.Header.CreateRevision < created)
            {
                created = row.Header.CreateRevision;
                oldestKey = row.Key.ToArray();
            }

            return true;
        });
        Charge(ValueBytesMax);
        return new(
            EncodedBytes.Of(folder.AsSpan(..^1)), depth, taken, delayed, dead, isPartial,
            depth > 0 ? OldestOf(view, folder, oldestKey) : null,
            [.. letters.Select(letter => letter with { Error = ErrorOf(view, folder, letter.Id) })]);

        // Each subfolder gets its own row limit, so that a large one does not use it up and make the others look empty.
        void Count(ReadOnlySpan<byte> part, RowTest visit)
        {
            RenewRows();
            byte[] subfolder = [.. folder, .. part];
            Visit(view, subfolder, view.Revision, (in row) => !ItemKeys.IsIn(subfolder, row.Key) || visit(row));
            isPartial |= IsPartial;
        }
    }

    /// <summary>
    /// Whether a marker key under taken/ means that the item is waiting for a retry delay, rather than that a consumer
    /// is processing it. A marker for a delay is created in the same revision in which the failed item is moved to its
    /// new key. Clients of release 0.4 instead indicate a delay by overwriting the existing marker.
    /// </summary>
    private static bool IsDelay(IEngineView view, byte[] folder, in Row marker)
    {
        if (marker.Header.Version > 1 || QueueId.Of(marker.Key).State is not ItemState.Retry)
        {
            return marker.Header.Version > 1;
        }

        var created = marker.Header.CreateRevision;
        return view.TryGet([.. folder, .. "items/"u8, .. marker.Key[^IdLength..]], view.Revision, out var item)
            && item.Header.CreateRevision == created;
    }

    private OldestItem? OldestOf(IEngineView view, byte[] folder, byte[] key)
    {
        byte[] markerKey = [.. folder, .. "taken/"u8, .. key.AsSpan(folder.Length + "items/"u8.Length)];
        var takenAt = view.TryGet(markerKey, view.Revision, out var marker) && marker.Header.Version == 1
            ? marker.Header.CreateRevision
            : 0;
        if (!view.TryGet(key, view.Revision, out var item))
        {
            return null;
        }

        // The item key's version counts the attempts to process the item. If a consumer is still working on the item,
        // the count includes that unfinished attempt, so subtract one.
        var id = QueueId.Of(key);
        var header = item.Header;
        var isCounted = header.Version > 1 ? takenAt == header.Mod.Main : id.State is ItemState.Held;
        return new(
            TimeOf(header.CreateRevision), id.Attempts + header.Version - (isCounted ? 1 : 0),
            EncodedBytes.Of(item.Value, ValueBytesMax));
    }

    private DeadItem LetterOf(in Row row, int folderLength)
    {
        Charge(2 * ValueBytesMax);
        return new(
            EncodedBytes.Of(row.Key[folderLength..], ValueBytesMax), TimeOf(row.Header.CreateRevision),
            QueueId.DeadAttemptsOf(row.Key), EncodedBytes.Of(row.Value, ValueBytesMax));
    }

    private string? ErrorOf(IEngineView view, byte[] folder, EncodedBytes id)
    {
        if (!view.TryGet([.. folder, .. "errors/"u8, .. id.ToBytes()], view.Revision, out var error))
        {
            return null;
        }

        var text = error.Value[..Math.Min(error.Value.Length, LetterErrors.BytesMax)];
        Charge(text.Length);
        return Encoding.UTF8.GetString(text);
    }

    private static int NameLengthOf(ReadOnlySpan<byte> key)
    {
        var folder = key[..Math.Max(0, key.Length - IdLength)];
        var length = folder.EndsWith("/items/"u8) ? folder.Length - "/items/"u8.Length
            : folder.EndsWith("/dead/"u8) ? folder.Length - "/dead/"u8.Length
            : -1;
        return length >= 0 && !key[folder.Length..].ContainsAnyExcept(Hex) ? length : -1;
    }
}
