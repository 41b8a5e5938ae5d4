namespace Kvorum.Raft;

/// <summary>Estimates the number of bytes between two log indexes, to within <paramref name="strideBytes"/>.</summary>
internal sealed class LogSizes(long strideBytes)
{
    /// <summary>
    /// Pairs of an index and the total bytes before it, sampled about every <c>strideBytes</c> bytes.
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
    /// Returns the index up to which to truncate so that about <paramref name="bytes"/> remain before
    /// <paramref name="last"/>, or 0 if the log is smaller.
    /// </summary>
    public LogIndex TruncationIndexFor(LogIndex last, long bytes)
    {
        var end = _samples.FindLast(sample => sample.Index <= last).Before;
        return _samples.FindLast(sample => end - sample.Before >= bytes && sample.Index <= last).Index;
    }
}
