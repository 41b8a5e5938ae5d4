using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Rest;

/// <summary>
/// Scans incrementally for locks or queues, which it recognizes by the pattern of their keys under <c>NAME/</c>. Each
/// lock or queue is read from one consistent view, and is listed only if the caller may read all its keys.
/// </summary>
/// <param name="from">The first key to examine; empty for all.</param>
internal abstract class NameScan<T>(byte[] prefix, byte[] from, int itemsMax, LogMarks marks, TimeProvider time)
{
    /// <summary>A listing ends once its names and values exceed this many bytes.</summary>
    public const int BytesMax = 256 << 10;

    /// <summary>Values are truncated to this length in the listing.</summary>
    protected const int ValueBytesMax = 256;

    /// <summary>
    /// The maximum number of rows that one <c>Step</c> call searches. Between calls, the scan keeps no view of the
    /// store open and occupies no thread.
    /// </summary>
    public const int StepRowsMax = 4_096;

    private static readonly TimeSpan TimeMax = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The longer time limit that applies while few rows have been read, so that a small store is listed in full even
    /// on a busy machine.
    /// </summary>
    private static readonly TimeSpan FewRowsTimeMax = TimeSpan.FromSeconds(3);

    private readonly long _began = time.GetTimestamp();
    private readonly RangeQuery _range = RangeQuery.Prefix(prefix);
    private readonly HashSet<string> _seen = [];
    private long _bytes;
    private long _rowsBeforeName;

    protected delegate bool RowTest(in Row row);

    public List<T> Items { get; } = [];

    /// <summary>The key at which the next step begins; null at the end.</summary>
    public byte[]? Next { get; private set; } = from;

    /// <summary>Whether the scan has found another lock or queue that does not fit in the listing.</summary>
    public bool IsFull { get; private set; }

    /// <summary>Whether the listing ends here: it is complete, full or out of time.</summary>
    public bool IsOver =>
        Next is null || IsFull || time.GetElapsedTime(_began) >= (Rows < StepRowsMax ? FewRowsTimeMax : TimeMax);

    /// <summary>Rows read so far.</summary>
    public long Rows { get; private set; }

    /// <summary>The maximum number of rows that are read to describe one lock or queue.</summary>
    public int NameRowsMax { get; init; } = 250_000;

    /// <summary>
    /// Whether more than <c>NameRowsMax</c> rows have been read for the current lock or queue, so that its description
    /// is incomplete.
    /// </summary>
    protected bool IsPartial => Rows - _rowsBeforeName > NameRowsMax;

    protected TimeProvider Time => time;

    /// <summary>
    /// Finds the next lock or queue and adds its description to the listing. Stops early if none is found within
    /// <paramref name="rowsMax"/> rows.
    /// </summary>
    public void Step(IEngineView view, TenantVisibility visibility, int rowsMax)
    {
        var start = Next ?? [];
        var rowsEnd = Rows + rowsMax;
        byte[]? folder = null;
        Next = null;
        var visitor = new Visitor((in row) =>
        {
            var length = NameLengthOf(row);
            var isNewName = length >= 0 && !IsDescribed(row.Key[..(length + 1)]);
            var found = isNewName ? row.Key[..(length + 1)].ToArray() : null;
            folder = found is not null && visibility.HasPrefix(found) ? found : null;
            Rows++;
            Next = Rows > rowsEnd || folder is not null ? row.Key.ToArray() : null;
            return Next is null;
        });
        foreach (var (first, end) in TenantVisibility.Clip(visibility.Readable, _range, start)
            .TakeWhile(_ => Next is null))
        {
            view.Scan(TenantVisibility.RangeOf(first.Span, end.Span), view.Revision, ref visitor);
        }

        IsFull = folder is not null && (Items.Count == itemsMax || _bytes > BytesMax);
        if (folder is not null && !IsFull)
        {
            _seen.Add(Convert.ToBase64String(folder));
            _rowsBeforeName = Rows;
            _bytes += folder.Length;
            Items.Add(Describe(view, visibility, folder));
            Next = Past(view, folder, Next ?? folder);
        }
        else if (folder is null && Next is not null)
        {
            Next = Skip(Next);
        }
    }

    /// <returns>The length of NAME in the key; -1 if the key does not match the pattern.</returns>
    protected abstract int NameLengthOf(in Row row);

    /// <param name="folder">The key prefix <c>NAME/</c>.</param>
    protected abstract T Describe(IEngineView view, TenantVisibility visibility, byte[] folder);

    /// <summary>
    /// Returns the key at which the scan continues. An override may return a later key, to skip keys that cannot belong
    /// to another lock or queue.
    /// </summary>
    protected virtual byte[] Skip(byte[] key) => key;

    protected bool IsDescribed(ReadOnlySpan<byte> folder) => _seen.Contains(Convert.ToBase64String(folder));

    /// <summary>
    /// Restarts the row count for the current lock or queue, so that another <see cref="NameRowsMax"/> rows may be
    /// read.
    /// </summary>
    protected void RenewRows() => _rowsBeforeName = Rows;

    /// <summary>
    /// Visits the keys under a prefix, stopping early if the row limit is exceeded (<see cref="IsPartial"/>).
    /// </summary>
    protected void Visit(IEngineView view, byte[] folder, long revision, RowTest visit)
    {
        var visitor = new Visitor((in row) =>
        {
            Rows++;
            return !IsPartial && visit(row);
        });
        view.Scan(KeyRange.Between(folder, RangeQuery.Prefix(folder).RangeEnd.Span), revision, ref visitor);
    }

    /// <summary>
    /// Returns the revision at which a key was first deleted after the given revision; null if it was not.
    /// </summary>
    protected long? DeletionOf(IEngineView view, byte[] key, long revision)
    {
        long? found = null;
        var visitor = new Visitor((in row) =>
        {
            Rows++;
            found = row.Header.IsTombstone ? row.Header.Mod.Main : null;
            return found is null && !IsPartial;
        });
        Rows++;
        view.ScanHistory(KeyRange.Between(key, [.. key, 0]), revision + 1, ref visitor);
        return found;
    }

    /// <summary>Returns a revision with the time at which this node applied it.</summary>
    /// <param name="isExact">
    /// False if the event being reported, such as a lock acquisition, may have happened at an earlier revision.
    /// </param>
    protected RevisionTime TimeOf(long revision, bool isExact = true) =>
        marks.Of(revision) is { } mark
            ? new(revision, DateTimeOffset.FromUnixTimeMilliseconds(mark.UntilMilliseconds), isExact && mark.IsPrecise)
            : new(revision, time.GetUtcNow(), isExact); // The revision is being applied right now.

    protected void Charge(int bytes) => _bytes += bytes;

    /// <summary>
    /// Returns the key at which the scan continues after a lock or queue has been described. This is normally the end
    /// of its key prefix, or the key of another lock or queue that is nested under that prefix.
    /// </summary>
    private byte[] Past(IEngineView view, byte[] folder, byte[] key)
    {
        var next = RangeQuery.Prefix(folder).RangeEnd.ToArray();
        var rest = KeyRange.Between([.. key, 0], next);
        RenewRows();
        var visitor = new Visitor((in row) =>
        {
            Rows++;
            var stops = IsPartial || NameLengthOf(row) >= folder.Length;
            next = stops ? Skip(row.Key.ToArray()) : next;
            return !stops;
        });
        view.Scan(rest, view.Revision, ref visitor);
        return next;
    }

    private readonly struct Visitor(RowTest visit) : IRowVisitor
    {
        public bool Visit(in Row row) => visit(row);
    }
}
