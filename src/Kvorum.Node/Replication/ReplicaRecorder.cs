using System.Buffers;
using System.Text.Json;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Writes a replica's activity to a <see cref="Recording"/>: its state, a sample of received messages, and
/// human-readable events. Except for <see cref="Stopped"/>, it is used only on the replica's thread.
/// </summary>
/// <remarks>
/// Most steps cost only a few comparisons. Time is counted in ticks to avoid reading the clock, and text is formatted
/// only for events that are recorded.
/// </remarks>
internal sealed class ReplicaRecorder
{
    /// <summary>
    /// The minimum interval between recorded states, unless the role, term, vote, leader or membership changes.
    /// </summary>
    private static readonly TimeSpan StateInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The sampling interval for frequent messages: 40 per second.</summary>
    private static readonly TimeSpan MessageInterval = TimeSpan.FromMilliseconds(25);

    /// <summary>
    /// The maximum burst of sampled messages that can be recorded after a quiet period. It is enough to record one
    /// reply from each of four peers.
    /// </summary>
    private const int MessagesAtOnceMax = 4;

    /// <summary>
    /// The latency of log entries is no longer measured once the recording has gone unread for this many times
    /// <c>StateInterval</c>.
    /// </summary>
    private const int UnreadIntervalsMax = 10;

    private readonly Lock _lock = new();
    private readonly Recording _recording;
    private readonly NodeNames _names;
    private readonly StateFields _state;
    private readonly PeerContacts? _contacts;
    private readonly ArrayBufferWriter<byte> _fields = new();
    private readonly long _tickMicros;
    private readonly long _stateTicks;
    private readonly long _messageMicros;
    private long _ticks;
    private long _stateAt;
    private long _credit;
    private long _skipped;
    private int _silentTicks;
    private bool _isStopped;
    private bool _hasPreVoted;
    private EntryTimer? _timer;
    private long _readAt;

    /// <param name="recordsAllMessages">Whether to record every message instead of a sample, for the simulator.</param>
    public ReplicaRecorder(NodeOptions options, Recording recording, bool recordsAllMessages = false)
    {
        _recording = recording;
        _names = new NodeNames(options.Node, options.Name, options.Initial);
        _tickMicros = (long)options.TickInterval.TotalMicroseconds;
        _stateTicks = Math.Max(1, StateInterval.Ticks / options.TickInterval.Ticks);
        _messageMicros = recordsAllMessages ? 0 : (long)MessageInterval.TotalMicroseconds;
        _credit = MessagesAtOnceMax * _messageMicros;
        _state = new StateFields(_names, options.TickInterval);

        // Do not track contact with peers in the simulator, which records its injected faults itself.
        _contacts = recordsAllMessages ? null : new PeerContacts(
            new NodeId(options.Node), options.ElectionTicks, options.TickInterval, _names, note => Record(note));
    }

    /// <summary>Records the replica's start and its initial state, before its first input.</summary>
    public void Started(RaftNode raft)
    {
        lock (_lock)
        {
            _names.Membership = raft.Membership;
            Record(EventDescriptions.Started(raft));
            _state.Update(raft, _ticks);
            RecordFull();
        }
    }

    /// <summary>Records that the replica has not started yet because its log is being repaired.</summary>
    public void Mending(string reason, (ulong Term, ulong LastIndex) found)
    {
        lock (_lock)
        {
            Record(new RecordedMessage("mending", reason, IsWarning: true));
            _state.BeginMending(found.Term, found.LastIndex);
            RecordFull();
        }
    }

    /// <summary>
    /// Records that the node stopped, or failed if a reason is given. Thread-safe; only the first call has an effect.
    /// </summary>
    public void Stopped(string? reason)
    {
        lock (_lock)
        {
            if (_isStopped)
            {
                return;
            }

            var text = reason is null ? "stops on request" : $"fails: {reason}";
            Record(new RecordedMessage("stopped", text, IsWarning: reason is not null));
            _state.End();
            RecordFull();
            _isStopped = true;
        }
    }

    /// <summary>Records a Raft step, before its effects are carried out.</summary>
    public void Stepped(RaftNode raft, Input input, Effects effects)
    {
        var isStateDue = false;
        _timer?.Stepped(raft, input, effects);
        if (input is ConnectionLost lost)
        {
            _state.OnConnection(lost.Peer, isUp: false);
            _contacts?.OnDisconnected(raft, lost.Peer, _ticks);
        }
        else if (input is ConnectionMade made)
        {
            _state.OnConnection(made.Peer, isUp: true);
            _contacts?.OnContact(raft, made.Peer, _ticks, isHandshake: true);
        }
        else if (input is ReceiveProgress progress)
        {
            _contacts?.OnContact(raft, progress.Peer, _ticks);
        }

        if (input is Receive received)
        {
            _contacts?.OnContact(raft, received.Message.From, _ticks);
            if (_credit < _messageMicros && MessageFields.IsFrequent(received.Message))
            {
                _skipped++;
            }
            else
            {
                Record(received.Message);
            }
        }
        else if (input is Tick)
        {
            _ticks++;
            _credit = Math.Min(_credit + _tickMicros, MessagesAtOnceMax * _messageMicros);
            isStateDue = _ticks - _stateAt >= _stateTicks;
            FollowReaders();
        }
        else if (input is ConnectionLost or ConnectionMade or SnapshotTaken { DropsTrailingEntries: false }
            && EventDescriptions.Of(input, _names) is { } note)
        {
            Record(note, isHistory: false);
        }

        if (effects.Events.Count > 0)
        {
            Record(effects.Events);
        }

        if (isStateDue || _state.IsUrgent(raft))
        {
            _contacts?.Check(raft, _ticks);
            RecordState(raft);
        }

        _silentTicks = raft.ElectionElapsedTicks;
    }

    /// <summary>
    /// Measures the latency of log entries only while something, such as an open dashboard, is reading the recording.
    /// </summary>
    private void FollowReaders()
    {
        if (_recording.TakeWasRead())
        {
            _readAt = _ticks;
            _timer ??= new EntryTimer(_recording, _names);
        }
        else if (_ticks - _readAt > UnreadIntervalsMax * _stateTicks)
        {
            _timer = null;
        }

        _recording.TimingStride = _timer?.Stride ?? 0;
    }

    private void Record(IReadOnlyList<RaftEvent> events)
    {
        var silence = TimeSpan.FromMicroseconds((_silentTicks + 1) * _tickMicros);
        for (var i = 0; i < events.Count; i++)
        {
            if (events[i] is MembershipChanged changed)
            {
                _names.Membership = changed.Membership;
            }

            if (EventDescriptions.Of(events[i], _names, silence, _state.IsLeading) is { } note)
            {
                // Keep repeated pre-votes out of the long-term event history, because a node that cannot reach a
                // majority keeps starting and abandoning pre-votes.
                var isPreVote = events[i] is CampaignStarted { IsPreVote: true };
                var isRepeat = _hasPreVoted && (isPreVote || events[i] is RoleChanged { Role: Role.Follower });
                _hasPreVoted = isPreVote || isRepeat;
                Record(note, isHistory: !isRepeat);
            }
        }
    }

    private void Record(Message message)
    {
        lock (_lock)
        {
            if (_isStopped)
            {
                return;
            }

            var fields = Compose(json =>
            {
                MessageFields.Write(json, message, _names);
                if (_skipped > 0)
                {
                    json.WriteNumber("skipped"u8, _skipped);
                }
            });
            _recording.Add("message"u8, fields);
            _skipped = 0;
            _credit = Math.Max(0, _credit - _messageMicros);
        }
    }

    private void Record(RecordedMessage note, bool isHistory = true)
    {
        lock (_lock)
        {
            if (_isStopped)
            {
                return;
            }

            _recording.Add("note"u8, Compose(json => note.Write(json, _names)), isHistory);
        }
    }

    /// <summary>Records the changes to the replica's state, or the full state if that is due.</summary>
    public void RecordState(RaftNode raft)
    {
        lock (_lock)
        {
            if (_isStopped)
            {
                return;
            }

            _stateAt = _ticks;
            _names.Membership = raft.Membership;
            var isNews = _state.Update(raft, _ticks);
            if (_recording.IsFullStateDue)
            {
                RecordFull();
            }
            else if (isNews)
            {
                _recording.AddState(Compose(json => _state.Write(json, isFull: false)), isFull: false);
            }
        }
    }

    private void RecordFull() =>
        _recording.AddState(Compose(json => _state.Write(json, isFull: true)), isFull: true);

    private ReadOnlySpan<byte> Compose(Action<Utf8JsonWriter> write)
    {
        _fields.ResetWrittenCount();
        using var json = new Utf8JsonWriter(_fields);
        json.WriteStartObject();
        write(json);
        json.WriteEndObject();
        json.Flush();
        return _fields.WrittenSpan;
    }
}
