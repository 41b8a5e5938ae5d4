using Kvorum.Protocol.Grpc;
using Kvorum.Storage;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// An unlinked temporary file, which disappears when it is closed or the process dies. It never uses the disk space
/// that is reserved for the log.
/// </summary>
internal sealed class ScratchFile : IDisposable
{
    /// <summary>
    /// The file is synced, and later truncated, in steps of this size. Otherwise the Raft log's syncs would stall while
    /// the kernel writes back the whole file at once, or the disk discards all its blocks.
    /// </summary>
    public const int StepBytes = 8 << 20;

    private const string Name = "etcd-snapshot.tmp";

    /// <summary>Serializes creation, because all scratch files have the same name until they are unlinked.</summary>
    private static readonly Lock Naming = new();

    private readonly IDiskFile _file;
    private readonly string _directory;
    private readonly long _reservedBytes;
    private int _isDisposed;

    /// <param name="reservedBytes">The disk space that appends must leave free.</param>
    /// <param name="disk">Null for the real file system.</param>
    public ScratchFile(string directory, long reservedBytes, IDisk? disk = null)
    {
        disk ??= new FileDisk();
        _directory = directory;
        _reservedBytes = reservedBytes;
        var path = Path.Combine(directory, Name);
        lock (Naming)
        {
            _file = disk.Open(path, create: true);
            disk.Delete(path); // The name is removed at once, even on Windows; the open file stays usable.
        }
    }

    public long Length { get; private set; }

    /// <exception cref="GrpcException">ResourceExhausted: there is not enough free disk space.</exception>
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

        _file.Write(bytes, Length);
        if ((Length + bytes.Length) / StepBytes > Length / StepBytes)
        {
            _file.Sync();
        }

        Length += bytes.Length;
    }

    /// <summary>Fills the buffer from the given offset, and throws if the file ends first.</summary>
    public void Read(Span<byte> buffer, long offset)
    {
        var read = _file.Read(buffer, offset);
        if (read < buffer.Length)
        {
            throw new EndOfStreamException(
                $"Scratch file: expected {buffer.Length - read} more bytes at {offset + read}, found its end.");
        }
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
        {
            return;
        }

        try
        {
            for (var steps = (Length - 1) / StepBytes; steps > 0; steps--)
            {
                _file.SetLength(steps * StepBytes);
            }
        }
        catch (IOException)
        {
            // Ignore the failure: closing the file frees the remaining space.
        }

        _file.Dispose();
    }
}
