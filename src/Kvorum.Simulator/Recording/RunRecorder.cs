using System.Buffers;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Writes a run as a recording (docs/layouts.md): node events, messages, faults, client responses and any violation. It
/// draws no random numbers and schedules no events, so it does not change the run.
/// </summary>
internal sealed class RunRecorder : WorldObserver
{
    /// <summary>The size of each node's event buffer, which is far more than one step produces.</summary>
    private const int RecordingBytes = 1024 * 1024;

    /// <summary>
    /// Messages dropped on blocked links are counted, not recorded individually. This is the interval at which the
    /// counts are recorded, in microseconds.
    /// </summary>
    private const long LostInterval = 100_000;

    private readonly Stream _file;
    private readonly RunClock _clock = new();
    private readonly ArrayBufferWriter<byte> _lines = new();
    private readonly Source _run;
    private readonly Source[] _nodes;
    private readonly MemberAddress[] _names;
    private readonly TimeSpan _tick;
    private readonly SortedList<(long Until, int Number), string> _active = [];
    private readonly SortedList<(int From, int To), int> _lost = [];
    private int _inUse;
    private int _faultCount;
    private long _lostAt;

    public RunRecorder(SimSettings settings, Stream file, string title)
    {
        _file = file;
        _inUse = settings.Voters + settings.Learners;
        _tick = TimeSpan.FromMicroseconds(settings.TickMicroseconds);
        _run = new Source(Make("simulator"));
        _nodes =
        [
            .. Enumerable.Range(1, SimSettings.NodeSlotsMax)
                .Select(slot => new Source(Make(FaultDescriptions.Name(slot)))),
        ];
        _names =
        [
            .. Enumerable.Range(1, SimSettings.NodeSlotsMax)
                .Select(slot => new MemberAddress((ulong)slot, FaultDescriptions.Name(slot), "", [])),
        ];
        using (var json = new Utf8JsonWriter(_lines))
        {
            json.WriteStartObject();
            json.WriteString("kvorum"u8, "recording"u8);
            json.WriteNumber("version"u8, 1);
            json.WriteString("source"u8, "simulator"u8);
            json.WriteString("title"u8, title);
            json.WriteEndObject();
        }

        _lines.Write("\n"u8);
        Save();
    }

    /// <summary>Whether to record each change of a node's state immediately, instead of ten times a second.</summary>
    public bool IsExact { get; init; }

    public override void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered)
    {
        AdvanceTime();
        _inUse = Math.Max(_inUse, node);
        var source = _nodes[node - 1];
        source.Recording.Add("reach", static json => json.WriteBoolean("up"u8, true));
        var options = new NodeOptions
        {
            Name = FaultDescriptions.Name(node),
            Node = (ulong)node,
            ClusterId = 1,
            InitialMembers = _names,
            DataPath = "",
            TickInterval = _tick,
        };
        source.Replica = new ReplicaRecorder(options, source.Recording, recordsAllMessages: true);
        source.Replica.Started(raft);
        source.Raft = raft;
        Drain(source);
    }

    public override void Mended(int node, bool mayVote) => RecordMessage(
        node, "mending", mayVote
            ? "repaired a corrupt log range from its peers"
            : "has a corrupt log range that no peer can repair: it stops voting and fetches the log again");

    public override void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
        AdvanceTime();
        var source = _nodes[node - 1];
        source.Replica?.Stepped(raft, input, effects);
        if (IsExact && input is not Tick)
        {
            source.Replica?.RecordState(raft);
        }

        Drain(source);
    }

    public override void Stopped(int node, bool losesPower)
    {
        AdvanceTime();
        var source = _nodes[node - 1];
        source.Replica = null;
        source.Raft = null;
        source.Recording.Add("reach", json =>
        {
            json.WriteBoolean("up"u8, false);
            json.WriteNumber("seen"u8, Now / 1000);
            json.WriteString("why"u8, losesPower ? "it lost power"u8 : "its process ended"u8);
        });
        Drain(source);
    }

    public override void FaultInjected(Fault fault)
    {
        AdvanceTime();
        if (FaultDescriptions.Request(fault) is { } request)
        {
            RecordMessage(fault.Nodes[0], "operator", request);
            return;
        }

        var hit = fault.Kind is FaultKind.OldLeaderReturns ? fault with { Nodes = Leader() } : fault;
        foreach (var recorded in FaultDescriptions.Of(hit, _inUse))
        {
            Begin(recorded, FaultDescriptions.Lasts(fault) ? Now + fault.Duration : Now);
        }
    }

    public override void LeftBroken(int node, IReadOnlyList<int> majority, bool isMute, bool isDeaf)
    {
        AdvanceTime();
        foreach (var recorded in FaultDescriptions.OfLeftBroken(node, majority, isMute, isDeaf))
        {
            Begin(recorded, long.MaxValue);
        }
    }

    public override void Lost(int node, Fault fault) =>
        RecordMessage(node, "disk", "loses its disk contents", isWarning: true);

    public override void Blocked(int from, int to)
    {
        _lost.TryGetValue((from, to), out var count);
        _lost[(from, to)] = count + 1;
    }

    public override void PhaseBegan(SimPhase phase)
    {
        AdvanceTime();
        if (phase is not SimPhase.Safety)
        {
            Heal(long.MaxValue); // Each later phase starts by healing faults.
        }

        var text = phase switch
        {
            SimPhase.Safety => "Faults are injected: every response must be correct",
            SimPhase.Liveness => "A majority is healthy: it must serve requests",
            SimPhase.Convergence => "All faults are healed: the replicas must converge",
            SimPhase.Restart => "All nodes lost power: acknowledged writes must survive",
            _ => "End of the run: the client history is checked",
        };
        RecordEvent(_run, "phase", json => json.WriteString("text"u8, text));
    }

    public override void OperationEnded(Operation operation)
    {
        AdvanceTime();
        RecordEvent(_run, "operation", json =>
        {
            json.WriteString("client"u8, $"client {operation.Client}");
            json.WriteString("text"u8, OperationText.ShowSteps(operation with
            {
                Steps = [.. operation.Steps.Select(static step => step with { Seen = null })],
            }));
            json.WriteString("answer"u8, OperationText.ShowResponse(operation));
            json.WriteNumber("from"u8, Milliseconds(operation.Invoked));
            json.WriteNumber("to"u8, Milliseconds(Now));
        });
    }

    /// <summary>Ends the recording with the nodes' final states and the violation, if any.</summary>
    public void End(SimResult result)
    {
        _clock.Micros = result.SimulatedTime;
        foreach (var source in _nodes)
        {
            if (source is { Replica: { } replica, Raft: { } raft })
            {
                replica.RecordState(raft);
                Drain(source);
            }
        }

        if (result.Violation is { } violation)
        {
            RecordEvent(_run, "violation", json =>
            {
                json.WriteString("invariant"u8, violation.Rule);
                json.WriteString("text"u8, violation.Explanation);
            });
        }

        _file.Flush();
    }

    /// <summary>The leader of the newest term, if there is one.</summary>
    private int[] Leader()
    {
        var leader = 0;
        var term = Term.Zero;
        for (var i = 0; i < _nodes.Length; i++)
        {
            if (_nodes[i].Raft is { Role: Role.Leader } raft && raft.Term > term)
            {
                leader = i + 1;
                term = raft.Term;
            }
        }

        return leader == 0 ? [] : [leader];
    }

    private static decimal Milliseconds(long micros) => micros / 1000m;

    private Recording Make(string name) => new(name, _clock, DateTimeOffset.UnixEpoch, RecordingBytes);

    /// <summary>Advances the recording to the current time, and records expired faults and lost messages.</summary>
    private void AdvanceTime()
    {
        Heal(Now);
        _clock.Micros = Now;
        if (_lost.Count == 0 || Now - _lostAt < LostInterval)
        {
            return;
        }

        _lostAt = Now;
        foreach (var ((from, to), count) in _lost)
        {
            RecordEvent(_nodes[from - 1], "lost", json =>
            {
                json.WriteString("from"u8, FaultDescriptions.Name(from));
                json.WriteString("to"u8, FaultDescriptions.Name(to));
                json.WriteNumber("count"u8, count);
            });
        }

        _lost.Clear();
    }

    private void Begin(in RecordedFault fault, long until)
    {
        var recorded = fault;
        RecordEvent(_run, "fault", json =>
        {
            recorded.Write(json);
            if (until < long.MaxValue)
            {
                json.WriteNumber("until"u8, Milliseconds(until));
            }
            else
            {
                json.WriteNull("until"u8);
            }
        });
        _active.Add((until, ++_faultCount), fault.Id);
    }

    /// <summary>Records the end of every fault that expires by the given time.</summary>
    private void Heal(long until)
    {
        while (_active.Count > 0 && _active.Keys[0].Until <= until)
        {
            var end = _active.Keys[0].Until;
            var id = _active.Values[0];
            _active.RemoveAt(0);
            _clock.Micros = Math.Min(end, Now);
            RecordEvent(_run, "healed", json => json.WriteString("id"u8, id));
        }
    }

    private void RecordMessage(int node, string happened, string text, bool isWarning = false)
    {
        AdvanceTime();
        RecordEvent(_nodes[node - 1], "note", json =>
        {
            json.WriteString("event"u8, happened);
            json.WriteString("level"u8, isWarning ? "warning"u8 : "info"u8);
            json.WriteString("text"u8, text);
        });
    }

    private void RecordEvent(Source source, string kind, Action<Utf8JsonWriter> write)
    {
        source.Recording.Add(kind, write);
        Drain(source);
    }

    /// <summary>
    /// Writes an event source's new events to the file. Events are written as soon as they occur, so that the events of
    /// all sources appear in the file in time order.
    /// </summary>
    private void Drain(Source source)
    {
        if (source.Recording.Newest == source.Saved)
        {
            return;
        }

        while (true)
        {
            var last = source.Recording.Read(source.Saved, _lines, int.MaxValue);
            if (last == source.Saved)
            {
                break;
            }

            source.Saved = last;
        }

        Save();
    }

    private void Save()
    {
        _file.Write(_lines.WrittenSpan);
        _lines.ResetWrittenCount();
    }

    /// <summary>
    /// The event buffer of a node or of the simulator, and the position up to which it has been saved.
    /// </summary>
    private sealed class Source(Recording recording)
    {
        public Recording Recording => recording;

        public ReplicaRecorder? Replica { get; set; }

        /// <summary>The node's Raft state; null while the node is down.</summary>
        public RaftNode? Raft { get; set; }

        public long Saved { get; set; } = recording.Newest;
    }

    /// <summary>Provides the global virtual time, because a node's own clock may be faulty.</summary>
    private sealed class RunClock : TimeProvider
    {
        public long Micros { get; set; }

        public override long TimestampFrequency => TimeSpan.MicrosecondsPerSecond;

        public override long GetTimestamp() => Micros;

        public override DateTimeOffset GetUtcNow() =>
            DateTimeOffset.UnixEpoch.AddTicks(Micros * TimeSpan.TicksPerMicrosecond);
    }
}
