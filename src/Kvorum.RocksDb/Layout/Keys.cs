using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>The logical tables of the database. Each is a key prefix.</summary>
internal enum Table : byte
{
    /// <summary>Maps each existing key to its latest version.</summary>
    Newest = 1,

    /// <summary>Maps a key and a revision to an earlier version of that key, or to a tombstone.</summary>
    History = 2,

    /// <summary>
    /// Lists the rows of the <c>History</c> table for compaction to delete. It maps the revision at which a row becomes
    /// obsolete to that row's key.
    /// </summary>
    Superseded = 3,

    /// <summary>Maps a revision to the <see cref="ChangeBlock"/> that ends there.</summary>
    Changes = 4,

    /// <summary>
    /// The number of the first table for metadata records. Each <see cref="RecordTable"/> has its own table, numbered
    /// from here.
    /// </summary>
    Records = 16,

    /// <summary>
    /// Maps a key and revision to a large value. This table sorts last, so that a scan of another table never reads its
    /// large entries.
    /// </summary>
    Values = 64,
}

/// <summary>The kind of history row that an entry of the <c>Superseded</c> table tells compaction to delete.</summary>
internal enum Obsolete : byte
{
    Row = 0,

    /// <summary>
    /// A tombstone. It is a separate kind because the kind is part of the key in the <c>Superseded</c> table. That key
    /// could otherwise equal the key for a row that is overwritten in the next revision.
    /// </summary>
    Tombstone = 1,

    /// <summary>
    /// Several history rows of a list value: a complete version and the appended deltas that follow it. The entry in
    /// the <c>Superseded</c> table holds the keys of the first and last of these rows.
    /// </summary>
    Chain = 2,

    /// <summary>
    /// A flag which says that the <c>Superseded</c> entry ends with the total size of the rows to delete. It is used
    /// from cluster version 5 on.
    /// </summary>
    Sized = 4,
}

/// <summary>
/// Encodes RocksDB keys (docs/internals/formats.md, "Engine on RocksDB"). A key has three parts: a generation number,
/// which increases with every snapshot load; a byte for the table; and the sort key within that table.
/// </summary>
/// <remarks>All tables share one column family, so that every flush stores a consistent state. See DESIGN.md.</remarks>
internal static class Keys
{
    /// <summary>
    /// The length of the prefix of a RocksDB key: four bytes for the generation, a number that increases with every
    /// snapshot load, and one byte for the table.
    /// </summary>
    public const int PrefixBytes = 5;

    /// <summary>Bytes of a revision in a key.</summary>
    public const int RevisionBytes = 12;

    private const int SupersededBytes = PrefixBytes + RevisionBytes + 1;

    /// <summary>
    /// The RocksDB key under which the <see cref="EngineState"/> is stored. Its first four bytes (the generation) are
    /// 0, which no key of user data has.
    /// </summary>
    public static ReadOnlySpan<byte> State => [0, 0, 0, 0, (byte)'s'];

    /// <summary>The key of the <see cref="EngineIdentity"/>.</summary>
    public static ReadOnlySpan<byte> Identity => [0, 0, 0, 0, (byte)'i'];

    /// <summary>The key of the <see cref="DataSizes"/>, which are stored from cluster version 5 on.</summary>
    public static ReadOnlySpan<byte> Sizes => [0, 0, 0, 0, (byte)'b'];

    /// <summary>
    /// Returns the lowest RocksDB key with this generation prefix (the number that increases with every snapshot load).
    /// It is also the exclusive end of the previous generation's keys.
    /// </summary>
    public static byte[] Generation(uint generation)
    {
        var key = new byte[4];
        BinaryPrimitives.WriteUInt32BigEndian(key, generation);
        return key;
    }

    public static byte[] Plain(uint generation, Table table, ReadOnlySpan<byte> key)
    {
        var stored = new byte[PrefixBytes + key.Length];
        WritePrefix(stored, generation, table);
        key.CopyTo(stored.AsSpan(PrefixBytes));
        return stored;
    }

    public static byte[] History(uint generation, ReadOnlySpan<byte> key, Revision revision)
    {
        var stored = HistoryStart(generation, key, RevisionBytes);
        WriteRevision(stored.AsSpan(stored.Length - RevisionBytes), revision);
        return stored;
    }

    public static byte[] Value(uint generation, ReadOnlySpan<byte> key, Revision revision)
    {
        var stored = History(generation, key, revision);
        WritePrefix(stored, generation, Table.Values);
        return stored;
    }

    /// <summary>
    /// Converts a row's key in the <c>History</c> table to the key under which its large value is stored in the
    /// <c>Values</c> table.
    /// </summary>
    public static byte[] ValueOf(ReadOnlySpan<byte> history) =>
        [.. history[..(PrefixBytes - 1)], (byte)Table.Values, .. history[PrefixBytes..]];

    /// <summary>
    /// Encodes the prefix of a key's history rows, optionally with spare bytes at the end. A zero byte is escaped as
    /// 0x00 0xFF and the key ends with two zeros, so that no suffix can change the order of keys.
    /// </summary>
    public static byte[] HistoryStart(uint generation, ReadOnlySpan<byte> key, int extraBytes = 0)
    {
        var stored = new byte[PrefixBytes + key.Length + key.Count((byte)0) + 2 + extraBytes];
        WritePrefix(stored, generation, Table.History);
        var offset = PrefixBytes;
        foreach (var octet in key)
        {
            stored[offset++] = octet;
            if (octet == 0)
            {
                stored[offset++] = 0xFF;
            }
        }

        return stored;
    }

    /// <summary>Returns the unescaped length of the user's key within a history key.</summary>
    public static int HistoryKeyLength(ReadOnlySpan<byte> stored)
    {
        var escaped = stored[PrefixBytes..^(RevisionBytes + 2)];
        return escaped.Length - escaped.Count((byte)0);
    }

    /// <summary>Decodes the row's key from a history key.</summary>
    /// <param name="buffer">Receives the key. It must be at least as long as <see cref="HistoryKeyLength"/>.</param>
    /// <returns>The key's length.</returns>
    public static int ReadHistory(ReadOnlySpan<byte> stored, Span<byte> buffer)
    {
        var escaped = stored[PrefixBytes..^(RevisionBytes + 2)];
        var length = 0;
        while (escaped.IndexOf((byte)0) is >= 0 and var zero)
        {
            escaped[..(zero + 1)].CopyTo(buffer[length..]);
            length += zero + 1;
            escaped = escaped[(zero + 2)..];
        }

        escaped.CopyTo(buffer[length..]);
        return length + escaped.Length;
    }

    public static byte[] KeyOfHistory(ReadOnlySpan<byte> stored)
    {
        var key = new byte[HistoryKeyLength(stored)];
        ReadHistory(stored, key);
        return key;
    }

    public static Revision RevisionOfHistory(ReadOnlySpan<byte> stored) => ReadRevision(stored[^RevisionBytes..]);

    /// <summary>
    /// Returns the RocksDB keys that bound a range of user keys within one table. The end is exclusive, and never
    /// before the start.
    /// </summary>
    public static (byte[] Start, byte[] End) Bounds(uint generation, Table table, in KeyRange range)
    {
        var start = Bound(generation, table, range.Start);
        return (start, range.IsUnbounded ? Plain(generation, table + 1, [])
            : range.EndsBefore(range.Start) ? start
            : Bound(generation, table, range.End));
    }

    public static byte[] Change(uint generation, Revision last)
    {
        var stored = new byte[PrefixBytes + RevisionBytes];
        WritePrefix(stored, generation, Table.Changes);
        WriteRevision(stored.AsSpan(PrefixBytes), last);
        return stored;
    }

    public static byte[] Superseded(uint generation, Revision since, Obsolete kind)
    {
        var stored = new byte[SupersededBytes];
        WritePrefix(stored, generation, Table.Superseded);
        WriteRevision(stored.AsSpan(PrefixBytes), since);
        stored[^1] = (byte)kind;
        return stored;
    }

    /// <summary>Decodes the revision from a key of the <c>Superseded</c> or <c>Changes</c> table.</summary>
    public static Revision RevisionOf(ReadOnlySpan<byte> stored) => ReadRevision(stored[PrefixBytes..]);

    public static Table TableOf(ReadOnlySpan<byte> stored) => (Table)stored[PrefixBytes - 1];

    private static byte[] Bound(uint generation, Table table, ReadOnlySpan<byte> key)
    {
        var stored = table is Table.History or Table.Values
            ? HistoryStart(generation, key)
            : Plain(generation, table, key);
        WritePrefix(stored, generation, table);
        return stored;
    }

    private static void WritePrefix(Span<byte> stored, uint generation, Table table)
    {
        BinaryPrimitives.WriteUInt32BigEndian(stored, generation);
        stored[4] = (byte)table;
    }

    private static void WriteRevision(Span<byte> stored, Revision revision)
    {
        BinaryPrimitives.WriteInt64BigEndian(stored, revision.Main);
        BinaryPrimitives.WriteInt32BigEndian(stored[8..], revision.Sub);
    }

    private static Revision ReadRevision(ReadOnlySpan<byte> stored) =>
        new(BinaryPrimitives.ReadInt64BigEndian(stored), BinaryPrimitives.ReadInt32BigEndian(stored[8..]));
}
