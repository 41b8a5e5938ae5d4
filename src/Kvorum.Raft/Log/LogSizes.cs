namespace Kvorum.Raft;

/// <summary>Estimates the number of bytes between two log indexes, to within <paramref name="strideBytes"/>.</summary>
internal sealed class LogSizes(long strideBytes)
{
    /// <summary>Samples of the running total before an entry, one per stride.</summary>
    private readonly List<(LogIndex Index, long Before)> _marks = [];

    /// <summary>Encoded bytes of all entries added.</summary>
    public long Total { get; private set; }

    public void Add(in LogEntry entry)
    {
        // An entry at or below a sampled index replaces the log's tail, so drop the samples of that tail.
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
    /// Returns the index up to which to truncate so that about <paramref name="bytes"/> remain before
    /// <paramref name="last"/>, or 0 if the log is smaller.
    /// </summary>
    public LogIndex CutFor(LogIndex last, long bytes)
    {
        var end = _marks.FindLast(mark => mark.Index <= last).Before;
        return _marks.FindLast(mark => end - mark.Before >= bytes && mark.Index <= last).Index;
    }
}
