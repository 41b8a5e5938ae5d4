using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Maps log indexes and revisions to the times at which this node applied them, as a list of samples (marks). Recent
/// marks are accurate to the millisecond, and older ones are merged. The list is not part of the replicated state, and
/// is empty at startup. Thread-safe.
/// </summary>
internal sealed class LogMarks
{
    internal const int MarksMax = 16_384;

    /// <summary>
    /// Controls how old samples are merged. A merged sample may cover a time span of at most its age divided by this
    /// number. If that frees too few samples, the divisor is halved repeatedly.
    /// </summary>
    private const int AgeDivisor = 1_024;

    /// <summary>
    /// If the leader was silent for longer than this, the entries that arrive next may have been committed long before.
    /// </summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How often the commit index is sampled. Entries that were committed at the previous sample and are still not
    /// applied count as late, so their apply time is not used to estimate their commit time.
    /// </summary>
    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(500);

    private readonly Lock _lock = new();
    private readonly List<LogMark> _marks = [];
    private ulong _lateThrough;
    private ulong _term;

    // These fields are used only on the replica's thread.
    private bool _seeksLeader;
    private ulong _commit;
    private (Term Term, TimeSpan At)? _lastContact;
    private TimeSpan _backlogUntil;
    private (ulong Commit, TimeSpan At) _sample;

    /// <summary>
    /// The newest sample, which describes the last applied entry; <c>default</c> until the node has started.
    /// </summary>
    public LogMark Last
    {
        get
        {
            lock (_lock)
            {
                return _marks.Count == 0 ? default : _marks[^1];
            }
        }
    }

    /// <summary>Samples of the state hash at indexes that are the same on every replica.</summary>
    internal RecentHashes Hashes { get; } = new();

    /// <summary>Returns the samples whose log index is above the given one, oldest first.</summary>
    public IReadOnlyList<LogMark> After(ulong index)
    {
        lock (_lock)
        {
            return _marks[(_marks.FindLastIndex(mark => mark.Index <= index) + 1)..];
        }
    }

    /// <summary>
    /// Returns the first sample at or after the given revision; null if the revision is not applied yet.
    /// </summary>
    public LogMark? Of(long revision)
    {
        lock (_lock)
        {
            return _marks.FindIndex(mark => mark.Revision >= revision) is >= 0 and var at ? _marks[at] : null;
        }
    }

    /// <summary>
    /// Returns the last sample taken at or before the given Unix time, or the first sample if all are later.
    /// </summary>
    /// <returns>
    /// The sample, and whether its revision was the store's revision at that time, to within a second.
    /// </returns>
    public (LogMark Mark, bool IsExact) At(long milliseconds)
    {
        lock (_lock)
        {
            var next = _marks.FindIndex(mark => mark.UntilMilliseconds > milliseconds);
            if (next <= 0)
            {
                return _marks.Count == 0 ? default : next == 0 ? (_marks[0], false) : (_marks[^1], true);
            }

            var before = _marks[next - 1];
            var mark = _marks[next];
            return (before, mark.IsPrecise || mark.FromMilliseconds > milliseconds || mark.Revision == before.Revision);
        }
    }

    /// <summary>
    /// Examines a message from the leader to detect entries that will be applied long after they were committed. That
    /// happens after an election, after a period without messages from the leader, and while this node lags.
    /// </summary>
    /// <param name="term">The node's term before the message.</param>
    /// <param name="now">The current time on a monotonic clock.</param>
    internal void OnReceived(Message message, Term term, bool hasLeader, TimeSpan now)
    {
        _seeksLeader |= !hasLeader;
        var isFromLeader = message is AppendEntries or Heartbeat && message.Term.Value >= term.Value;
        Volatile.Write(ref _term, isFromLeader ? message.Term.Value : term.Value);
        if (!isFromLeader)
        {
            return;
        }

        // When the leader is heard again after a long pause, the messages that were delayed in buffers arrive in a
        // burst. Assume that the entries which they report as committed were committed long ago.
        if (_lastContact is { } contact && contact.Term == message.Term && now - contact.At > SilenceMax)
        {
            _backlogUntil = now + SampleInterval;
        }

        // The leader caps a heartbeat's commit index at what this node's log holds, so only an AppendEntries message
        // reveals how far behind this node is.
        var commit = message is Heartbeat beat ? beat.Commit.Index : ((AppendEntries)message).Commit;
        _commit = Math.Max(_commit, commit.Value);
        if ((_seeksLeader && message is AppendEntries) || now < _backlogUntil)
        {
            ExpectLate(_commit);
        }

        if (now - _sample.At >= SampleInterval)
        {
            ExpectLate(_sample.Commit);
            _sample = (_commit, now);
        }

        _seeksLeader = _seeksLeader && message is Heartbeat;
        _lastContact = (message.Term, now);
    }

    /// <summary>
    /// Records that the entries up to this index may be applied long after they were committed. The time at which they
    /// are applied then says nothing about their commit time.
    /// </summary>
    internal void ExpectLate(ulong index)
    {
        lock (_lock)
        {
            _lateThrough = Math.Max(_lateThrough, index);
        }
    }

    internal void Add(LogMark mark)
    {
        lock (_lock)
        {
            var last = _marks.Count == 0 ? default : _marks[^1];

            // Assume that entries of an earlier term were committed long ago, because that term's leader may have
            // acknowledged them to its clients at any earlier time.
            var isLate = last.Index < _lateThrough || last.Term < Volatile.Read(ref _term);
            mark = isLate ? mark with { FromMilliseconds = 0 } : mark;
            if (_marks.Count > 0 && last.UntilMilliseconds == mark.UntilMilliseconds
                && (last.FromMilliseconds == 0) == (mark.FromMilliseconds == 0))
            {
                _marks[^1] = Merge(last, mark);
                return;
            }

            _marks.Add(mark);
            for (var divisor = AgeDivisor; _marks.Count >= (divisor == AgeDivisor ? MarksMax : MarksMax / 4 * 3);)
            {
                Thin(mark.UntilMilliseconds, divisor);
                divisor /= 2;
            }
        }
    }

    private static LogMark Merge(LogMark first, LogMark second) =>
        second with { FromMilliseconds = first.FromMilliseconds, Bytes = first.Bytes + second.Bytes };

    private void Thin(long now, int divisor)
    {
        var kept = 0;
        for (var i = 1; i < _marks.Count; i++)
        {
            var first = _marks[kept];
            var second = _marks[i];
            var span = Math.Abs(second.UntilMilliseconds - first.FromMilliseconds);
            var merges = second.FromMilliseconds == 0
                ? first.FromMilliseconds == 0 || divisor == 0
                : span * divisor <= Math.Abs(now - second.UntilMilliseconds);
            if (merges)
            {
                _marks[kept] = Merge(first, second);
            }
            else
            {
                kept++;
                _marks[kept] = second;
            }
        }

        _marks.RemoveRange(kept + 1, _marks.Count - kept - 1);
    }
}
