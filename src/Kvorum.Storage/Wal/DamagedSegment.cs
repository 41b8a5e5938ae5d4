using System.Buffers.Binary;
using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>Opens a segment that may be truncated, have unreadable sectors, or have lost its header.</summary>
internal static class DamagedSegment
{
    /// <param name="owner">The expected cluster and node, or null to accept a segment of any node.</param>
    /// <returns>A scan of the segment. If the segment's header is corrupt, the scan has a default header.</returns>
    /// <exception cref="DataDirectoryException">An intact header names another cluster, node or version.</exception>
    public static WalScan Open(IDiskFile stored, ulong sequence, WalOptions? owner, WalWindow window)
    {
        var file = new ZeroedWhereUnreadable(stored);
        var size = Math.Min(stored.Length, WalOptions.SegmentBytesMax);
        var front = new byte[WalSegmentHeader.Bytes];
        file.Read(front, 0);
        owner ??= new WalOptions
        {
            ClusterId = BinaryPrimitives.ReadUInt64LittleEndian(front.AsSpan(WalSegmentHeader.ClusterAt)),
            Node = new NodeId(BinaryPrimitives.ReadUInt64LittleEndian(front.AsSpan(WalSegmentHeader.NodeAt))),
        };
        try
        {
            var statedSize = BinaryPrimitives.ReadInt64LittleEndian(front.AsSpan(WalSegmentHeader.SizeAt));
            var header = WalSegmentHeader.Read(file.Path, front, statedSize, owner, sequence, out var salt);
            return new WalScan(new WalSegment(file, sequence, size, salt), header, window);
        }
        catch (WalCorruptException)
        {
            var salt = FindSalt(new WalScan(new WalSegment(file, sequence, size, salt: 0), default, window));
            return new WalScan(new WalSegment(file, sequence, size, salt), default, window);
        }
    }

    /// <summary>
    /// Recovers a segment's salt (the initial CRC value of its records) when the segment header is lost. Derives a
    /// candidate salt from each record's checksum, and accepts the candidate if two consecutive records yield the same
    /// value.
    /// </summary>
    private static uint FindSalt(WalScan scan)
    {
        for (long offset = WalSegmentHeader.Bytes; offset < scan.FindWritten(); offset += WalRecordHeader.Alignment)
        {
            if (scan.TryReadAt(offset, out var first) && scan.TryReadAt(offset + first.PaddedLength, out var next))
            {
                var salt = SaltOf(first);
                if (salt == SaltOf(next))
                {
                    return salt;
                }
            }
        }

        return 0;

        uint SaltOf(in WalRecordHeader record) =>
            Crc32C.StartOf(record.Checksum, scan.Read(record.Offset, record.PaddedLength).Span[4..]);
    }

    /// <summary>Returns zeros for unreadable sectors, so that the records around them can still be read.</summary>
    private sealed class ZeroedWhereUnreadable(IDiskFile file) : IDiskFile
    {
        private const int SectorBytes = 4096;

        public string Path => file.Path;

        public long Length => file.Length;

        public int Read(Span<byte> buffer, long offset)
        {
            try
            {
                return file.Read(buffer, offset);
            }
            catch (IOException e) when (DiskErrors.IsUnreadable(e))
            {
                var first = SectorBytes - (int)(offset % SectorBytes);
                if (buffer.Length <= first)
                {
                    buffer.Clear();
                    return buffer.Length;
                }

                var half = first + ((buffer.Length - first) / SectorBytes / 2 * SectorBytes);
                return Read(buffer[..half], offset) + Read(buffer[half..], offset + half);
            }
        }

        public void Write(ReadOnlySpan<byte> bytes, long offset) => throw new NotSupportedException();

        public void SetLength(long length) => throw new NotSupportedException();

        public void Sync() => throw new NotSupportedException();

        public void Dispose() => file.Dispose();
    }
}
