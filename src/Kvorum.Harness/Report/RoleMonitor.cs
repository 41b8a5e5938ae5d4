using System.Diagnostics;
using Kvorum.Server.Documents;

namespace Kvorum.Harness.Report;

/// <summary>A period in which a node kept the same role and term.</summary>
/// <param name="Role">"leader", "follower", "candidate", "stopped" or "unreachable".</param>
/// <param name="From">The start, measured from the beginning of the experiment.</param>
/// <param name="To">The last time the node was seen in this role and term.</param>
internal sealed record RoleSpan(string Role, ulong Term, TimeSpan From, TimeSpan To);

/// <summary>Polls every node's role and term, and records them for the timeline.</summary>
internal sealed class RoleMonitor : IAsyncDisposable
{
    public const string Unreachable = "unreachable";

    /// <summary>The polling interval, which limits the precision of reported times.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);

    private readonly TestCluster _cluster;
    private readonly Stopwatch _clock;
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _lock = new();
    private readonly Dictionary<string, (TimeSpan AskedAt, NodeReport Report)> _latest = new(StringComparer.Ordinal);
    private readonly Dictionary<string, List<RoleSpan>> _spans = new(StringComparer.Ordinal);
    private readonly SortedDictionary<ulong, SortedSet<string>> _leaders = [];
    private readonly Task _watching;

    public RoleMonitor(TestCluster cluster, Stopwatch clock)
    {
        _cluster = cluster;
        _clock = clock;
        foreach (var name in cluster.Names)
        {
            _spans[name] = [];
        }

        _watching = Task.WhenAll(cluster.Names.Select(WatchAsync));
    }

    /// <summary>Each term with all nodes that were ever seen leading in it.</summary>
    public IReadOnlyList<(ulong Term, string[] Leaders)> Leaders
    {
        get
        {
            lock (_lock)
            {
                return [.. _leaders.Select(term => (term.Key, term.Value.ToArray()))];
            }
        }
    }

    public IReadOnlyList<RoleSpan> SpansOf(string node)
    {
        lock (_lock)
        {
            return [.. _spans[node]];
        }
    }

    /// <summary>
    /// Waits until the statuses of all nodes, each requested after this call began, satisfy a condition.
    /// </summary>
    /// <returns>The statuses; null on timeout.</returns>
    public async Task<IReadOnlyDictionary<string, NodeReport>?> UntilAsync(
        Func<IReadOnlyDictionary<string, NodeReport>, bool> holds, TimeSpan limit, CancellationToken cancel)
    {
        var since = _clock.Elapsed;
        while (_clock.Elapsed - since < limit)
        {
            if (NewerThan(since) is { } reports && holds(reports))
            {
                return reports;
            }

            await Task.Delay(Interval / 2, cancel).ConfigureAwait(false);
        }

        return null;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _watching.ConfigureAwait(false);
        _stop.Dispose();
    }

    /// <summary>
    /// Returns the nodes' statuses in name order, or null unless all were requested at or after the given time.
    /// </summary>
    private Dictionary<string, NodeReport>? NewerThan(TimeSpan since)
    {
        lock (_lock)
        {
            return _latest.Count == _cluster.Names.Count && _latest.Values.All(one => one.AskedAt >= since)
                ? _cluster.Names.ToDictionary(name => name, name => _latest[name].Report, StringComparer.Ordinal)
                : null;
        }
    }

    private async Task WatchAsync(string node)
    {
        try
        {
            while (true)
            {
                var askedAt = _clock.Elapsed;
                RecordStatus(node, askedAt, await _cluster.SeeAsync(node, _stop.Token).ConfigureAwait(false));
                await Task.Delay(Interval, _stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The experiment is over.
        }
    }

    private void RecordStatus(string node, TimeSpan askedAt, NodeReport report)
    {
        var role = report.Problem is null ? report.State.ToLowerInvariant() : Unreachable;
        lock (_lock)
        {
            _latest[node] = (askedAt, report);
            var spans = _spans[node];
            var now = _clock.Elapsed;
            var term = role == Unreachable ? spans.LastOrDefault()?.Term ?? 0 : report.Term;
            if (spans.Count > 0 && spans[^1].Role == role && spans[^1].Term == term)
            {
                spans[^1] = spans[^1] with { To = now };
            }
            else
            {
                spans.Add(new RoleSpan(role, term, spans.Count == 0 ? askedAt : spans[^1].To, now));
            }

            if (role == "leader")
            {
                _leaders.TryAdd(report.Term, new SortedSet<string>(StringComparer.Ordinal));
                _leaders[report.Term].Add(node);
            }
        }
    }
}
