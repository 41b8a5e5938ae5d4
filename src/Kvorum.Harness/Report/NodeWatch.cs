using System.Diagnostics;
using Kvorum.Server.Doctor;

namespace Kvorum.Harness.Report;

/// <summary>What a node was from one moment to another.</summary>
/// <param name="Role">"leader", "follower", "candidate", "stopped" or "unreachable".</param>
/// <param name="From">Since the experiment began.</param>
/// <param name="To">The last time it was seen so.</param>
internal sealed record RoleSpan(string Role, ulong Term, TimeSpan From, TimeSpan To);

/// <summary>Asks every node what it is, again and again, and remembers it for the timeline.</summary>
internal sealed class NodeWatch : IAsyncDisposable
{
    public const string Unreachable = "unreachable";

    /// <summary>How exactly the figures know when something happened.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);

    private readonly TestCluster _cluster;
    private readonly Stopwatch _clock;
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _lock = new();
    private readonly Dictionary<string, (TimeSpan AskedAt, NodeReport Report)> _latest = new(StringComparer.Ordinal);
    private readonly Dictionary<string, List<RoleSpan>> _spans = new(StringComparer.Ordinal);
    private readonly SortedDictionary<ulong, SortedSet<string>> _leaders = [];
    private readonly Task _watching;

    public NodeWatch(TestCluster cluster, Stopwatch clock)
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

    /// <summary>Waits until what all nodes say, each asked after this call, makes something true.</summary>
    /// <returns>What they said then; null when the time was over before.</returns>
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

    /// <summary>In the order of their names.</summary>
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
                Note(node, askedAt, await _cluster.SeeAsync(node, _stop.Token).ConfigureAwait(false));
                await Task.Delay(Interval, _stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The experiment is over.
        }
    }

    private void Note(string node, TimeSpan askedAt, NodeReport report)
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
