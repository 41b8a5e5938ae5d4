using Kvorum.Kv;

namespace Kvorum.Server.Mirror;

/// <summary>A page of the store's rows, in key order, as of one revision.</summary>
/// <param name="Next">The first key of the next page; null if this is the last page.</param>
internal sealed record StorePage(IReadOnlyList<KeyValue> Rows, byte[]? Next)
{
    /// <param name="from">The key at which the page starts, inclusive.</param>
    /// <param name="onlyLeased">Whether to skip rows without a lease.</param>
    public static StorePage Read(IEngineView view, long revision, byte[] from, bool onlyLeased)
    {
        var visitor = new Visitor(onlyLeased);
        view.Scan(KeyRange.From(from), revision, ref visitor);
        return new StorePage(visitor.Rows, visitor.Next);
    }

    public static KeyValue CopyOf(in Row row) => new(
        row.Key.ToArray(), row.Value.ToArray(), row.Header.CreateRevision, row.Header.Mod.Main, row.Header.Version,
        row.Header.Lease);

    private struct Visitor(bool onlyLeased) : IRowVisitor
    {
        private long _bytes;
        private int _lookedAt;

        public List<KeyValue> Rows { get; } = [];

        public byte[]? Next { get; private set; }

        public bool Visit(in Row row)
        {
            if (Rows.Count == MirrorLimits.PageRowsMax || _bytes >= MirrorLimits.PageBytesMax
                || _lookedAt == MirrorLimits.PageLookedAtMax)
            {
                Next = row.Key.ToArray();
                return false;
            }

            _lookedAt++;
            var header = row.Header;
            if (!header.IsTombstone && (header.Lease != 0 || !onlyLeased) && MirrorKeys.IsMirrored(row.Key))
            {
                Rows.Add(CopyOf(row));
                _bytes += row.Key.Length + row.Value.Length;
            }

            return true;
        }
    }
}
