using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server.Mirror;

/// <summary>
/// Used while Redis is out of memory, to decide when to retry a full resynchronization. The data may fit again if the
/// store is currently no larger than it was at the revision that Redis holds. Measuring the size scans every row, so
/// the checks are rate-limited.
/// </summary>
internal sealed class StoreSize(IServerKvorum kvorum, TimeProvider time)
{
    /// <summary>The pause after each scan, as a multiple of the scan's duration.</summary>
    private const int PauseFactor = 20;

    private long _mirroredRevision;
    private long _mirroredBytes;
    private long _countedRevision;
    private long _countedAt;
    private TimeSpan _pause;

    /// <param name="revision">The revision that Redis holds.</param>
    public bool HasShrunkSince(long revision, CancellationToken cancel)
    {
        var newest = kvorum.Revision;
        if (newest <= revision || newest == _countedRevision || time.GetElapsedTime(_countedAt) < _pause)
        {
            return false;
        }

        var began = time.GetTimestamp();
        if (_mirroredRevision != revision)
        {
            if (BytesOf(revision, long.MaxValue, cancel) is not { } bytes)
            {
                return false;
            }

            _mirroredRevision = revision;
            _mirroredBytes = bytes;
        }

        var now = BytesOf(newest, _mirroredBytes, cancel);
        _countedRevision = newest;
        _countedAt = time.GetTimestamp();
        _pause = PauseFactor * time.GetElapsedTime(began, _countedAt);
        return now <= _mirroredBytes;
    }

    /// <summary>
    /// Sums the bytes of all keys and values at a revision, stopping early once the limit is exceeded.
    /// </summary>
    /// <returns>Null when the revision is compacted.</returns>
    private long? BytesOf(long revision, long bytesMax, CancellationToken cancel)
    {
        var bytes = 0L;
        for (var from = new byte[1]; from is not null && bytes <= bytesMax;)
        {
            cancel.ThrowIfCancellationRequested();
            using var view = kvorum.OpenView();
            if (view.CompactedRevision > revision)
            {
                return null;
            }

            var counter = new Counter { Bytes = bytes };
            view.Scan(KeyRange.From(from), revision, ref counter);
            bytes = counter.Bytes;
            from = counter.Next;
        }

        return bytes;
    }

    private struct Counter : IRowVisitor
    {
        private int _lookedAt;

        public long Bytes { get; set; }

        public byte[]? Next { get; private set; }

        public bool Visit(in Row row)
        {
            _lookedAt++;
            if (_lookedAt > MirrorLimits.PageLookedAtMax)
            {
                Next = row.Key.ToArray();
                return false;
            }

            Bytes += row.Key.Length + row.ValueLength;
            return true;
        }
    }
}
