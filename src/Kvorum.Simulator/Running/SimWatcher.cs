using System.Text;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Simulator;

/// <summary>
/// A simulated client that watches one key or a prefix. Its connection breaks repeatedly, and it then resumes the watch
/// on a random node. It compares the events it receives with the committed changes, to check the watch invariants W1 to
/// W9.
/// </summary>
internal sealed class SimWatcher
{
    private const long ConnectionMin = 200_000;
    private const long ConnectionMean = 3_000_000;
    private const long ConnectionMax = 6_000_000;
    private const long RetryPause = 100_000;
    private const long SlowMean = 1_000_000;

    private readonly SimWorld _world;
    private readonly SimNetwork _network;
    private readonly SimNode[] _nodes;
    private readonly ChangeLedger _ledger;
    private readonly CoverageCounters _coverage;
    private readonly Action<string, string> _violate;
    private readonly RandomSequence _rng;
    private readonly int _number;
    private readonly string _key;
    private readonly bool _isPrefix;
    private readonly bool _isSlow;
    private readonly bool _skipsPuts;
    private readonly bool _skipsDeletes;
    private IReadOnlyList<int> _endpoints = [];
    private Watcher? _watcher;
    private SimProcess? _process;
    private long _connection;
    private long _lastDeliveryAt;
    private long _next;
    private int _nextChange;
    private bool _isCalm;

    public SimWatcher(
        SimWorld world, SimNetwork network, SimNode[] nodes, ChangeLedger ledger, CoverageCounters coverage,
        Action<string, string> violate, int number)
    {
        _world = world;
        _network = network;
        _nodes = nodes;
        _ledger = ledger;
        _coverage = coverage;
        _violate = violate;
        _number = number;
        _rng = new RandomSequence(world.Rng, RandomStreamId.Watch, (ulong)number);
        _isPrefix = _rng.Below(3) != 0;
        _key = _isPrefix ? "k" : $"k{_rng.Below(2)}.0";
        _isSlow = _rng.Below(3) == 0;
        var filter = _rng.Below(8);
        _skipsPuts = filter == 1;
        _skipsDeletes = filter == 2;
    }

    /// <summary>Whether the watcher has received all matching changes so far.</summary>
    public bool HasAll
    {
        get
        {
            SkipUnwanted();
            return _next > 0 && _nextChange == _ledger.Written.Count;
        }
    }

    /// <summary>Sets the nodes for future connections. The first call starts the watcher.</summary>
    public void Use(IReadOnlyList<int> places)
    {
        var isFirst = _endpoints.Count == 0;
        _endpoints = places;
        if (isFirst)
        {
            _world.At(_world.Now + _rng.Below(2_000_000), Connect);
        }
    }

    /// <summary>
    /// Lets the watcher catch up: from now on it reads without long pauses, and its new connections do not break.
    /// </summary>
    public void CalmDown() => _isCalm = true;

    public override string ToString() => $"Watcher {_number} of {_key}{(_isPrefix ? "*" : "")}"
        + $"{(_skipsPuts ? " without puts" : "")}{(_skipsDeletes ? " without deletes" : "")}";

    private void Connect()
    {
        var connection = ++_connection;
        var place = _rng.Pick(_endpoints);
        if (_network.ClientDelay(place) is { } delay)
        {
            _world.At(_world.Now + delay, new Arrival(this, _nodes[place - 1], connection));
            var lasts = Math.Min(ConnectionMax, ConnectionMin + _rng.Exponential(ConnectionMean));
            if (!_isCalm)
            {
                _world.At(_world.Now + delay + lasts, () => End(connection));
            }
        }
        else
        {
            _world.At(_world.Now + RetryPause, Connect);
        }
    }

    /// <summary>
    /// Breaks the connection, losing responses in flight, and schedules a reconnect that resumes the watch.
    /// </summary>
    private void End(long connection)
    {
        if (connection != _connection)
        {
            return;
        }

        if (_process is { IsAlive: true })
        {
            _watcher?.Dispose();
        }

        _watcher = null;
        _process = null;
        _connection++; // Ignore any further responses on this connection.
        _world.At(_world.Now + RetryPause, Connect);
    }

    /// <summary>Creates the watch on the node that has received the request.</summary>
    private void Begin(SimProcess process, long connection)
    {
        if (connection != _connection)
        {
            return;
        }

        ReadOnlyMemory<byte> key = Encoding.UTF8.GetBytes(_key);
        ReadOnlyMemory<byte> end = _isPrefix ? "l"u8.ToArray() : default;
        var options = new WatchOptions(key, end, _next) { SkipsPuts = _skipsPuts, SkipsDeletes = _skipsDeletes };
        _coverage.ReachIf(_next > 0, "watch.resumed");
        _coverage.ReachIf(_next > process.Kvorum.Revision + 1, "watch.of.the.future");
        _process = process;
        _lastDeliveryAt = 0;
        _watcher = process.Kvorum.Watch(options, _ => ServeSoon(process, connection));
        process.AfterWork();
    }

    private void ServeSoon(SimProcess process, long connection)
    {
        var pause = 1 + _rng.Below(100) + (_isSlow && !_isCalm ? _rng.Exponential(SlowMean) : 0);
        _world.At(_world.Now + pause, new Service(process, this, connection));
    }

    /// <summary>Sends the pending events from the node to the watcher.</summary>
    private void Serve(SimProcess process, long connection)
    {
        if (connection != _connection || _watcher is not { } watcher)
        {
            return;
        }

        var events = new List<KeyEvent>();
        var progress = watcher.Take(events);
        var before = new string?[events.Count];
        for (var i = 0; i < before.Length; i++)
        {
            var row = process.Kvorum.ReadBefore(events[i].Row.Key, events[i].Revision);
            before[i] = row is null ? null : Encoding.UTF8.GetString(row.Value);
        }

        if (_network.ClientDelay(process.NodeSlot) is not { } delay)
        {
            End(connection);
            return;
        }

        // Deliver after the previous response, because a stream keeps its order.
        _lastDeliveryAt = Math.Max(_lastDeliveryAt + 1, _world.Now + delay);
        var made = watcher.MadeAtRevision;
        _world.At(_lastDeliveryAt, () => OnResponse(connection, made, events, before, progress));
    }

    private void OnResponse(long connection, long made, List<KeyEvent> events, string?[] before, WatchProgress progress)
    {
        if (connection != _connection || progress == default)
        {
            return; // The node is stopping, or the connection has ended.
        }

        if (_next == 0)
        {
            SkipTo(made + 1);
        }

        _coverage.ReachIf(events.Count > 0, "watch.told");
        _coverage.ReachIf(!progress.IsCurrent, "watch.read.from.history");
        if (progress.CompactedRevision > 0)
        {
            ResumeAfter(progress.CompactedRevision, connection);
            return;
        }

        for (var i = 0; i < events.Count; i++)
        {
            if (FindViolation(events[i], before[i]) is { } problem)
            {
                _violate(problem.Rule, $"{this}, on its connection {connection}: {problem.Text}");
                return;
            }
        }

        Follow(events.Count > 0 ? events[^1].Revision : 0, progress.Revision);
    }

    /// <summary>Checks a "compacted" response, and resumes at the compacted revision on a new connection.</summary>
    private void ResumeAfter(long compacted, long connection)
    {
        _coverage.ReachIf(true, "watch.compacted");
        if (compacted <= _next || !_ledger.IsCompacted(compacted))
        {
            _violate(
                "W6", $"{this} received compacted revision {compacted}; it is at {_next}, and the compacted revision "
                    + $"is {_ledger.Compacted}.");
            return;
        }

        SkipTo(compacted);
        End(connection);
    }

    private void SkipTo(long revision)
    {
        _next = revision;
        while (_nextChange < _ledger.Written.Count && _ledger.Written[_nextChange].Revision < _next)
        {
            _nextChange++;
        }
    }

    /// <summary>Checks that an event is the next expected change. Returns the violation, or null.</summary>
    private (string Rule, string Text)? FindViolation(KeyEvent received, string? before)
    {
        SkipUnwanted();
        var key = Encoding.UTF8.GetString(received.Row.Key);
        var value = received.IsDelete ? null : Encoding.UTF8.GetString(received.Row.Value);
        var said = $"received {key} = {value ?? "nothing"} at revision {received.Revision}";
        if (!Concerns(key) || (received.IsDelete ? _skipsDeletes : _skipsPuts))
        {
            return ("W1", $"{said}, which it did not ask for.");
        }

        if (received.Revision < _next)
        {
            return ("W3", $"{said}, after receiving everything below {_next}.");
        }

        if (_nextChange == _ledger.Written.Count)
        {
            return ("W7", $"{said}, which nobody wrote.");
        }

        var expected = _ledger.Written[_nextChange];
        if (received.Revision != expected.Revision || key != expected.Key || value != expected.Value)
        {
            var rule = received.Revision > expected.Revision ? "W7" : "W2";
            return (rule, $"{said}; the next change is {expected}.");
        }

        var isCreated = !received.IsDelete && received.Row.CreateRevision == received.Row.ModRevision;
        if (isCreated != expected.IsCreated)
        {
            return ("W8", $"{said}, created: {isCreated}; expected {expected}.");
        }

        // The previous value may be missing once the event's revision has been compacted.
        if (before != expected.Before && (before is not null || received.Revision > _ledger.Compacted))
        {
            return ("W9", $"{said}, previous value {before ?? "nothing"}; expected {expected}.");
        }

        _nextChange++;
        return null;
    }

    /// <summary>
    /// Checks that a response contains either all or none of a revision's events (invariant W4), and that it does not
    /// report progress beyond an undelivered event (invariant W5).
    /// </summary>
    private void Follow(long last, long progress)
    {
        SkipUnwanted();
        var missing = _nextChange < _ledger.Written.Count ? _ledger.Written[_nextChange] : default;
        if (last > 0 && missing.Revision == last)
        {
            _violate("W4", $"{this} received only part of revision {last}; {missing} is missing.");
        }
        else if (progress > _ledger.Revision || (missing.Revision > 0 && missing.Revision <= progress))
        {
            _violate(
                "W5", $"{this} received progress up to {progress}; the store is at {_ledger.Revision}, and {missing} "
                    + "is missing.");
        }

        _next = Math.Max(_next, Math.Max(last, progress) + 1);
    }

    private void SkipUnwanted()
    {
        while (_nextChange < _ledger.Written.Count && !IsWanted(_ledger.Written[_nextChange]))
        {
            _nextChange++;
        }
    }

    private bool IsWanted(in WrittenValue written) =>
        Concerns(written.Key) && !(written.Value is null ? _skipsDeletes : _skipsPuts);

    private bool Concerns(string key) => _isPrefix ? key.StartsWith(_key, StringComparison.Ordinal) : key == _key;

    /// <summary>Delivers a watch request to a node, or refuses the connection if the node is down.</summary>
    private sealed class Arrival(SimWatcher watcher, SimNode node, long connection) : SimEvent
    {
        public override void Run()
        {
            if (node.PausedUntil > watcher._world.Now)
            {
                node.Park(this);
            }
            else if (node.Process is { IsOpen: true, IsAlive: true } process)
            {
                watcher.Begin(process, connection);
            }
            else
            {
                watcher.End(connection);
            }
        }
    }

    private sealed class Service(SimProcess process, SimWatcher watcher, long connection) : ProcessEvent(process)
    {
        protected override void Execute() => watcher.Serve(Process, connection);
    }
}
