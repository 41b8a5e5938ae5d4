using System.Numerics;
using System.Runtime.InteropServices;

namespace Kvorum.Simulator;

/// <summary>An event that is scheduled in virtual time.</summary>
internal abstract class SimEvent
{
    public abstract void Run();
}

/// <summary>An event that invokes a delegate.</summary>
internal sealed class CallEvent(Action call) : SimEvent
{
    public override void Run() => call();
}

/// <summary>The kinds of traced events. The values feed the trace hash, so they must stay stable.</summary>
internal enum TraceKind : byte
{
    Turn = 1,
    Sent = 2,
    Delivered = 3,
    DiskWrite = 4,
    DiskSync = 5,
    DiskName = 6,
    Step = 7,
    Applied = 8,
    Restored = 9,
    Started = 10,
    Stopped = 11,
    Invoked = 12,
    Returned = 13,
    Fault = 14,
    Phase = 15,
    Connection = 16,
    Attempt = 17,
    Answer = 18,
    Completed = 19,
}

/// <summary>
/// The discrete-event scheduler. It runs events in order of virtual time, then of creation, on the thread that calls
/// <see cref="RunNext"/>. Idle time is skipped.
/// </summary>
internal sealed class SimWorld(ulong seed, Action<string>? trace)
{
    private const ulong HashFactor = 0x9E3779B97F4A7C15UL;

    private Slot[] _heap = new Slot[256];
    private int _count;
    private ulong _sequence;
    private ulong _hash = seed;

    public KeyedRandom Rng { get; } = new(seed);

    /// <summary>Virtual time in microseconds.</summary>
    public long Now { get; private set; }

    public long Events { get; private set; }

    public ulong TraceHash => _hash;

    /// <summary>Counts the injected faults by name.</summary>
    public SimCounters Injected { get; } = new();

    /// <summary>When the next event is due; <see cref="long.MaxValue"/> when there is none.</summary>
    public long NextAt => _count == 0 ? long.MaxValue : _heap[0].Time;

    /// <summary>Schedules an event. A time in the past is treated as now.</summary>
    public void At(long time, SimEvent happening)
    {
        if (_count == _heap.Length)
        {
            Array.Resize(ref _heap, _count * 2);
        }

        var slot = new Slot(Math.Max(time, Now), ++_sequence, happening);
        var at = _count++;
        while (at > 0)
        {
            var parent = (at - 1) >> 2;
            if (!slot.IsBefore(_heap[parent]))
            {
                break;
            }

            _heap[at] = _heap[parent];
            at = parent;
        }

        _heap[at] = slot;
    }

    public void At(long time, Action call) => At(time, new CallEvent(call));

    /// <summary>Runs the next event.</summary>
    public void RunNext()
    {
        var next = _heap[0];
        var last = _heap[--_count];
        _heap[_count] = default;
        if (_count > 0)
        {
            Sink(last);
        }

        Now = next.Time;
        Events++;
        next.Event.Run();
    }

    /// <summary>Advances virtual time without running events.</summary>
    public void SkipTo(long time) => Now = Math.Max(Now, time);

    /// <summary>Adds an event to the trace hash, and to the text trace if that is enabled.</summary>
    public void Trace(TraceKind kind, int node, ulong first, ulong second = 0, ulong third = 0)
    {
        var hash = _hash;
        var moment = (ulong)kind | ((ulong)node << 8) | ((ulong)Now << 16);
        hash = (BitOperations.RotateLeft(hash, 7) ^ moment) * HashFactor;
        hash = (BitOperations.RotateLeft(hash, 7) ^ first) * HashFactor;
        hash = (BitOperations.RotateLeft(hash, 7) ^ second) * HashFactor;
        hash = (BitOperations.RotateLeft(hash, 7) ^ third) * HashFactor;
        _hash = hash ^ (hash >> 29);
        if (trace is not null && kind is not (TraceKind.Turn or TraceKind.DiskWrite or TraceKind.DiskSync))
        {
            TraceText($"node {node} {kind} {first:x} {second:x} {third:x}");
        }
    }

    /// <summary>Writes a line to the text trace without affecting the trace hash.</summary>
    public void TraceText(string line) => trace?.Invoke($"{Now,12} {line}");

    private void Sink(in Slot slot)
    {
        var at = 0;
        while (true)
        {
            var first = (at << 2) + 1;
            if (first >= _count)
            {
                break;
            }

            var least = first;
            var end = Math.Min(first + 4, _count);
            for (var i = first + 1; i < end; i++)
            {
                if (_heap[i].IsBefore(_heap[least]))
                {
                    least = i;
                }
            }

            if (!_heap[least].IsBefore(slot))
            {
                break;
            }

            _heap[at] = _heap[least];
            at = least;
        }

        _heap[at] = slot;
    }

    private readonly record struct Slot(long Time, ulong Sequence, SimEvent Event)
    {
        public bool IsBefore(in Slot other) => Time < other.Time || (Time == other.Time && Sequence < other.Sequence);
    }
}

/// <summary>Named counters, which are reported in name order.</summary>
internal sealed class SimCounters
{
    private readonly Dictionary<string, long> _counts = new(StringComparer.Ordinal);

    public void Add(string name, long count = 1) =>
        CollectionsMarshal.GetValueRefOrAddDefault(_counts, name, out _) += count;

    public long this[string name] => _counts.TryGetValue(name, out var count) ? count : 0;

    public IReadOnlyDictionary<string, long> ToDictionary() =>
        new SortedDictionary<string, long>(_counts, StringComparer.Ordinal);
}
