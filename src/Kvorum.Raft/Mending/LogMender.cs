namespace Kvorum.Raft;

/// <summary>
/// Repairs a corrupt log with entries from peers (protocol-aware recovery, Alagappan et al., FAST 2018). It restores
/// the log exactly, so the node keeps its vote. It does no I/O: it takes ticks and messages, and returns messages.
/// </summary>
/// <remarks>
/// <para>
/// Let (f, t) be the first entry of the intact tail. Any log that contains (f, t) has the same preceding entries as
/// this log had, committed or not (Log Matching, paper §5.3). So a single reply from any peer that has (f, t) can be
/// trusted. Its entries are prepended to the tail, and this repeats until the tail reaches the snapshot or the start of
/// the log.
/// </para>
/// <para>
/// An intact range before the corruption may have been overwritten by the lost records. It is used only if it contains
/// the entry that is known to precede the tail.
/// </para>
/// </remarks>
public sealed class LogMender
{
    private readonly MendingOptions _options;
    private readonly HardState _hardState;
    private readonly LogIndex _covered;
    private readonly List<LogRun> _earlier;
    private readonly List<LogEntry> _pending = [];
    private readonly HashSet<NodeId> _timedOut = [];
    private int _backOffTicks;
    private EntryId? _beforePending;
    private LogRun _tail;
    private NodeId[] _peers = [];
    private int _asked;
    private LogIndex _askedFrom;
    private int _refusals;
    private long _fetchedBytes;
    private long _now;
    private long _askedAt = long.MinValue / 2;
    private long _progressAt;
    private long _leaderSince;
    private long _leaderHeardAt = long.MinValue / 2;
    private long _leaderRefusedAt = long.MinValue / 2;
    private NodeId _leader;
    private bool _isRemoved;

    /// <param name="covered">The last index of the newest intact snapshot. No entry at or before it is needed.</param>
    public LogMender(MendingOptions options, BrokenLog log, LogIndex covered)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(log);
        _options = options;
        _hardState = log.HardState;
        _covered = covered;
        _tail = log.Runs[^1];
        _earlier = [.. log.Runs.SkipLast(1).Select(WithPrevious).OfType<LogRun>()];
        Join();
    }

    /// <summary>The peers to request entries from, excluding this node. The list may change at any time.</summary>
    public IReadOnlyList<NodeId> Peers
    {
        get => _peers;
        set => _peers = [.. value];
    }

    /// <summary>The repaired log, or null while entries are missing.</summary>
    public MendedLog? Mended { get; private set; }

    /// <summary>
    /// Whether to abandon the repair. That is the case if this node was removed from the cluster, or if the repair is
    /// stuck and the cluster has a leader without needing this node's vote. The node must then give up its right to
    /// vote, and receives the leader's log by normal replication.
    /// </summary>
    public bool IsHopeless => Mended is null
        && (_isRemoved || (IsLeaderHeard && _now - StuckSince >= GiveUpTicks && (HasLeaderRefused || IsTooLarge)));

    /// <summary>The peer that received the last request; null if there is none.</summary>
    public NodeId? Asked => _peers.Length == 0 || _askedAt < 0 ? null : _peers[_asked % _peers.Length];

    /// <summary>The highest index that is missing or unverified.</summary>
    public LogIndex MissingLast => First.Index.Previous;

    /// <summary>The lowest index that is known to be missing.</summary>
    public LogIndex MissingFirst => LogIndex.Min(Wanted, MissingLast);

    private LogEntry First => _tail.Entries[0];

    private bool IsLeaderHeard => _now - _leaderHeardAt <= _options.LeaderSilenceTicksMax;

    /// <summary>
    /// Whether the repair has fetched more bytes than allowed. The limit applies only while there is a leader, since
    /// the cluster may otherwise need this node's vote to elect one.
    /// </summary>
    private bool IsTooLarge => _fetchedBytes > _options.FetchedBytesMax && IsLeaderHeard;

    private long StuckSince => Math.Max(_leaderSince, _progressAt);

    /// <summary>
    /// Whether the leader cannot supply the missing entries. Either it has replied that it lacks them, and the repair
    /// has made no progress since, or it is not a known peer and so cannot be asked.
    /// </summary>
    private bool HasLeaderRefused => _leaderRefusedAt >= StuckSince || !_peers.Contains(_leader);

    /// <summary>
    /// The timeout for abandoning the repair, extended if necessary so that every peer can be asked twice.
    /// </summary>
    private long GiveUpTicks => Math.Max(_options.GiveUpTicks, 2L * (_peers.Length + 1) * RetryTicks);

    private int RetryTicks => Math.Max(_options.RetryTicks, _backOffTicks);

    /// <summary>The first index to ask for.</summary>
    private LogIndex Wanted
    {
        get
        {
            if (_pending.Count > 0)
            {
                return _pending[^1].Index.Next;
            }

            var wanted = _covered.Next;
            foreach (var run in _earlier)
            {
                wanted = LogIndex.Max(wanted, LastOf(run).Index.Next);
            }

            return LogIndex.Min(wanted, First.Index);
        }
    }

    /// <summary>Advances time by one tick.</summary>
    /// <returns>A request to the next peer if the retry interval has passed; otherwise null.</returns>
    public Message? OnTick()
    {
        _now++;
        if (Mended is not null || _now - _askedAt < RetryTicks)
        {
            return null;
        }

        if (Asked is { } silent && _refusals < _peers.Length)
        {
            _timedOut.Add(silent);
        }

        _refusals = 0;
        return AskNext();
    }

    /// <returns>A reply or the next request to send; null if there is none.</returns>
    public Message? OnMessage(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        if (message.Group != _options.Group || message.To != _options.Node)
        {
            return null;
        }

        switch (message)
        {
            case MendRequest request:
                return Respond(request);
            case MendReply reply when Mended is null && !IsTooLarge && _peers.Contains(reply.From):
                return OnReply(reply);
            case AppendEntries or Heartbeat or InstallSnapshot or MembershipNotice when message.Term >= _hardState.Term:
                OnLeader(message);
                return null;
            default:
                return null; // A node under repair neither votes nor acknowledges entries.
        }
    }

    private void OnLeader(Message message)
    {
        if (!IsLeaderHeard || _leader != message.From)
        {
            _leaderSince = _now;
        }

        _leader = message.From;
        _leaderHeardAt = _now;
        _isRemoved |= message is MembershipNotice { Membership: var membership }
            && membership.WasRemoved(_options.Node);
    }

    private MendRequest? AskNext()
    {
        if (_peers.Length == 0)
        {
            return null;
        }

        _asked = (_asked + 1) % _peers.Length;
        return Ask(_peers[_asked]);
    }

    private MendRequest Ask(NodeId peer)
    {
        _askedAt = _now;
        _askedFrom = Wanted;
        return new MendRequest(_options.Group, _options.Node, peer, _hardState.Term, First.Id, _askedFrom);
    }

    private MendRequest? OnReply(MendReply reply)
    {
        if (_timedOut.Remove(reply.From) && reply.From != Asked)
        {
            // This reply arrived after its request had timed out, so double the timeout. Without this back-off, every
            // reply on a slow link would arrive too late.
            _backOffTicks = Math.Min(2 * RetryTicks, 2 * _options.LeaderSilenceTicksMax);
        }

        if (reply.Before != First.Id || reply.From != Asked)
        {
            return null; // Stale: entries were recovered since, or another peer was asked.
        }

        if (reply.Result is not MendResult.Found || (reply.Entries.IsEmpty && _tail.Previous is not null))
        {
            // This peer cannot supply the entries. Try each other peer once, then wait for the retry interval.
            _leaderRefusedAt = reply.From == _leader ? _now : _leaderRefusedAt;
            _refusals++;
            return _refusals < _peers.Length ? AskNext() : null;
        }

        if (!TryTake(reply))
        {
            return null; // The reply is a duplicate or invalid.
        }

        _refusals = 0;
        _progressAt = _now;
        return Mended is null ? Ask(reply.From) : null;
    }

    /// <summary>
    /// Accepts the reply's entries if they are a valid answer to the last request. Returns whether they were accepted.
    /// </summary>
    private bool TryTake(MendReply reply)
    {
        var entries = reply.Entries.Span;
        var last = entries.IsEmpty ? reply.Previous : entries[^1].Id;
        var isToTheEnd = last.Index == First.Index.Previous;
        if (reply.Previous.Index.Next < _askedFrom || last.Index >= First.Index || last.Term > First.Term
            || (entries.IsEmpty && !isToTheEnd))
        {
            return false;
        }

        if (_pending.Count == 0 || _pending[^1].Id != reply.Previous)
        {
            // The reply's entries do not directly follow those fetched so far, perhaps because this peer's log starts
            // later. Discard the fetched entries and start again with this reply.
            _pending.Clear();
            _beforePending = reply.Previous;
        }

        foreach (ref readonly var entry in entries)
        {
            _pending.Add(entry);
            _fetchedBytes += RaftLog.EntryOverheadBytes + entry.Payload.Length;
        }

        if (isToTheEnd)
        {
            _tail = new LogRun(_beforePending, new JoinedEntries([.. _pending], 0, _pending.Count, _tail.Entries));
            _pending.Clear();
            Join();
        }

        return true;
    }

    /// <summary>
    /// Extends the log's intact tail backwards with the earlier intact ranges of the local log that contain the tail's
    /// preceding entry. Completes the repair if no entries are then missing.
    /// </summary>
    private void Join()
    {
        while (_tail.Previous is { } previous && TakeRunWith(previous) is { } run)
        {
            var count = (int)previous.Index.CountSince(run.Previous!.Value.Index);
            _tail = new LogRun(run.Previous, new JoinedEntries(run.Entries, 0, count, _tail.Entries));
        }

        if (_tail.Previous is { } start)
        {
            // Drop the earlier ranges that extend to the index just before the tail, or beyond it. None of them
            // contains the entry that really precedes the tail, so they are obsolete: the lost log records must have
            // overwritten their entries.
            _earlier.RemoveAll(run => LastOf(run).Index >= start.Index);
            if (start.Index <= _covered)
            {
                Mended = Checked(start, _tail.Entries);
            }
        }

        if (Mended is null && First.Index <= _covered)
        {
            Mended = Checked(First.Id, JoinedEntries.WithoutFirst(_tail.Entries));
        }
    }

    /// <summary>Validates the repaired log's indexes and terms before it replaces the corrupt log.</summary>
    /// <param name="start">
    /// The id of the entry that precedes the first of the entries. Its term may be higher than the node's persisted
    /// current term, if a snapshot reached the disk before that term did.
    /// </param>
    private MendedLog Checked(EntryId start, IReadOnlyList<LogEntry> entries)
    {
        var hardState = _hardState.In(start.Term);
        var previous = start;
        foreach (var entry in entries)
        {
            Invariant.Holds(entry.Index == previous.Index.Next, "Entries follow each other (paper §5.3).");
            Invariant.Holds(entry.Term >= previous.Term, "Terms never decrease in the log (paper §5.3).");
            previous = entry.Id;
        }

        Invariant.Holds(previous.Term <= hardState.Term, "No entry's term may exceed the current term.");
        return new MendedLog(hardState, start, entries);
    }

    private LogRun? TakeRunWith(EntryId entry)
    {
        var at = _earlier.FindIndex(run => Has(run, entry) && entry.Index > run.Previous!.Value.Index);
        if (at < 0)
        {
            return null;
        }

        var run = _earlier[at];
        _earlier.RemoveAt(at);
        return run;
    }

    /// <summary>
    /// Answers a peer's repair request from the intact parts of this node's damaged log, which may hold the entries
    /// that the peer lacks.
    /// </summary>
    private MendReply Respond(MendRequest request)
    {
        MendReply? best = null;
        foreach (var run in _earlier.Append(WithPrevious(_tail)).OfType<LogRun>())
        {
            if (!Has(run, request.Before) || request.Before.Index == run.Previous!.Value.Index)
            {
                continue;
            }

            var reply = Respond(request, run);
            best = best is null || reply.Previous.Index < best.Previous.Index ? reply : best;
        }

        var isHere = _tail.Entries.Count > 0 && First.Id == request.Before;
        return best ?? Reply(request, isHere ? MendResult.Gone : MendResult.Unknown, EntryId.Start, default);
    }

    private MendReply Respond(MendRequest request, LogRun run)
    {
        var start = run.Previous!.Value; // WithPrevious has given every range a predecessor.
        var first = LogIndex.Min(LogIndex.Max(request.First, start.Index.Next), request.Before.Index);
        var skipped = (int)first.Previous.CountSince(start.Index);
        var previous = skipped == 0 ? start : run.Entries[skipped - 1].Id;
        var entries = new List<LogEntry>();
        var bytes = 0L;
        for (var i = skipped; run.Entries[i].Index < request.Before.Index && entries.Count < _options.EntriesMax; i++)
        {
            bytes += run.Entries[i].Payload.Length;
            if (entries.Count > 0 && bytes > _options.BytesMax)
            {
                break;
            }

            entries.Add(run.Entries[i]);
        }

        return Reply(request, MendResult.Found, previous, entries.ToArray());
    }

    private MendReply Reply(
        MendRequest request, MendResult result, EntryId previous, ReadOnlyMemory<LogEntry> entries) =>
        new(_options.Group, _options.Node, request.From, _hardState.Term, result, request.Before, previous, entries);

    /// <summary>
    /// Returns a range of log entries for which the id of the preceding entry is known. If the given range lacks that
    /// id, its first entry is removed and used as the preceding entry. Returns null if no entry would then remain.
    /// </summary>
    private static LogRun? WithPrevious(LogRun run) => run switch
    {
        { Previous: not null } => run,
        { Entries.Count: > 1 } => new LogRun(run.Entries[0].Id, JoinedEntries.WithoutFirst(run.Entries)),
        _ => null,
    };

    private static EntryId LastOf(LogRun run) => run.Entries.Count > 0 ? run.Entries[^1].Id : run.Previous!.Value;

    private static bool Has(LogRun run, EntryId entry)
    {
        var start = run.Previous!.Value;
        if (entry.Index <= start.Index)
        {
            return entry == start;
        }

        var position = entry.Index.CountSince(start.Index) - 1;
        return position < (ulong)run.Entries.Count && run.Entries[(int)position].Id == entry;
    }
}
