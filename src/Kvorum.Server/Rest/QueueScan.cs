using System.Buffers;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server.Rest;

/// <summary>Finds the client's queues: keys NAME/items/ID and NAME/dead/ID.</summary>
internal sealed class QueueScan(byte[] prefix, byte[] from, int itemsMax, LogMarks marks, TimeProvider time)
    : NameScan<QueueReport>(prefix, from, itemsMax, marks, time)
{
    private const int IdLength = 36;

    private static readonly SearchValues<byte> Hex = SearchValues.Create("0123456789abcdef"u8);

    protected override int NameLengthOf(in Row row) => NameLengthOf(row.Key);

    protected override byte[] Skip(byte[] key) =>
        NameLengthOf(key) is >= 0 and var length && IsDescribed(key.AsSpan(..(length + 1)))
            ? [.. key.AsSpan(..^IdLength), (byte)'g'] // After every hexadecimal id.
            : key;

    protected override QueueReport Describe(IEngineView view, TenantSight sight, byte[] folder)
    {
        long depth = 0, taken = 0, delayed = 0, dead = 0, created = long.MaxValue;
        byte[] oldestKey = [];
        var isPartial = false;

        // A failed attempt writes the reservation again, on a lease that ends with the delay.
        Count("taken/"u8, (in row) =>
        {
            _ = row.Header.Version > 1 ? delayed++ : taken++;
            return true;
        });
        Count("dead/"u8, (in _) => ++dead > 0);
        Count("items/"u8, (in row) =>
        {
            depth++;
            if (row.Header.CreateRevision < created)
            {
                (created, oldestKey) = (row.Header.CreateRevision, row.Key.ToArray());
            }

            return true;
        });
        var oldest = depth > 0 && view.TryGet(oldestKey, view.Revision, out var item)
            ? new OldestItem(TimeOf(created), item.Header.Version, EncodedBytes.Of(item.Value, ValueBytesMax))
            : null;
        Charge(ValueBytesMax);
        return new(EncodedBytes.Of(folder.AsSpan(..^1)), depth, taken, delayed, dead, isPartial, oldest);

        // Each part has its own limit, so that a large one does not make another look empty.
        void Count(ReadOnlySpan<byte> part, RowTest visit)
        {
            RenewRows();
            Visit(view, [.. folder, .. part], view.Revision, visit);
            isPartial |= IsPartial;
        }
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
