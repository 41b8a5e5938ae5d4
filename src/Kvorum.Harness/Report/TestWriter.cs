using System.Diagnostics;
using System.Globalization;

namespace Kvorum.Harness.Report;

/// <summary>One write, and its outcome as seen by the client.</summary>
/// <param name="Node">The node of the first attempt.</param>
/// <param name="Begun">The start time, measured from the beginning of the experiment.</param>
/// <param name="Ended">When the response arrived or the client gave up.</param>
internal sealed record TestWrite(
    string Node, string Key, string Item, TimeSpan Begun, TimeSpan Ended, WriteOutcome Outcome, string Reason);

/// <summary>
/// Runs one continuously writing client per node. Each write appends a unique item to a list, so that lost and
/// duplicated writes can be detected afterwards.
/// </summary>
internal sealed class TestWriter
{
    /// <summary>The maximum number of writes in flight per client.</summary>
    private const int WaitingMax = 200;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    private readonly TestCluster _cluster;
    private readonly Stopwatch _clock;
    private readonly string _prefix;
    private readonly bool _keepsTrying;
    private readonly CancellationToken _cancel;
    private readonly Lock _lock = new();
    private readonly List<TestWrite> _writes = [];
    private readonly Dictionary<string, (CancellationTokenSource Stop, Task Work)> _clients = [];

    private TestWriter(TestCluster cluster, Stopwatch clock, string prefix, bool keepsTrying, CancellationToken cancel)
    {
        _cluster = cluster;
        _clock = clock;
        _prefix = prefix;
        _keepsTrying = keepsTrying;
        _cancel = cancel;
    }

    /// <summary>The finished writes, in order of completion.</summary>
    public IReadOnlyList<TestWrite> Writes
    {
        get
        {
            lock (_lock)
            {
                return [.. _writes];
            }
        }
    }

    public IEnumerable<string> Keys => _cluster.Names.Select(KeyOf);

    /// <param name="keepsTrying">
    /// Whether to retry each write, on the next node and with the same idempotency key, until it is acknowledged or the
    /// client stops.
    /// </param>
    public static TestWriter Start(
        TestCluster cluster, Stopwatch clock, string prefix, bool keepsTrying, CancellationToken cancel)
    {
        var writer = new TestWriter(cluster, clock, prefix, keepsTrying, cancel);
        foreach (var node in cluster.Names)
        {
            var stop = CancellationTokenSource.CreateLinkedTokenSource(cancel);
            writer._clients[node] = (stop, Task.Run(() => writer.RunAsync(node, stop.Token), CancellationToken.None));
        }

        return writer;
    }

    /// <summary>Stops the clients of the given nodes, and waits for their writes in flight.</summary>
    public async Task StopAsync(IEnumerable<string> nodes)
    {
        var clients = nodes.Where(_clients.ContainsKey).Select(node => _clients[node]).ToArray();
        foreach (var (stop, _) in clients)
        {
            await stop.CancelAsync().ConfigureAwait(false);
        }

        await Task.WhenAll(clients.Select(client => client.Work)).ConfigureAwait(false);
    }

    public Task StopAsync() => StopAsync(_cluster.Names);

    /// <summary>Returns the longest interval between two consecutive acknowledgements, across all nodes.</summary>
    public static TimeSpan LongestGap(IEnumerable<TestWrite> writes)
    {
        var times = writes.Where(write => write.Outcome is WriteOutcome.Acknowledged).Select(write => write.Ended)
            .Order().ToArray();
        return times.Length < 2 ? TimeSpan.Zero : times.Skip(1).Zip(times, (later, earlier) => later - earlier).Max();
    }

    private string KeyOf(string node) => $"{_prefix}{node}";

    private async Task RunAsync(string node, CancellationToken stop)
    {
        var underWay = new List<Task>();
        for (var n = 1; !stop.IsCancellationRequested; n++)
        {
            var write = WriteAsync(node, string.Create(CultureInfo.InvariantCulture, $"{node}-{n}"), stop);
            underWay.RemoveAll(task => task.IsCompletedSuccessfully);
            underWay.Add(write);
            if (_keepsTrying || underWay.Count >= WaitingMax)
            {
                await Task.WhenAny(underWay).ConfigureAwait(false);
            }

            await Task.Delay(Interval, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await Task.WhenAll(underWay).ConfigureAwait(false);
    }

    /// <param name="stop">Stops further retries. The attempt in flight still completes.</param>
    private async Task WriteAsync(string node, string item, CancellationToken stop)
    {
        var key = KeyOf(node);
        var begun = _clock.Elapsed;
        var idempotencyKey = _keepsTrying ? $"{key}-{item}" : null;
        var place = _cluster.Names.ToList().IndexOf(node);
        var mayBeApplied = false;
        WriteResponse response;
        while (true)
        {
            var to = _cluster.Names[place++ % _cluster.Names.Count];
            response = await _cluster.AppendAsync(to, key, item, idempotencyKey, _cancel).ConfigureAwait(false);
            if (response.Outcome is WriteOutcome.Acknowledged || !_keepsTrying || stop.IsCancellationRequested)
            {
                break;
            }

            mayBeApplied |= response.Outcome is WriteOutcome.Unknown;
            await Task.Delay(Interval, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var outcome = response.Outcome is WriteOutcome.Refused && mayBeApplied
            ? WriteOutcome.Unknown
            : response.Outcome;
        lock (_lock)
        {
            _writes.Add(new TestWrite(node, key, item, begun, _clock.Elapsed, outcome, response.Reason));
        }
    }
}
