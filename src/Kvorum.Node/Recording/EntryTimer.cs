using System.Numerics;
using System.Text.Json;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Measures how long log entries take to reach each stage, such as synced, committed and applied, on this node. The
/// times are recorded as "timing" events (docs/layouts.md, Recordings). Used only on the replica's thread.
/// </summary>
/// <remarks>
/// Times come from this node's monotonic clock, and are relative to when this node appended the entry. Under load, an
/// entry is timed only if its index is a multiple of <c>Stride</c>. That is a power of two, so nodes sample the same
/// entries without coordinating.
/// </remarks>
internal sealed class EntryTimer(Recording recording, NodeNames names)
{
    /// <summary>The most entries per second that are timed.</summary>
    internal const int PerSecondMax = 40;

    private const int PendingMax = 128;
    private const int ForwardsMax = 64;

    private static readonly TimeSpan Window = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The longest wait, after an entry is applied, before its timing event is recorded. The wait lets the event
    /// include a local fsync or follower acknowledgements that finish after the entry was applied.
    /// </summary>
    private static readonly TimeSpan StragglerWait = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(10);

    private readonly TimeProvider _time = recording.Time;
    private readonly List<Timing> _pending = [];
    private readonly Forward[] _forwards = new Forward[ForwardsMax];
    private long _windowStart = recording.Time.GetTimestamp();
    private ulong _appendedInWindow;
    private int _startedInWindow;

    /// <summary>The sampling interval: a log entry is timed only if its index is a multiple of this number.</summary>
    public ulong Stride { get; private set; } = 1;

    public void Stepped(RaftNode raft, Input input, Effects effects)
    {
        var now = _time.GetTimestamp();
        RecordForwards(input, effects, now);
        if (effects.Append.Count > 0)
        {
            Start(raft, input, effects, now);
        }

        foreach (var timing in _pending)
        {
            timing.Advance(raft, input, now);
        }

        if (input is Tick)
        {
            Finish(raft, now);
            AdaptStride(now);
        }
    }

    private void RecordForwards(Input input, Effects effects, long now)
    {
        if (input is Propose propose && effects.Proposed is { Result: ProposeResult.Forwarded })
        {
            _forwards[propose.RequestId % ForwardsMax] = new Forward(propose.RequestId, now, default, 0);
        }

        for (var i = 0; i < effects.Forwarded.Count; i++)
        {
            var outcome = effects.Forwarded[i];
            ref var forward = ref _forwards[outcome.RequestId % ForwardsMax];
            if (outcome.Accepted && forward.RequestId == outcome.RequestId)
            {
                forward = forward with { First = outcome.First, Count = outcome.Count };
            }
        }

        // Copy the proposal times of pending entries out of _forwards now. Under load, a slot in that ring buffer is
        // overwritten long before the entry is applied.
        if (effects.Forwarded.Count > 0)
        {
            foreach (var timing in _pending)
            {
                timing.Proposed ??= ProposedAt(timing.Entry);
            }
        }
    }

    private long? ProposedAt(EntryId entry)
    {
        foreach (var forward in _forwards)
        {
            if (forward.First.Term == entry.Term && forward.First.Index <= entry.Index
                && entry.Index.CountSince(forward.First.Index) < (ulong)forward.Count)
            {
                return forward.At;
            }
        }

        return null;
    }

    private void Start(RaftNode raft, Input input, Effects effects, long now)
    {
        var first = effects.Append[0].Index;
        while (_pending.Count > 0 && _pending[^1].Entry.Index >= first)
        {
            _pending.RemoveAt(_pending.Count - 1); // A new leader has overwritten this entry.
        }

        _appendedInWindow += (ulong)effects.Append.Count;
        for (var i = 0; i < effects.Append.Count && _startedInWindow < PerSecondMax && _pending.Count < PendingMax; i++)
        {
            var entry = effects.Append[i].Id;
            if (entry.Index.Value % Stride == 0)
            {
                _startedInWindow++;
                _pending.Add(new Timing(entry, effects.Write, now, raft.Role is Role.Leader)
                {
                    Via = input is Receive { Message: ForwardProposals forward } ? forward.From : null,
                    Proposed = input is Propose ? now : ProposedAt(entry),
                });
            }
        }
    }

    private void Finish(RaftNode raft, long now)
    {
        for (var i = 0; i < _pending.Count; i++)
        {
            var timing = _pending[i];
            var isComplete = timing.Synced is not null
                && (!timing.IsLeader || timing.Acks.Count >= raft.Membership.Members.Count - 1);
            if (timing.Applied is { } applied
                ? isComplete || _time.GetElapsedTime(applied, now) > StragglerWait
                : _time.GetElapsedTime(timing.Appended, now) > AgeMax)
            {
                recording.Add("timing", json => Write(json, timing));
                _pending.RemoveAt(i--);
            }
        }
    }

    private void AdaptStride(long now)
    {
        if (_time.GetElapsedTime(_windowStart, now) >= Window)
        {
            Stride = BitOperations.RoundUpToPowerOf2(1 + (_appendedInWindow * 3 / 2 / PerSecondMax));
            _windowStart = now;
            _appendedInWindow = 0;
            _startedInWindow = 0;
        }
    }

    private void Write(Utf8JsonWriter json, Timing timing)
    {
        json.WriteNumber("index"u8, timing.Entry.Index.Value);
        json.WriteNumber("term"u8, timing.Entry.Term.Value);
        json.WriteString("via"u8, names.Of(timing.Via));
        WriteTime("proposed", timing.Proposed);
        WriteTime("synced", timing.Synced);
        WriteTime("committed", timing.Committed);
        WriteTime("done", timing.Applied);
        if (timing.IsLeader)
        {
            json.WriteStartObject("acks"u8);
            foreach (var (peer, at) in timing.Acks)
            {
                WriteTime(names.Of(peer), at);
            }

            json.WriteEndObject();
        }

        void WriteTime(string name, long? at)
        {
            if (at is { } known)
            {
                var micros = _time.GetElapsedTime(timing.Appended, known).Ticks / TimeSpan.TicksPerMicrosecond;
                json.WriteNumber(name, micros / 1000m);
            }
        }
    }

    /// <summary>A batch that this node forwarded, and where the leader appended it.</summary>
    private readonly record struct Forward(ulong RequestId, long At, EntryId First, int Count);

    /// <summary>
    /// The times at which one log entry reached each stage of replication. A time is null until the entry reaches that
    /// stage.
    /// </summary>
    private sealed class Timing(EntryId entry, WriteId write, long appended, bool isLeader)
    {
        public EntryId Entry => entry;

        public long Appended => appended;

        public bool IsLeader => isLeader;

        public NodeId? Via { get; init; }

        public long? Proposed { get; set; }

        public long? Synced { get; private set; }

        public long? Committed { get; private set; }

        public long? Applied { get; private set; }

        public List<(NodeId Peer, long At)> Acks { get; } = [];

        public void Advance(RaftNode raft, Input input, long now)
        {
            if (input is Persisted persisted && persisted.Id >= write)
            {
                Synced ??= now;
            }
            else if (isLeader && input is Receive { Message: AppendReply { Accepted: true } reply }
                && reply.Term == entry.Term && reply.Match >= entry.Index && !HasAck(reply.From))
            {
                Acks.Add((reply.From, now));
            }

            // Count the entry as committed only in its own term. In a later term, another leader's entry may have
            // replaced it at this index.
            Committed ??= raft.Term == entry.Term && raft.CommitIndex >= entry.Index ? now : null;
            Applied ??= Committed is not null && raft.AppliedIndex >= entry.Index ? now : null;
        }

        private bool HasAck(NodeId peer) => Acks.Exists(ack => ack.Peer == peer);
    }
}
