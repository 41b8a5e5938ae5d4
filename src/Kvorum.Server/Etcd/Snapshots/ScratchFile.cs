using Kvorum.Protocol.Grpc;
using Kvorum.Storage;
using Microsoft.Win32.SafeHandles;

namespace Kvorum.Server.Etcd.Snapshots;

/// <summary>
/// A file without a name: it is gone when it is closed, and when the process ends, however that ends. It never takes
/// the room that the log needs.
/// </summary>
internal sealed class ScratchFile : IDisposable
{
    private const string Name = "etcd-snapshot.tmp";

    /// <summary>Two that open at the same time must not meet in the moment in which the file has a name.</summary>
    private static readonly Lock Naming = new();

    private readonly SafeFileHandle _file;
    private readonly string _directory;
    private readonly long _reservedBytes;

    /// <param name="reservedBytes">What stays free on the disk, whatever is written here.</param>
    public ScratchFile(string directory, long reservedBytes)
    {
        _directory = directory;
        _reservedBytes = reservedBytes;
        var path = Path.Combine(directory, Name);
        lock (Naming)
        {
            // Not truncated: ext4 would then write it all to the disk when it is closed, and delay the log's syncs.
            _file = File.OpenHandle(
                path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.Read | FileShare.Delete);
            new FileDisk().Delete(path); // Frees the name at once, also on Windows.
        }
    }

    public long Length { get; private set; }

    /// <exception cref="GrpcException">ResourceExhausted: the disk has no room to spare.</exception>
    public void Append(ReadOnlySpan<byte> bytes)
    {
        var free = DiskSpace.Of(_directory).FreeBytes;
        if (free - bytes.Length < _reservedBytes)
        {
            throw new GrpcException(
                GrpcStatusCode.ResourceExhausted,
                "kvorum: preparing a snapshot needs temporary disk space on the node; expected "
                + $"{_reservedBytes + bytes.Length} free bytes, found {free}");
        }

        RandomAccess.Write(_file, bytes, Length);
        Length += bytes.Length;
    }

    /// <summary>Fills the buffer, which must not reach over the end.</summary>
    public void Read(Span<byte> buffer, long offset)
    {
        while (buffer.Length > 0)
        {
            var read = RandomAccess.Read(_file, buffer, offset);
            if (read == 0)
            {
                throw new EndOfStreamException(
                    $"Scratch file: expected {buffer.Length} more bytes at {offset}, found its end.");
            }

            buffer = buffer[read..];
            offset += read;
        }
    }

    public void Dispose() => _file.Dispose();
}
