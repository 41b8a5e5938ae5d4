using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// Tracks the dashboard pages that are open on this node. They share one <see cref="ClusterMonitor"/>, which runs while
/// any page is open. One per server; thread-safe.
/// </summary>
internal sealed class OpenPages(ServerContext context, Func<NodeReport> ownReport)
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, Backlog> _backlogs = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, byte[]> _latest = new(StringComparer.Ordinal);
    private ClusterMonitor? _watch;

    /// <summary>Copy-on-write, because a page may be removed during a broadcast.</summary>
    private Page[] _pages = [];

    public int Count
    {
        get
        {
            lock (_lock)
            {
                return _pages.Length;
            }
        }
    }

    /// <summary>Streams events to a page until it disconnects, reads too slowly, or the server stops.</summary>
    /// <exception cref="ProblemException">Too many pages are open.</exception>
    public async Task ServeAsync(HttpContext http)
    {
        var page = new Page(http.Abort);
        Join(page);
        try
        {
            await EventStream.SendAsync(http, context, page.Take).ConfigureAwait(false);
        }
        finally
        {
            if (Leave(page) is { } ended)
            {
                await ended.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>Sends a node's events to all pages, and keeps them for pages opened later.</summary>
    /// <param name="watch">The monitor that collected the events. They are ignored if it has been stopped.</param>
    /// <param name="events">Complete server-sent events.</param>
    public void Add(ClusterMonitor watch, string node, byte[] events)
    {
        lock (_lock)
        {
            if (watch != _watch)
            {
                return;
            }

            if (!_backlogs.TryGetValue(node, out var backlog))
            {
                _backlogs.Add(node, backlog = new Backlog());
            }

            backlog.Add(events, context.Time.GetTimestamp(), context.Time);
            Send(events);
        }
    }

    /// <summary>
    /// Sends an event to all pages. Pages opened later receive only the latest event of each subject.
    /// </summary>
    /// <param name="subject">Identifies the earlier event that this one replaces.</param>
    public void Replace(ClusterMonitor watch, string subject, byte[] @event)
    {
        lock (_lock)
        {
            if (watch != _watch)
            {
                return;
            }

            _latest[subject] = @event;
            Send(@event);
        }
    }

    /// <summary>Discards a node's stored events, so that pages opened later do not receive them.</summary>
    public void Forget(ClusterMonitor watch, string node, string subject)
    {
        lock (_lock)
        {
            if (watch == _watch)
            {
                _backlogs.Remove(node);
                _latest.Remove(subject);
            }
        }
    }

    private void Join(Page page)
    {
        lock (_lock)
        {
            if (_pages.Length == DashboardLimits.PagesMax)
            {
                throw new ProblemException(
                    Problem.Overloaded,
                    $"Dashboard: expected at most {DashboardLimits.PagesMax} open pages, found another one. Close "
                    + "some, or open it on another node.");
            }

            page.Begin(_backlogs.Values.SelectMany(backlog => backlog.Events));
            page.Begin(_latest.Values);
            _pages = [.. _pages, page];
            _watch ??= ClusterMonitor.Start(context, this, new FindingsMonitor(context, ownReport));
        }
    }

    /// <returns>The cluster monitor to dispose if this was the last page; otherwise null.</returns>
    private ClusterMonitor? Leave(Page page)
    {
        lock (_lock)
        {
            _pages = Array.FindAll(_pages, other => other != page);
            if (_pages.Length > 0)
            {
                return null;
            }

            var ended = _watch;
            _watch = null;
            _backlogs.Clear();
            _latest.Clear();
            return ended;
        }
    }

    private void Send(byte[] events)
    {
        foreach (var page in _pages)
        {
            page.Add(events);
        }
    }

    /// <summary>
    /// One node's recent events. Events expire by their age relative to that node's newest event, not to the current
    /// time, so the last events of a dead node are kept.
    /// </summary>
    private sealed class Backlog
    {
        private readonly Queue<(byte[] Events, long At)> _parts = [];
        private long _bytes;

        public IEnumerable<byte[]> Events => _parts.Select(part => part.Events);

        public void Add(byte[] events, long now, TimeProvider time)
        {
            _parts.Enqueue((events, now));
            _bytes += events.Length;
            while (_parts.Count > 1 && (_bytes > DashboardLimits.BacklogBytesMax
                || time.GetElapsedTime(_parts.Peek().At, now) > DashboardLimits.BacklogSpan))
            {
                _bytes -= _parts.Dequeue().Events.Length;
            }
        }
    }
}
