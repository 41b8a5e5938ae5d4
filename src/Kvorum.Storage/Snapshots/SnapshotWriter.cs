using System.Buffers;
using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>Writes a snapshot's body. Dispose without <see cref="Publish"/> removes the temporary file.</summary>
public sealed class SnapshotWriter : IDisposable
{
    private readonly SnapshotStore _store;
    private readonly string _path;
    private readonly IDiskFile _file;
    private readonly EntryId _lastIncluded;
    private readonly Membership _membership;
    private readonly uint _salt;
    private readonly bool _isFiles;
    private readonly byte[] _chunk = LargeArray.Rent(SnapshotFormat.FrameBytes);
    private readonly CompressedBody? _compressed;
    private readonly Action<ReadOnlySpan<byte>> _append;
    private int _chunkLength;
    private long _storedBytes;
    private long _position;
    private uint _register = uint.MaxValue;
    private bool _isDone;

    internal SnapshotWriter(
        SnapshotStore store, string path, EntryId lastIncluded, Membership membership, BodyFormat format)
    {
        _store = store;
        _path = path;
        _lastIncluded = lastIncluded;
        _membership = membership;
        _file = store.Disk.Open(path, create: true);
        _isFiles = format is BodyFormat.Files;
        _compressed = format is BodyFormat.Compressed ? new CompressedBody() : null;
        _append = Append;
        try
        {
            _file.SetLength(0);
            Put(SnapshotFormat.WriteHeader(store.Group, lastIncluded, membership, format, out _salt));
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>Bytes of the body written so far, before compression.</summary>
    public long BodyBytes { get; private set; }

    /// <summary>Appends bytes of the body.</summary>
    /// <exception cref="IOException">
    /// The write failed, for example on a full disk. Dispose the writer; the older snapshot stays valid.
    /// </exception>
    public void Write(ReadOnlySpan<byte> bytes)
    {
        ObjectDisposedException.ThrowIf(_isDone, this);
        BodyBytes += bytes.Length;
        if (_compressed is null)
        {
            Append(bytes);
        }
        else
        {
            _compressed.Write(bytes, _append);
        }
    }

    /// <summary>
    /// Completes the file, syncs and renames it, and syncs the directory. When this returns, the snapshot survives a
    /// power failure.
    /// </summary>
    /// <exception cref="SyncFailedException">The data may not be on disk, so the node must stop.</exception>
    public SnapshotDescriptor Publish()
    {
        ObjectDisposedException.ThrowIf(_isDone, this);
        _compressed?.Flush(_append);
        if (_chunkLength > 0)
        {
            PutChunk();
        }

        var footer = new byte[SnapshotFormat.FooterBytes];
        SnapshotFormat.WriteFooter(footer, _salt, _storedBytes, ~_register);
        Put(footer);
        var snapshot = new SnapshotDescriptor(_lastIncluded, _membership, (ulong)_position, ~_register);
        if (_isFiles)
        {
            _store.PublishFiles(_path, snapshot);
        }
        else
        {
            _file.Sync();
            _store.Publish(_path, snapshot);
        }

        Close();
        _store.Finished();
        return snapshot;
    }

    public void Dispose()
    {
        if (!_isDone)
        {
            Close();
            try
            {
                _store.Disk.Delete(_path);
            }
            catch (IOException)
            {
                // Do not hide the error that aborted the write. The next writer or the next startup removes the file.
            }

            _store.Finished();
        }
    }

    private void Close()
    {
        _isDone = true;
        _file.Dispose();
        _compressed?.Dispose();
        ArrayPool<byte>.Shared.Return(_chunk);
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var count = Math.Min(bytes.Length, SnapshotFormat.ChunkBytes - _chunkLength);
            bytes[..count].CopyTo(_chunk.AsSpan(SnapshotFormat.ChunkHeaderBytes + _chunkLength));
            bytes = bytes[count..];
            _chunkLength += count;
            _storedBytes += count;
            if (_chunkLength == SnapshotFormat.ChunkBytes)
            {
                PutChunk();
            }
        }
    }

    private void PutChunk()
    {
        SnapshotFormat.WriteChunkHeader(_chunk, _salt, _storedBytes - _chunkLength, _chunkLength);
        Put(_chunk.AsSpan(0, SnapshotFormat.ChunkHeaderBytes + _chunkLength));
        _chunkLength = 0;
    }

    private void Put(ReadOnlySpan<byte> bytes)
    {
        SnapshotFormat.WritePart(_file, bytes, _position);
        _position += bytes.Length;
        _register = Crc32C.Continue(_register, bytes);
    }
}
