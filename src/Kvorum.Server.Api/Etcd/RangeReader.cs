using Kvorum.Kv;
using Kvorum.Server.Api.Grpc;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Reads a key range in several parts, all at the same revision. For the first few seconds it keeps one view (snapshot)
/// of the engine open, so that a compaction cannot make a fast client's read fail. After that it opens a new view for
/// each part, so that a slow client cannot prevent old history from being freed.
/// </summary>
internal sealed class RangeReader : IDisposable
{
    public static readonly TimeSpan HoldMax = TimeSpan.FromSeconds(5);

    private readonly Func<IEngineView> _openView;
    private readonly TimeProvider _time;
    private readonly long _atRevision;
    private readonly Lock _lock = new();
    private IEngineView? _held;
    private ITimer? _timer;

    /// <param name="view">Disposed with the reader.</param>
    public RangeReader(RangeQuery query, IEngineView view, Func<IEngineView> openView, TimeProvider time)
    {
        _openView = openView;
        _held = view;
        _time = time;
        Revision = view.Revision;
        _atRevision = query.AtRevision > 0 ? query.AtRevision : Revision;
        Start = new RangeCursor(query, _atRevision);
    }

    /// <summary>The store's revision when the read began.</summary>
    public long Revision { get; }

    public RangeCursor Start { get; }

    /// <inheritdoc cref="RangeCursor.Read"/>
    public void Read<TVisitor>(ref RangeCursor cursor, ref TVisitor visitor)
        where TVisitor : IRowVisitor
    {
        lock (_lock)
        {
            using var own = _held is null ? _openView() : null;
            cursor.Read(Checked(_held ?? own!), ref visitor);
        }
    }

    public long Count(in RangeCursor cursor)
    {
        lock (_lock)
        {
            using var own = _held is null ? _openView() : null;
            return cursor.Count(Checked(_held ?? own!));
        }
    }

    /// <summary>
    /// Starts the timer that releases the initial view of the engine after <c>HoldMax</c>. Call it before waiting for
    /// the client to read. A small response never has to wait, and so avoids the cost of a timer.
    /// </summary>
    public void LimitHold() =>
        _timer ??= _time.CreateTimer(_ => Release(), null, HoldMax, Timeout.InfiniteTimeSpan);

    public void Dispose()
    {
        _timer?.Dispose();
        Release();
    }

    private void Release()
    {
        lock (_lock)
        {
            _held?.Dispose();
            _held = null;
        }
    }

    private IEngineView Checked(IEngineView view)
    {
        EtcdErrors.Check(_atRevision > view.Revision ? CommandStatus.FutureRevision
            : _atRevision < view.CompactedRevision ? CommandStatus.Compacted
            : CommandStatus.Ok);
        return view;
    }
}
