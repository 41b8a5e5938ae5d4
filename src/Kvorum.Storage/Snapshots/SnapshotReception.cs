using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// Stores one incoming snapshot, with a metadata file that identifies it, so that an interrupted transfer can resume.
/// </summary>
/// <remarks>
/// The data need not be durable until it is complete, since the checksums detect any damage from a crash.
/// </remarks>
internal sealed class SnapshotReception
{
    private readonly IDisk _disk;
    private readonly GroupId _group;
    private readonly string _metadataPath;
    private readonly byte[] _start = new byte[SnapshotFormat.FormatBytes];
    private SnapshotDescriptor? _snapshot;
    private IDiskFile? _file;
    private ulong _length;

    /// <summary>The number of bytes that were received before this process started.</summary>
    private ulong _resumedBytes;

    /// <summary>Resumes an earlier process's transfer, if its metadata file is readable.</summary>
    public SnapshotReception(IDisk disk, string pathPrefix, GroupId group)
    {
        _disk = disk;
        _group = group;
        _metadataPath = pathPrefix + ".meta";
        BytesPath = pathPrefix + ".tmp";
        try
        {
            if (!TryResume())
            {
                Drop();
            }
        }
        catch (IOException e) when (DiskErrors.IsUnreadable(e))
        {
            Drop(); // Discard the partial file. The leader will send the snapshot again.
        }
    }

    public string BytesPath { get; }

    public ulong LengthOf(SnapshotDescriptor snapshot) => snapshot == _snapshot ? _length : 0;

    /// <summary>
    /// Whether the incoming snapshot consists of the storage engine's database files. Returns false until enough of the
    /// snapshot's header has arrived.
    /// </summary>
    public bool HoldsFiles(SnapshotDescriptor snapshot) =>
        snapshot == _snapshot && _length >= (ulong)_start.Length && SnapshotFormat.FormatOf(_start) is BodyFormat.Files;

    /// <summary>
    /// Appends those bytes of a chunk that directly follow the bytes already stored. Duplicate bytes, and chunks that
    /// would leave a gap, are ignored.
    /// </summary>
    /// <returns>The offset of the first byte that is not stored yet.</returns>
    public ulong Add(SnapshotDescriptor snapshot, ulong offset, ReadOnlySpan<byte> data)
    {
        if (snapshot != _snapshot)
        {
            Drop();
            Start(snapshot);
        }

        if (offset > _length || offset + (ulong)data.Length <= _length)
        {
            return _length;
        }

        data = data[(int)(_length - offset)..];
        data = data[..(int)Math.Min((ulong)data.Length, snapshot.Length - _length)];
        _file ??= _disk.Open(BytesPath, create: true);
        SnapshotFormat.WritePart(_file, data, (long)_length);
        if (_length < (ulong)_start.Length)
        {
            data[..Math.Min(data.Length, _start.Length - (int)_length)].CopyTo(_start.AsSpan((int)_length));
        }

        _length += (ulong)data.Length;
        return _length;
    }

    /// <summary>
    /// Syncs the received file and verifies that it is the complete <paramref name="snapshot"/>. Otherwise deletes it
    /// and returns false.
    /// </summary>
    public bool TryComplete(SnapshotDescriptor snapshot)
    {
        if (snapshot != _snapshot || _length != snapshot.Length || HoldsFiles(snapshot) || !IsIntact(snapshot))
        {
            Drop();
            return false;
        }

        return true;
    }

    /// <summary>
    /// Abandons the transfer if the incoming snapshot ends at or before <paramref name="index"/>, which an existing
    /// snapshot already covers.
    /// </summary>
    public void DropIfCovered(LogIndex index)
    {
        if (_snapshot is { } snapshot && snapshot.LastIncluded.Index <= index)
        {
            Drop();
        }
    }

    /// <summary>Forgets the transfer and removes its files.</summary>
    public void Drop()
    {
        _file?.Dispose();
        _file = null;
        _snapshot = null;
        _length = 0;
        _resumedBytes = 0;
        _disk.Delete(_metadataPath);
        _disk.Delete(BytesPath);
    }

    private bool IsIntact(SnapshotDescriptor snapshot)
    {
        _file ??= _disk.Open(BytesPath, create: false);
        try
        {
            Rewrite(_file);
            _file.Sync();
            _file.Dispose();
            _file = null;
            using var reader = new SnapshotReader(_disk.Open(BytesPath, create: false), _group, snapshot);
            reader.ReadToEnd();
            return true;
        }
        catch (IOException e) when (e is SnapshotCorruptException || DiskErrors.IsUnreadable(e))
        {
            return false;
        }
    }

    /// <summary>
    /// Rewrites the bytes that an earlier process received. If that process had a failed sync, the page cache may hold
    /// bytes that never reached the disk, and only a new write marks them dirty again.
    /// </summary>
    private void Rewrite(IDiskFile file)
    {
        var buffer = new byte[_resumedBytes == 0 ? 0 : SnapshotFormat.ChunkBytes];
        for (ulong offset = 0; offset < _resumedBytes;)
        {
            var left = (int)Math.Min((ulong)buffer.Length, _resumedBytes - offset);
            var count = file.Read(buffer.AsSpan(0, left), (long)offset);
            if (count == 0)
            {
                return; // The file has shrunk, which the checksums will detect.
            }

            SnapshotFormat.WritePart(file, buffer.AsSpan(0, count), (long)offset);
            offset += (ulong)count;
        }

        _resumedBytes = 0;
    }

    private void Start(SnapshotDescriptor snapshot)
    {
        using (var meta = _disk.Open(_metadataPath, create: true))
        {
            meta.SetLength(0);
            meta.Write(SnapshotFormat.WriteMetadata(_group, snapshot), 0);
        }

        _file = _disk.Open(BytesPath, create: true);
        _file.SetLength(0);
        _snapshot = snapshot;
    }

    private bool TryResume()
    {
        if (!_disk.Exists(_metadataPath) || !_disk.Exists(BytesPath))
        {
            return false;
        }

        using (var meta = _disk.Open(_metadataPath, create: false))
        {
            var bytes = new byte[SnapshotFormat.MetadataBytesMax];
            if (!SnapshotFormat.TryReadMetadata(bytes.AsSpan(0, meta.Read(bytes, 0)), _group, out _snapshot))
            {
                return false;
            }
        }

        _file = _disk.Open(BytesPath, create: false);
        _length = (ulong)_file.Length;
        _resumedBytes = _length;
        _file.Read(_start, 0);
        return _length <= _snapshot.Length;
    }
}
