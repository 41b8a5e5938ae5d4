using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>Returns the value that a reference stands for. The span must remain valid after later calls.</summary>
internal delegate ReadOnlySpan<byte> ValueResolver(ReadOnlySpan<byte> reference);

/// <summary>
/// Wraps a view whose rows hold references to values instead of the values themselves, and resolves each reference when
/// the row is read.
/// </summary>
/// <param name="references">
/// The wrapped view. It is declared as a concrete type, because with <c>IEngineView</c> the AOT compiler would
/// instantiate nested visitor types endlessly.
/// </param>
internal sealed class ResolvingView(MemoryView references, ValueResolver resolve) : IEngineView
{
    public LogIndex Applied => references.Applied;

    public long Revision => references.Revision;

    public long CompactedRevision => references.CompactedRevision;

    public bool TryGet(ReadOnlySpan<byte> key, long atRevision, out Row row)
    {
        var exists = references.TryGet(key, atRevision, out row);
        row = exists ? new Row(row.Key, resolve(row.Value), row.Header) : row;
        return exists;
    }

    public void Scan<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var resolving = new Visitor<TVisitor>(visitor, resolve);
        references.Scan(range, atRevision, ref resolving);
        visitor = resolving.Inner;
    }

    public void ScanAll<TVisitor>(ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var resolving = new Visitor<TVisitor>(visitor, resolve);
        references.ScanAll(ref resolving);
        visitor = resolving.Inner;
    }

    public void ScanHistory<TVisitor>(in KeyRange range, long fromRevision, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var resolving = new Visitor<TVisitor>(visitor, resolve);
        references.ScanHistory(range, fromRevision, ref resolving);
        visitor = resolving.Inner;
    }

    public void Dispose() => references.Dispose();

    private ref struct Visitor<TVisitor>(TVisitor inner, ValueResolver resolve) : IRowVisitor
        where TVisitor : IRowVisitor, allows ref struct
    {
        public TVisitor Inner = inner;

        public bool Visit(in Row row) =>
            Inner.Visit(row.Header.IsTombstone ? row : new Row(row.Key, resolve(row.Value), row.Header));
    }
}
