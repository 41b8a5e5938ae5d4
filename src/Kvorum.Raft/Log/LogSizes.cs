namespace Kvorum.Raft;

/// <summary>Estimates the number of bytes between two log indexes, to within <paramref name="strideBytes"/>.</summary>
internal sealed class LogSizes(long strideBytes)
{
    /// <summary>
    /// Samples of the log, taken about every <c>strideBytes</c> bytes. Each has an entry's index and the total size of
    /// the entries before it.
    /// </summary>
    private readonly List<(LogIndex Index, long Before)> _samples = [];

    /// <summary>Encoded bytes of all entries added.</summary>
    public long Total { get; private set; }

    public void Add(in LogEntry entry)
    {
        // An entry at or below a sampled index replaces the log's tail, so drop the samples of that tail.
        while (_samples.Count > 0 && _samples[^1].Index >= entry.Index)
        {
            Total = _samples[^1].Before;
            _samples.RemoveAt(_samples.Count - 1);
        }

        if (_samples.Count == 0 || Total - _samples[^1].Before >= strideBytes)
        {
            _samples.Add((entry.Index, Total));
        }

        Total += EntryCodec.Size(entry);
    }

    public void Forget(LogIndex upTo) => _samples.RemoveAll(sample => sample.Index <= upTo);

    /// <summary>
    /// Returns the index up to which the start of the log can be discarded, so that about <paramref name="bytes"/>
    /// bytes remain before <paramref name="last"/>. Returns 0 if the log is already smaller than that.
    /// </summary>
    public LogIndex TruncationIndexFor(LogIndex last, long bytes)
    {
        var end = _samples.FindLast(sample => sample.Index <= last).Before;
        return _samples.FindLast(sample => end - sample.Before >= bytes && sample.Index <= last).Index;
    }
}
