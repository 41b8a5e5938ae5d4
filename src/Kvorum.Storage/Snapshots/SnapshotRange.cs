using System.Buffers;
using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>Reads a range of raw bytes from a snapshot file, and verifies the checksums that cover it.</summary>
internal static class SnapshotRange
{
    private const int FrameBytes = SnapshotFormat.FrameBytes;

    /// <summary>
    /// Reads <paramref name="count"/> bytes at <paramref name="offset"/>. The range must lie within the file.
    /// </summary>
    /// <exception cref="SnapshotCorruptException">The header or the range is corrupt.</exception>
    public static byte[] Read(IDiskFile file, GroupId group, SnapshotDescriptor snapshot, long offset, int count)
    {
        if ((ulong)file.Length != snapshot.Length)
        {
            throw new SnapshotCorruptException(file.Path, file.Length, $"{snapshot.Length} bytes were expected");
        }

        // Use pooled buffers, because a large snapshot needs many reads of the same size.
        var header = LargeArray.Rent(SnapshotFormat.HeaderBytesIn(file));
        byte[] bytes = [];
        try
        {
            var read = Read(file, header.AsSpan(0, SnapshotFormat.HeaderBytesIn(file)), 0);
            var wrong = SnapshotFormat.ReadHeader(
                header.AsSpan(0, read), group, out var lastIncluded, out var membership, out var headerBytes,
                out var salt);
            if (wrong is not null || lastIncluded != snapshot.LastIncluded || !snapshot.Membership.Equals(membership))
            {
                throw new SnapshotCorruptException(file.Path, 0, wrong ?? "the header of another snapshot");
            }

            var footerAt = file.Length - SnapshotFormat.FooterBytes;
            var start = FrameStart(offset, headerBytes, footerAt);
            var last = FrameStart(offset + count - 1, headerBytes, footerAt);
            var end = last == 0 ? headerBytes : last == footerAt ? file.Length : Math.Min(last + FrameBytes, footerAt);
            bytes = LargeArray.Rent((int)(end - start));
            var frames = bytes.AsSpan(0, (int)(end - start));
            if (Read(file, frames, start) != frames.Length)
            {
                throw new SnapshotCorruptException(file.Path, start, "the file ends early");
            }

            CheckFrames(file, frames, start, (headerBytes, footerAt), salt, header);
            return LargeArray.Copy(frames.Slice((int)(offset - start), count));
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(header);
            if (bytes.Length > 0)
            {
                ArrayPool<byte>.Shared.Return(bytes);
            }
        }
    }

    private static void CheckFrames(
        IDiskFile file, ReadOnlySpan<byte> frames, long start, (int HeaderBytes, long FooterAt) around, uint salt,
        byte[] header)
    {
        for (var done = 0; done < frames.Length;)
        {
            var position = start + done;
            var length = (int)(FrameEnd(position, around.HeaderBytes, around.FooterAt) - position);
            if (!IsIntact(frames.Slice(done, length), position, around.HeaderBytes, around.FooterAt, salt, header))
            {
                throw new SnapshotCorruptException(file.Path, position, "a part does not match its checksum");
            }

            done += length;
        }
    }

    private static int Read(IDiskFile file, Span<byte> buffer, long offset)
    {
        try
        {
            return file.Read(buffer, offset);
        }
        catch (IOException e) when (DiskErrors.IsUnreadable(e))
        {
            throw new SnapshotCorruptException(file.Path, offset, e.Message) { IsUnreadable = true };
        }
    }

    private static long FrameStart(long offset, int headerBytes, long footerAt) =>
        offset < headerBytes ? 0
        : offset >= footerAt ? footerAt
        : headerBytes + ((offset - headerBytes) / FrameBytes * FrameBytes);

    private static long FrameEnd(long start, int headerBytes, long footerAt) =>
        start == 0 ? headerBytes
        : start == footerAt ? footerAt + SnapshotFormat.FooterBytes
        : Math.Min(start + FrameBytes, footerAt);

    private static bool IsIntact(
        ReadOnlySpan<byte> frame, long position, int headerBytes, long footerAt, uint salt, byte[] header)
    {
        if (position == 0)
        {
            // The first frame is the file's header. Compare it with 'header', which has already been verified.
            return frame.SequenceEqual(header.AsSpan(0, headerBytes));
        }

        var frames = (position - headerBytes + FrameBytes - 1) / FrameBytes;
        if (position == footerAt)
        {
            return SnapshotFormat.IsFooter(
                frame, salt, footerAt - headerBytes - (frames * SnapshotFormat.ChunkHeaderBytes));
        }

        var dataBytes = frame.Length - SnapshotFormat.ChunkHeaderBytes;
        return dataBytes > 0 && SnapshotFormat.ChunkLength(frame) == dataBytes
            && SnapshotFormat.IsChunk(frame, salt, frames * SnapshotFormat.ChunkBytes, dataBytes);
    }
}
