using System.Buffers;
using System.Text.Json;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>Holds a replica's last recorded state and detects changes to it. Not thread-safe.</summary>
internal sealed class StateFields(NodeNames names, TimeSpan tick)
{
    /// <summary>The number of newest log entries in a recorded state.</summary>
    public const int EntriesMax = 12;

    /// <summary>
    /// The minimum interval between two recorded states if the only change is that the election timer was reset. In an
    /// idle cluster, the recorded heartbeats already show when that happens.
    /// </summary>
    private static readonly TimeSpan TimerInterval = TimeSpan.FromSeconds(1);

    private readonly Part _peers = new();
    private readonly Part _members = new();
    private readonly Part _log = new();
    private readonly Part _unconnected = new();
    private readonly (EntryId Id, string Text)[] _texts = new (EntryId, string)[EntriesMax];
    private Membership? _membership;
    private NodeId[] _lost = []; // Copy-on-write.
    private NodeId[]? _recordedLost;
    private readonly long _timerTicks = TimerInterval.Ticks / tick.Ticks;
    private Scalars _last;
    private long _recordedAt;
    private long _recordedTimer;
    private Role _role;
    private int _votes;

    public bool IsLeading => _last.Role == "leader";

    /// <summary>
    /// Whether a change, such as a new role or leader, should be recorded immediately. Checked after each step.
    /// </summary>
    public bool IsUrgent(RaftNode raft) =>
        raft.Role != _role || raft.Term.Value != _last.Term
        || raft.Leader != _last.Leader || raft.VotedFor != _last.Vote
        || !ReferenceEquals(raft.Membership, _membership)
        || (_role is Role.PreCandidate or Role.Candidate && CountVotes(raft) != _votes);

    public void OnConnection(NodeId peer, bool isUp)
    {
        NodeId[] others = [.. _lost.Where(other => other != peer)];
        _lost = isUp ? others : [.. others, peer];
    }

    /// <summary>Captures the replica's current state.</summary>
    /// <param name="ticks">The current time, in ticks.</param>
    /// <returns>Whether it has changes that are worth recording.</returns>
    public bool Update(RaftNode raft, long ticks)
    {
        var before = _last;
        var isLeader = raft.Role is Role.Leader;
        _role = raft.Role;
        _last = new Scalars(
            raft.Role switch
            {
                Role.Leader => "leader",
                Role.Candidate => "candidate",
                Role.PreCandidate => "pre-candidate",
                _ => "follower",
            },
            raft.Term.Value, raft.VotedFor, raft.Leader, raft.CommitIndex.Value, raft.AppliedIndex.Value,
            raft.LastEntry, raft.LogStart.Index.Value, isLeader ? 0 : raft.ElectionTimeoutTicks,
            isLeader ? 0 : ticks - raft.ElectionElapsedTicks, ticks);

        var votes = CountVotes(raft);
        var hasChanged = votes != _votes;
        _votes = votes;
        if (!ReferenceEquals(raft.Membership, _membership))
        {
            _membership = raft.Membership;
            hasChanged |= _members.Update(json => WriteMembers(json, _membership));
        }

        if (!ReferenceEquals(_lost, _recordedLost))
        {
            _recordedLost = _lost;
            hasChanged |= _unconnected.Update(WriteUnconnected);
        }

        if (_last.Last != before.Last || _last.Start != before.Start || !_log.HasValue)
        {
            hasChanged |= _log.Update(json => WriteLog(json, raft));
        }

        if (isLeader)
        {
            hasChanged |= _peers.Update(json => WritePeers(json, raft));
        }
        else
        {
            _peers.Clear();
        }

        return hasChanged || _last with { TimerBegan = before.TimerBegan, Ticks = before.Ticks } != before
            || (_last.TimerBegan != _recordedTimer && ticks - _recordedAt >= _timerTicks);
    }

    public void BeginMending(ulong term, ulong last) =>
        _last = new Scalars { Role = "mending", Term = term, Last = new EntryId(new Term(term), new LogIndex(last)) };

    public void End()
    {
        _last = _last with { Role = "stopped", Leader = null };
        _peers.Clear();
        _votes = 0;
    }

    /// <summary>Writes the full state, or only the scalar fields and the collections that changed.</summary>
    public void Write(Utf8JsonWriter json, bool isFull)
    {
        _recordedAt = _last.Ticks;
        _recordedTimer = _last.TimerBegan;
        json.WriteString("role"u8, _last.Role);
        json.WriteNumber("term"u8, _last.Term);
        json.WriteString("vote"u8, names.Of(_last.Vote));
        json.WriteString("leader"u8, names.Of(_last.Leader));
        json.WriteNumber("commit"u8, _last.Commit);
        json.WriteNumber("applied"u8, _last.Applied);
        json.WriteNumber("last"u8, _last.Last.Index.Value);
        json.WriteNumber("start"u8, _last.Start);
        if (_last.Timeout > 0 && _last.Role != "stopped")
        {
            json.WriteNumber("timeout"u8, Milliseconds(_last.Timeout));
            json.WriteNumber("silent"u8, Milliseconds(_last.Ticks - _last.TimerBegan));
        }

        if (_votes > 0 && _membership is { } membership)
        {
            json.WriteStartArray("votes"u8);
            for (var i = 0; i < membership.Members.Count; i++)
            {
                if (((_votes >> i) & 1) != 0)
                {
                    json.WriteStringValue(names.Of(membership.Members[i].Node));
                }
            }

            json.WriteEndArray();
        }

        _peers.Write(json, "peers", isFull);
        _members.Write(json, "members", isFull);
        _log.Write(json, "log", isFull);
        _unconnected.Write(json, "unconnected", isFull);
    }

    private long Milliseconds(long ticks) => (long)(ticks * tick.Ticks / TimeSpan.TicksPerMillisecond);

    /// <summary>
    /// Returns a bit mask of the members that have voted for this candidate. Bit i stands for member i of the
    /// membership.
    /// </summary>
    private static int CountVotes(RaftNode raft)
    {
        var votes = 0;
        if (raft.Role is Role.PreCandidate or Role.Candidate)
        {
            var members = raft.Membership.Members;
            for (var i = 0; i < members.Count; i++)
            {
                votes |= raft.HasVoteOf(members[i].Node) ? 1 << i : 0;
            }
        }

        return votes;
    }

    private void WriteMembers(Utf8JsonWriter json, Membership membership)
    {
        json.WriteStartArray();
        foreach (var member in membership.Members)
        {
            json.WriteStartObject();
            json.WriteString("name"u8, names.Of(member.Node));
            json.WriteString("kind"u8, membership.IsVoter(member.Node) ? "voter"u8 : "learner"u8);
            json.WriteString("url"u8, member.ClientUrls.Count > 0 ? member.ClientUrls[0] : "");
            json.WriteString("peerUrl"u8, member.PeerUrl);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private void WriteUnconnected(Utf8JsonWriter json)
    {
        json.WriteStartArray();
        foreach (var peer in _lost)
        {
            json.WriteStringValue(names.Of(peer));
        }

        json.WriteEndArray();
    }

    private void WritePeers(Utf8JsonWriter json, RaftNode raft)
    {
        json.WriteStartObject();
        foreach (var peer in raft.Peers)
        {
            json.WriteStartObject(names.Of(peer.Node));
            json.WriteNumber("match"u8, peer.Match.Value);
            json.WriteNumber("next"u8, peer.Next.Value);
            json.WriteString("state"u8, peer.State);
            json.WriteEndObject();
        }

        json.WriteEndObject();
    }

    private void WriteLog(Utf8JsonWriter json, RaftNode raft)
    {
        json.WriteStartArray();
        var last = raft.LastEntry.Index;
        var index = new LogIndex(Math.Max(raft.LogStart.Index.Value, last.Value - Math.Min(last.Value, EntriesMax)));
        while (index < last)
        {
            index = index.Next;
            json.WriteStartArray();
            json.WriteNumberValue(index.Value);
            var text = TextAt(raft, index, out var term);
            json.WriteNumberValue(term.Value);
            json.WriteStringValue(text);
            json.WriteEndArray();
        }

        json.WriteEndArray();
    }

    /// <summary>Returns an entry's description, which is cached because the entry may be evicted from memory.</summary>
    private string TextAt(RaftNode raft, LogIndex index, out Term term)
    {
        var isInMemory = raft.TryGetEntry(index, out var entry);
        ref var known = ref _texts[index.Value % EntriesMax];
        if (known.Id != entry.Id)
        {
            known = (entry.Id, isInMemory ? EntryDescriptions.Of(entry, names) : "…");
        }

        term = entry.Term;
        return known.Text;
    }

    /// <param name="Timeout">The election timeout in ticks; 0 for a leader.</param>
    /// <param name="TimerBegan">The tick at which the election timer began.</param>
    private readonly record struct Scalars(
        string Role, ulong Term, NodeId? Vote, NodeId? Leader, ulong Commit, ulong Applied, EntryId Last, ulong Start,
        int Timeout, long TimerBegan, long Ticks);

    /// <summary>
    /// One JSON field of the recorded state. An incremental record includes the field only if it has changed.
    /// </summary>
    private sealed class Part
    {
        private ArrayBufferWriter<byte> _last = new();
        private ArrayBufferWriter<byte> _next = new();
        private bool _hasChanged;

        public bool HasValue => _last.WrittenCount > 0;

        public void Clear() => _last.ResetWrittenCount();

        public bool Update(Action<Utf8JsonWriter> write)
        {
            _next.ResetWrittenCount();
            using (var json = new Utf8JsonWriter(_next))
            {
                write(json);
            }

            var hasChanged = !_next.WrittenSpan.SequenceEqual(_last.WrittenSpan);
            (_last, _next) = (_next, _last);
            _hasChanged |= hasChanged;
            return hasChanged;
        }

        public void Write(Utf8JsonWriter json, string name, bool isFull)
        {
            if (HasValue && (isFull || _hasChanged))
            {
                json.WritePropertyName(name);
                json.WriteRawValue(_last.WrittenSpan, skipInputValidation: true);
                _hasChanged = false;
            }
        }
    }
}
