namespace Kvorum.Storage;

/// <summary>
/// Verifies one segment's records, and decides whether they stop at its true end or at corruption
/// (docs/internals/formats.md, "Opening").
/// </summary>
/// <param name="scan">The segment's scan, which is advanced over the intact records.</param>
/// <param name="next">The header of the segment after this one; null when this is the newest.</param>
internal sealed class WalSegmentCheck(WalScan scan, WalSegmentHeader? next)
{
    /// <summary>
    /// After an invalid record, the rest of the segment is searched for valid records. That search checksums at most
    /// this many times the segment's size.
    /// </summary>
    private const int SearchFactorMax = 4;

    private string Path => scan.Segment.File.Path;

    /// <exception cref="WalCorruptException">Data that was once durable is corrupt or missing.</exception>
    public void Run()
    {
        Walk();
        if (next is { } header)
        {
            CheckAgainst(header);
        }
        else if (scan.IsSealed)
        {
            throw new WalCorruptException(
                Path, scan.End, "the segment after this one, which a record here says exists", "no such file");
        }
        else
        {
            SearchForProof();
        }
    }

    /// <summary>
    /// Advances the scan over the intact records, up to the first invalid record or the <c>Sealed</c> record that ends
    /// the segment.
    /// </summary>
    /// <exception cref="WalCorruptException">
    /// An intact record's <c>Previous</c> checksum does not match the record before it.
    /// </exception>
    public void Walk()
    {
        while (scan.TryReadAt(scan.End, out var record) && scan.IsIntact(record))
        {
            if (record.Previous != scan.Chain)
            {
                throw new WalCorruptException(
                    Path, scan.End, $"a record that follows {scan.Chain:x8}", $"one that follows {record.Previous:x8}");
            }

            if (record.Type == WalRecordType.Sealed)
            {
                scan.IsSealed = true;
                return;
            }

            if (record.Type == WalRecordType.Checkpoint
                && record.Length == WalRecordHeader.Bytes + WalBodies.CheckpointBytes)
            {
                scan.FirstSegment = WalBodies.ReadCheckpoint(scan.BodyOf(record).Span).FirstSegment;
            }

            scan.Last = record;
            scan.End += record.PaddedLength;
        }
    }

    private void CheckAgainst(WalSegmentHeader header)
    {
        if (scan.End != header.PreviousEnd || scan.Chain != header.PreviousChain)
        {
            throw new WalCorruptException(
                Path, Math.Min(scan.End, header.PreviousEnd),
                $"records up to {header.PreviousEnd} with checksum {header.PreviousChain:x8}, "
                + $"as segment {header.Sequence} says",
                $"whole records up to {scan.End} with checksum {scan.Chain:x8}");
        }
    }

    /// <summary>
    /// Searches past the invalid bytes for a record that was written after those bytes had been synced, and throws if
    /// it finds one. Such a record proves that the invalid bytes are corruption rather than a torn write. The method
    /// also throws if the search exceeds its work limit.
    /// </summary>
    private void SearchForProof()
    {
        var written = scan.FindWritten();
        var budget = SearchFactorMax * scan.Segment.Size;
        for (var offset = scan.End + WalRecordHeader.Alignment; offset < written; offset += WalRecordHeader.Alignment)
        {
            // 'written' is the end of the non-zero data. A record must start before it, but may extend beyond it,
            // because a record may end in zeros.
            if (!scan.TryReadAt(offset, out var record) || record.Horizon <= scan.End)
            {
                continue;
            }

            budget -= record.PaddedLength;
            if (budget < 0 || scan.IsIntact(record))
            {
                throw new WalCorruptException(
                    Path, scan.End, "a whole record, because it had been synced before a later one was written",
                    $"damage; the later record is at {offset}");
            }
        }
    }
}
