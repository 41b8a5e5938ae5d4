using Kvorum.Server.Doctor;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Dashboard;

/// <summary>
/// The pages that are open on this node. With the first one it begins to watch the cluster, once for all of them; with
/// the last one that ends. One per server; thread-safe.
/// </summary>
internal sealed class OpenPages(ServerContext context, Func<NodeReport> ownReport)
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, Backlog> _backlogs = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, byte[]> _latest = new(StringComparer.Ordinal);
    private ClusterWatch? _watch;

    /// <summary>Replaced, never changed: a page may leave while all are told something.</summary>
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

    /// <summary>Sends a page everything that happens until it leaves, reads too slowly, or the server stops.</summary>
    /// <exception cref="Rest.ProblemException">There are too many.</exception>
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

    /// <summary>Tells all pages what happened on a node, and keeps it for the next one.</summary>
    /// <param name="watch">Who says so; one that has ended has no say.</param>
    /// <param name="events">Whole ones.</param>
    public void Add(ClusterWatch watch, string node, byte[] events)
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

    /// <summary>Tells all pages something of which the newest counts, and tells it the next one, too.</summary>
    /// <param name="subject">What it is about.</param>
    public void Replace(ClusterWatch watch, string subject, byte[] @event)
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

    /// <summary>The next page hears nothing of a node any more.</summary>
    public void Forget(ClusterWatch watch, string node, string subject)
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
                throw new Rest.ProblemException(
                    Rest.Problem.Overloaded,
                    $"Dashboard: expected at most {DashboardLimits.PagesMax} open pages, found another one. Close "
                    + "some, or open it on another node.");
            }

            page.Begin(_backlogs.Values.SelectMany(backlog => backlog.Events));
            page.Begin(_latest.Values);
            _pages = [.. _pages, page];
            _watch ??= ClusterWatch.Start(context, this, new FindingsWatch(context, ownReport));
        }
    }

    /// <returns>What nobody looks at any more.</returns>
    private ClusterWatch? Leave(Page page)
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
    /// One node's newest events. Their age is counted from its newest: of a node that is gone its last ones stay.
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
