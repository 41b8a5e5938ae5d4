namespace Kvorum.Kv;

/// <summary>
/// The state that compares and range reads run against: either the newest state while an entry is applied, or an engine
/// view. Both share one code path, so that a transaction gives the same result on either.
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

    /// <summary>Opens a view for reads at an old revision. It stays open until <see cref="CloseHistory"/>.</summary>
    public abstract IEngineView OpenHistory();

    public abstract void CloseHistory();
}

/// <summary>The state of an engine view, which the caller owns.</summary>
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
