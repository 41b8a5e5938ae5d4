namespace Kvorum.Kv;

/// <summary>
/// The key-value state that comparisons and range reads are evaluated against. It is either the writer's latest state,
/// while a log entry is being applied, or a read-only engine view. Both are accessed through this class, so that a
/// transaction runs the same code and gives the same result on either.
/// </summary>
internal abstract class KvState
{
    private ResponseBudget _budget = ResponseBudget.Fixed;

    public abstract long Revision { get; }

    public abstract long CompactedRevision { get; }

    public ref ResponseBudget Budget => ref _budget;

    public abstract bool TryGet(ReadOnlySpan<byte> key, out Row row);

    public abstract void Scan<TVisitor>(in KeyRange range, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct;

    /// <summary>The number of keys in a range, if it is known without a scan or a view.</summary>
    public virtual long? FindCount(in KeyRange range) => null;

    /// <summary>Opens a view for reads at an old revision. It stays open until <see cref="CloseHistory"/>.</summary>
    public abstract IEngineView OpenHistory();

    public abstract void CloseHistory();
}

/// <summary>
/// A <c>KvState</c> that reads from an engine view. The caller remains responsible for disposing the view.
/// </summary>
internal sealed class ViewState(IEngineView view) : KvState
{
    public override long Revision => view.Revision;

    public override long CompactedRevision => view.CompactedRevision;

    public override bool TryGet(ReadOnlySpan<byte> key, out Row row) => view.TryGet(key, view.Revision, out row);

    public override void Scan<TVisitor>(in KeyRange range, ref TVisitor visitor) =>
        view.Scan(range, view.Revision, ref visitor);

    public override IEngineView OpenHistory() => view;

    public override void CloseHistory()
    {
    }
}
