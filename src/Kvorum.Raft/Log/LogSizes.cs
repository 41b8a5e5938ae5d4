namespace Kvorum.Raft;

/// <summary>How many bytes lie between two places of a log, to within <paramref name="strideBytes"/>.</summary>
internal sealed class LogSizes(long strideBytes)
{
    /// <summary>The running total before an entry, noted once per stride.</summary>
    private readonly List<(LogIndex Index, long Before)> _marks = [];

    /// <summary>Encoded bytes of all entries added.</summary>
    public long Total { get; private set; }

    public void Add(in LogEntry entry)
    {
        // An entry at or below a mark replaces the tail.
        while (_marks.Count > 0 && _marks[^1].Index >= entry.Index)
        {
            Total = _marks[^1].Before;
            _marks.RemoveAt(_marks.Count - 1);
        }

        if (_marks.Count == 0 || Total - _marks[^1].Before >= strideBytes)
        {
            _marks.Add((entry.Index, Total));
        }

        Total += EntryCodec.Size(entry);
    }

    public void Forget(LogIndex upTo) => _marks.RemoveAll(mark => mark.Index <= upTo);

    /// <summary>
    /// Where to cut so that about <paramref name="bytes"/> remain up to <paramref name="last"/>; 0 if there are fewer.
    /// </summary>
    public LogIndex CutFor(LogIndex last, long bytes)
    {
        var end = _marks.FindLast(mark => mark.Index <= last).Before;
        return _marks.FindLast(mark => end - mark.Before >= bytes && mark.Index <= last).Index;
    }
}
