using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Maps log indexes and revisions to the times at which this node applied them, as a list of samples (marks). Recent
/// marks are accurate to the millisecond, and older ones are merged. The list is not part of the replicated state, and
/// is empty at startup. Thread-safe.
/// </summary>
public sealed class LogMarks
{
    internal const int MarksMax = 16_384;

    /// <summary>
    /// Marks are merged only if the result spans at most its age divided by this number. The divisor is halved
    /// repeatedly if that frees too few marks.
    /// </summary>
    private const int AgeDivisor = 1_024;

    /// <summary>
    /// If the leader was silent for longer than this, the entries that arrive next may have been committed long before.
    /// </summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The interval for sampling the commit index. An entry that is still unapplied one to two intervals after this
    /// node learned of its commit is "late": its apply time says nothing about its commit time.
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

    /// <summary>The newest mark, which describes the last applied entry; default before the node runs.</summary>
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

    /// <summary>Returns the marks with a log index above the given one, oldest first.</summary>
    public IReadOnlyList<LogMark> After(ulong index)
    {
        lock (_lock)
        {
            return _marks[(_marks.FindLastIndex(mark => mark.Index <= index) + 1)..];
        }
    }

    /// <summary>
    /// Returns the first mark at or after the given revision; null if the revision is not applied yet.
    /// </summary>
    public LogMark? Of(long revision)
    {
        lock (_lock)
        {
            return _marks.FindIndex(mark => mark.Revision >= revision) is >= 0 and var at ? _marks[at] : null;
        }
    }

    /// <summary>Returns the last mark at or before the given Unix time, or the first mark if all are later.</summary>
    /// <returns>The mark, and whether its revision was the store's revision at that time, to within a second.</returns>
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
    /// Detects from the leader's messages which entries will be applied long after their commit: after an election,
    /// after the leader was silent, or while this node lags.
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

        // After a silence, the messages that waited in buffers arrive in a burst. Treat the commits that they report as
        // late.
        if (_lastContact is { } contact && contact.Term == message.Term && now - contact.At > SilenceMax)
        {
            _backlogUntil = now + SampleInterval;
        }

        // A heartbeat's commit index is capped at this node's log, so only an append reveals how far behind the node
        // is.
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
    /// Records that the entries up to this index are applied late, so that their apply time does not indicate their
    /// commit time.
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

            // Entries of an earlier term are treated as applied late, since their leader may have acknowledged them to
            // its clients at any earlier time.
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
