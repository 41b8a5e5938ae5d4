namespace Kvorum.Kv;

/// <summary>
/// A state that compares and ranges look at: the newest one, in the log, or a moment of the engine. One code for both,
/// so that a transaction is answered the same wherever it runs.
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

    /// <summary>For reads at an old revision; open until <see cref="CloseHistory"/>.</summary>
    public abstract IEngineView OpenHistory();

    public abstract void CloseHistory();
}

/// <summary>A moment of the engine; the view is its caller's.</summary>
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
