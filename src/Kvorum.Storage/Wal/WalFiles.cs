using System.Buffers;

namespace Kvorum.Storage;

/// <summary>
/// Creates and deletes segment files. A new file is zero-filled and synced before it gets its final name.
/// </summary>
/// <remarks>
/// The log's writer calls <see cref="Create"/>, and one other thread may call <see cref="PrepareSpare"/> to preallocate
/// the next segment. The lock guards only the state of that spare, and is not held while it is filled.
/// </remarks>
internal sealed class WalFiles(IDisk disk, string directory, WalOptions options)
{
    /// <summary>
    /// The size of each write that zero-fills a segment. It is small because Linux sizes page cache folios by the write
    /// that creates them, and every later sync has to process a whole folio.
    /// </summary>
    private const int ZeroBytesPerWrite = 64 * 1024;

    private static readonly byte[] Zeros = new byte[ZeroBytesPerWrite]; // Never modified.

    /// <summary>
    /// How many bytes of zeros are written to a new segment file between syncs. Syncing in parts means that a sync of
    /// the log never has to wait for an entire segment of zeros to be flushed.
    /// </summary>
    private const int ZeroBytesPerSync = 8 * 1024 * 1024;

    /// <summary>
    /// How many bytes of zeros are written to the spare segment between syncs. It is small because the spare is filled
    /// in the background, and a concurrent sync of the log may have to wait for this much data.
    /// </summary>
    private const int SpareBytesPerSync = 1024 * 1024;

    private const string SpareName = "spare";
    private const string SpareTemporaryName = "spare.tmp";

    private readonly Lock _gate = new();
    private readonly List<(string Name, ulong Sequence, long Size)> _ready = [];
    private ulong _nextSequence;
    private long _spareBytes;
    private bool _hasSpare;
    private bool _isPreparing;

    public string Directory => directory;

    public bool NeedsSpare
    {
        get
        {
            lock (_gate)
            {
                return !_hasSpare && !_isPreparing;
            }
        }
    }

    public long SpareBytes
    {
        get
        {
            lock (_gate)
            {
                return _hasSpare ? _spareBytes : 0;
            }
        }
    }

    public long NextBytes
    {
        get
        {
            lock (_gate)
            {
                return options.SegmentBytesOf(_nextSequence);
            }
        }
    }

    public string PathOf(string name) => Path.Combine(directory, name);

    /// <summary>
    /// Deletes the temporary files of an interrupted startup or segment rotation, and the spare segment unless it is
    /// intact.
    /// </summary>
    /// <param name="newest">The log's newest segment; 0 for a new log.</param>
    public void CleanUp(ulong newest)
    {
        _nextSequence = newest + 1;
        _spareBytes = options.SegmentBytesOf(_nextSequence);
        foreach (var name in disk.List(directory))
        {
            if (name.EndsWith(".tmp", StringComparison.Ordinal))
            {
                disk.Delete(PathOf(name));
            }
            else if (name == SpareName)
            {
                _hasSpare = IsZeroFilled(PathOf(name));
                if (!_hasSpare)
                {
                    disk.Delete(PathOf(name));
                }
            }
        }
    }

    /// <summary>
    /// Preallocates the spare segment if there is none. A failure leaves the existing segments unchanged.
    /// </summary>
    public void PrepareSpare()
    {
        lock (_gate)
        {
            if (_hasSpare || _isPreparing)
            {
                return;
            }

            _isPreparing = true;
            _spareBytes = options.SegmentBytesOf(_nextSequence);
        }

        var isMade = false;
        try
        {
            Fill(SpareTemporaryName, _spareBytes, SpareBytesPerSync);
            disk.Rename(PathOf(SpareTemporaryName), PathOf(SpareName));
            disk.SyncDirectory(directory);
            isMade = true;
        }
        finally
        {
            lock (_gate)
            {
                _hasSpare = isMade;
                _isPreparing = false;
            }
        }
    }

    /// <summary>
    /// Prepares a zero-filled file for a segment, using the spare if possible. If the disk is full, the call can be
    /// retried, and files prepared earlier are kept.
    /// </summary>
    public void MakeReady(in WalSegmentHeader header)
    {
        var sequence = header.Sequence;
        var size = header.Size;
        if (_ready.Exists(file => file.Sequence == sequence && file.Size == size))
        {
            return;
        }

        var name = "next-" + WalSegment.NameOf(sequence) + ".tmp";
        if (!TryTakeSpare(sequence, size, name))
        {
            Fill(name, size, ZeroBytesPerSync);
        }

        _ready.Add((name, sequence, size));
    }

    /// <summary>
    /// Durably creates the segment that <paramref name="header"/> describes. The call may be retried.
    /// </summary>
    public WalSegment Create(in WalSegmentHeader header)
    {
        MakeReady(header);
        var sequence = header.Sequence;
        var ready = _ready.FindIndex(file => file.Sequence == sequence);
        var from = _ready[ready].Name;
        var name = WalSegment.NameOf(sequence);
        Span<byte> bytes = stackalloc byte[WalSegmentHeader.Bytes];
        var salt = header.Write(bytes);
        if (from != name)
        {
            using (var file = disk.Open(PathOf(from), create: false))
            {
                file.Write(bytes, 0);
                file.Sync();
            }

            disk.Rename(PathOf(from), PathOf(name));
            _ready[ready] = (name, sequence, header.Size);
        }

        disk.SyncDirectory(directory);

        var segment = new WalSegment(disk.Open(PathOf(name), create: false), sequence, header.Size, salt);
        _ready.RemoveAll(file => file.Sequence <= sequence);
        return segment;
    }

    /// <summary>Deletes segment files, lowest first, and makes that durable.</summary>
    public void Delete(IReadOnlyList<ulong> sequences)
    {
        foreach (var sequence in sequences)
        {
            disk.Delete(PathOf(WalSegment.NameOf(sequence)));
        }

        disk.SyncDirectory(directory);
    }

    /// <summary>Durably moves all segments into <paramref name="aside"/>, replacing its contents.</summary>
    public void SetAside(string aside)
    {
        disk.CreateDirectory(aside);
        foreach (var name in disk.List(aside))
        {
            disk.Delete(Path.Combine(aside, name));
        }

        foreach (var name in disk.List(directory))
        {
            if (WalSegment.TryParseName(name, out _))
            {
                FileMoves.SetAside(disk, PathOf(name), Path.Combine(aside, name));
            }
        }

        disk.SyncDirectory(aside);
        disk.SyncDirectory(directory);
    }

    /// <returns>
    /// True if the preallocated spare file was renamed to <paramref name="name"/> and is ready for use. False if the
    /// caller must create and fill the file itself. A spare that was allocated for another segment size is renamed even
    /// then, and the caller overwrites it.
    /// </returns>
    private bool TryTakeSpare(ulong sequence, long size, string name)
    {
        lock (_gate)
        {
            _nextSequence = Math.Max(_nextSequence, sequence + 1);
            if (!_hasSpare || (size != _spareBytes && _spareBytes == options.SegmentBytes))
            {
                return false;
            }

            // Rename the preallocated spare file immediately to free SpareName. The next spare may be created under
            // that name before this file has become a segment.
            disk.Rename(PathOf(SpareName), PathOf(name));
            _hasSpare = false;
            return size == _spareBytes;
        }
    }

    private void Fill(string name, long size, int bytesPerSync)
    {
        var path = PathOf(name);
        try
        {
            using var file = disk.Open(path, create: true);
            file.SetLength(0);
            var zeros = Zeros.AsSpan(0, (int)Math.Min(size, ZeroBytesPerWrite));
            for (long offset = 0, unsynced = 0; offset < size;)
            {
                var count = (int)Math.Min(zeros.Length, size - offset);
                file.Write(zeros[..count], offset);
                offset += count;
                unsynced += count;
                if (unsynced >= bytesPerSync)
                {
                    file.Sync();
                    unsynced = 0;
                }
            }

            file.Sync();
        }
        catch (IOException)
        {
            // Free the space that the failed attempt used.
            TryDelete(path);
            throw;
        }
    }

    private void TryDelete(string path)
    {
        try
        {
            disk.Delete(path);
        }
        catch (IOException)
        {
            // Do not hide the original exception. The next startup deletes the file.
        }
    }

    private bool IsZeroFilled(string path)
    {
        using var file = disk.Open(path, create: false);
        if (file.Length != _spareBytes)
        {
            return false;
        }

        var size = (int)Math.Min(_spareBytes, ZeroBytesPerWrite);
        var buffer = LargeArray.Rent(size);
        try
        {
            for (long offset = 0; offset < _spareBytes;)
            {
                var count = file.Read(buffer.AsSpan(0, size), offset);
                if (count == 0 || buffer.AsSpan(0, count).ContainsAnyExcept((byte)0))
                {
                    return false;
                }

                offset += count;
            }

            return true;
        }
        catch (IOException e) when (DiskErrors.IsUnreadable(e))
        {
            return false; // The preallocated spare segment holds no data, so a read error need not prevent startup.
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }
}
