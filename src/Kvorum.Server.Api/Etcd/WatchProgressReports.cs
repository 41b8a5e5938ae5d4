using System.Threading.Channels;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Tells the client of one watch stream which revision its watchers have reached, periodically and on request. Used
/// only by the stream's write loop, unless stated otherwise.
/// </summary>
internal sealed class WatchProgressReports(
    EtcdNode node, WatchWriter responses, WatcherSet watchers, ChannelWriter<WatchWork> work) : IDisposable
{
    private const int TicksPerInterval = 10;

    /// <summary>
    /// The lowest revision that a stream-wide progress response may report. Clients apply that response to every
    /// watcher, so it must not be below a revision that any watcher has already received.
    /// </summary>
    private long _reportedRevision;

    private bool _isAsked;
    private ITimer? _ticker;
    private ITimer? _retry;
    private TimeSpan _retryDelay;

    /// <summary>Starts the timer for periodic notifications, unless it is running.</summary>
    public void StartTicking()
    {
        if (_ticker is null)
        {
            var period = node.Context.Options.WatchProgressInterval / TicksPerInterval;
            _ticker = node.Context.Time.CreateTimer(_ => work.TryWrite(ProgressDue.Signal), null, period, period);
        }
    }

    /// <summary>Schedules progress notifications after a compaction. Callable from any thread.</summary>
    public void OnCompacted()
    {
        if (Volatile.Read(ref _ticker) is not null)
        {
            work.TryWrite(ProgressDue.Signal);
        }
    }

    /// <summary>Records that a watcher's events are being sent, up to the given revision.</summary>
    public void OnEvents(StreamWatcher watcher, long lastRevision)
    {
        _reportedRevision = Math.Max(_reportedRevision, watcher.Revision);
        watcher.ReportedAt = node.Context.Time.GetTimestamp();
        watcher.ReportedRevision = lastRevision;
    }

    /// <summary>Records a progress request, to which <see cref="RespondIfAsked"/> responds.</summary>
    public void OnRequest()
    {
        // As in etcd, the progress response must report at least this node's current revision, so that it covers every
        // write that the node has acknowledged.
        _reportedRevision = _isAsked ? _reportedRevision : Math.Max(_reportedRevision, node.Revision);
        _isAsked = true;
        _retryDelay = WatchStreamLimits.ProgressDelayMin;
    }

    /// <summary>
    /// Responds to a progress request with the revision that all watchers have reached, unless one has unsent events.
    /// </summary>
    public void RespondIfAsked()
    {
        if (!_isAsked || !watchers.AreAllCurrent)
        {
            return;
        }

        var revision = watchers.Count == 0 ? node.Revision : long.MaxValue;
        foreach (var watcher in watchers.Open)
        {
            var current = watcher.Watcher.CurrentRevision;
            if (watcher.StartsAfter(current) || current < _reportedRevision)
            {
                Retry();
                return;
            }

            revision = Math.Min(revision, current);
        }

        _isAsked = false;
        responses.Add(new V3.WatchResponse { Header = node.Header(revision), WatchId = -1 });
    }

    /// <summary>
    /// Sends periodic progress notifications to the idle watchers that asked for them. Other watchers are not notified,
    /// because their client applications may expect an event in every response.
    /// </summary>
    /// <param name="revisionMin">
    /// If the last revision reported to a watcher is below this value, the watcher is notified without waiting for the
    /// progress interval to elapse.
    /// </param>
    public void Notify(long revisionMin)
    {
        var time = node.Context.Time;
        foreach (var watcher in watchers.Open)
        {
            if (watcher.WantsProgress && watcher.IsCurrent
                && (watcher.ReportedRevision < revisionMin
                    || time.GetElapsedTime(watcher.ReportedAt) >= node.Context.Options.WatchProgressInterval)
                && !watcher.StartsAfter(watcher.Watcher.CurrentRevision))
            {
                watcher.Revision = Math.Max(watcher.Revision, watcher.Watcher.CurrentRevision);
                watcher.ReportedAt = time.GetTimestamp();
                watcher.ReportedRevision = watcher.Revision;
                _reportedRevision = Math.Max(_reportedRevision, watcher.Revision);
                responses.Add(new V3.WatchResponse { Header = node.Header(watcher.Revision), WatchId = watcher.Id });
            }
        }
    }

    public void Dispose()
    {
        _ticker?.Dispose();
        _retry?.Dispose();
    }

    /// <summary>
    /// Schedules another attempt to report progress, with exponential back-off. Polling is needed because writes to
    /// unwatched keys do not wake the stream.
    /// </summary>
    private void Retry()
    {
        _retry?.Dispose();
        _retry = node.Context.Time.CreateTimer(
            _ => work.TryWrite(ProgressDue.Signal), null, _retryDelay, Timeout.InfiniteTimeSpan);
        _retryDelay *= _retryDelay < WatchStreamLimits.ProgressDelayMax ? 2 : 1;
    }
}
