using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// An open, reference-counted RocksDB database. The engine and each <c>PublishedRocksState</c> hold a reference.
/// Releasing the last reference closes the database.
/// </summary>
internal sealed unsafe class Database
{
    private const string LastLevelOption = "bottommost_compression";
    private const string Lz4 = "kLZ4Compression";

    private readonly string _path;
    private readonly NativeOptions _options;
    private readonly nint _writeOptions;
    private readonly nint _flushOptions;
    private readonly TaskCompletionSource _closed = new();
    private int _holders = 1;
    private long _backgroundErrors;

    public Database(string path, RocksOptions options)
    {
        _path = path;

        // Open with the last level's previous compression (LZ4 or Zstandard). Opening may start a RocksDB compaction,
        // and the free disk space, on which that choice depends, is not known yet.
        var wasFast = options.IsCompressed && SavedOptions.Find(path, LastLevelOption) == Lz4;
        _options = new NativeOptions(options);
        if (wasFast)
        {
            _options.CompressLastLevel(isZstandard: false);
        }

        byte* error = null;
        Handle = Native.rocksdb_open(_options.Handle, path, &error);
        if (wasFast)
        {
            IsLastLevelFast = true;

            // Set the options back to Zstandard now that the database is open. They are also used to write the SST
            // files when a snapshot is loaded.
            _options.CompressLastLevel(isZstandard: true);
        }

        if (error != null)
        {
            _options.Free();
            Status.Check(error, path);
        }

        NewestReads = Native.rocksdb_readoptions_create();
        _flushOptions = Native.rocksdb_flushoptions_create();
        _writeOptions = Native.rocksdb_writeoptions_create();

        // RocksDB's WAL is unnecessary, because unflushed writes are replayed from the Raft log.
        Native.rocksdb_writeoptions_disable_WAL(_writeOptions, 1);
    }

    public nint Handle { get; }

    public nint Options => _options.Handle;

    /// <summary>Read options without a snapshot, which see the latest data.</summary>
    public nint NewestReads { get; }

    /// <summary>Called when corruption is detected, on the thread that detected it.</summary>
    public Action<EngineCorruptException>? Damaged { get; set; }

    /// <summary>
    /// Whether the last level uses LZ4 instead of Zstandard; null if it has used Zstandard ever since the database was
    /// opened.
    /// </summary>
    public bool? IsLastLevelFast { get; private set; }

    public int Holders => Volatile.Read(ref _holders);

    /// <summary>Completes when the database is closed, so that RocksDB no longer accesses the directory.</summary>
    public Task Closed => _closed.Task;

    public void AddReference() => Interlocked.Increment(ref _holders);

    public void Release()
    {
        if (Interlocked.Decrement(ref _holders) > 0)
        {
            return;
        }

        Native.rocksdb_readoptions_destroy(NewestReads);
        Native.rocksdb_flushoptions_destroy(_flushOptions);
        Native.rocksdb_writeoptions_destroy(_writeOptions);
        Native.rocksdb_close(Handle);
        _closed.TrySetResult();
        _options.Free();
    }

    public void Write(Batch batch)
    {
        byte* error = null;
        Native.rocksdb_write(Handle, _writeOptions, batch.Handle, &error);
        Check(error);
        batch.Clear();
    }

    /// <summary>Makes all earlier writes durable in SST files. Thread-safe.</summary>
    public void Flush()
    {
        byte* error = null;
        Native.rocksdb_flush(Handle, _flushOptions, &error);
        Check(error);
    }

    /// <summary>Flushes, and merges every file into the last level. Thread-safe.</summary>
    public void MergeAll()
    {
        // Force a rewrite. Otherwise a file that overlaps no other would move to the last level with its deletion
        // markers.
        const byte rewritesOldFilesOfLastLevel = 3;
        var options = Native.rocksdb_compactoptions_create();
        Native.rocksdb_compactoptions_set_bottommost_level_compaction(options, rewritesOldFilesOfLastLevel);
        Native.rocksdb_compact_range_opt(Handle, options, 0, 0, 0, 0);
        Native.rocksdb_compactoptions_destroy(options);
    }

    /// <summary>
    /// Sets the compression of the last level's future files. RocksDB writes the changed options to disk.
    /// </summary>
    /// <param name="isZstandard">True for Zstandard; false for LZ4, as on the other levels.</param>
    public void CompressLastLevel(bool isZstandard)
    {
        byte* error = null;
        Native.rocksdb_set_options(
            Handle, 2, [LastLevelOption, "bottommost_compression_opts"],
            isZstandard ? ["kZSTD", "{enabled=true}"] : [Lz4, "{enabled=false}"], &error);
        Check(error);
        IsLastLevelFast = !isZstandard;
    }

    /// <summary>Returns a copy of a key's value; null if the key does not exist.</summary>
    public byte[]? Get(nint readOptions, ReadOnlySpan<byte> key)
    {
        var slice = Pin(readOptions, key, out var value);
        if (slice == 0)
        {
            return null;
        }

        var copy = LargeArray.Copy(value);
        Native.rocksdb_pinnableslice_destroy(slice);
        return copy;
    }

    /// <summary>
    /// Copies a key's value. Returns false if it is missing, or its length differs from the destination's.
    /// </summary>
    public bool TryCopy(nint readOptions, ReadOnlySpan<byte> key, Span<byte> destination)
    {
        var slice = Pin(readOptions, key, out var value);
        if (slice == 0)
        {
            return false;
        }

        var isCopied = value.Length == destination.Length && value.TryCopyTo(destination);
        Native.rocksdb_pinnableslice_destroy(slice);
        return isCopied;
    }

    /// <summary>Creates an iterator over the latest data in [start, end).</summary>
    public Iterator Iterate(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) => new(this, snapshot: 0, start, end);

    /// <exception cref="EngineCorruptException">Stored bytes are damaged; the message names the file.</exception>
    /// <exception cref="IOException">Any other failure. The state on disk is then unknown.</exception>
    public void Check(byte* error)
    {
        try
        {
            Status.Check(error, _path);
        }
        catch (EngineCorruptException e)
        {
            CorruptionMarker.Write(_path, e.Message);
            Damaged?.Invoke(e);
            throw;
        }
        catch (IOException e) when (e.Message.Contains("Input/output error", StringComparison.Ordinal))
        {
            // Do not write a corruption marker file, because the device may recover from an I/O error.
            Damaged?.Invoke(new EngineCorruptException(e.Message));
            throw;
        }
    }

    /// <summary>
    /// Reports a failed background flush or compaction. RocksDB becomes read-only after one, but returns the error only
    /// to the next write, so this issues an empty write.
    /// </summary>
    public void ReportBackgroundError()
    {
        var count = Property("rocksdb.background-errors");
        if (Interlocked.Exchange(ref _backgroundErrors, count) == count)
        {
            return;
        }

        try
        {
            using var empty = new Batch();
            Write(empty);
        }
        catch (Exception e) when (e is IOException or EngineCorruptException)
        {
            Damaged?.Invoke(new EngineCorruptException(e.Message));
        }
    }

    public long Property(string name)
    {
        ulong value;
        return Native.rocksdb_property_int(Handle, name, &value) == 0 ? (long)value : 0;
    }

    /// <summary>Sums the named table properties over all SST files.</summary>
    public long SumOfTables(params string[] names) => TextProperty("rocksdb.aggregated-table-properties")
        .Split(';', StringSplitOptions.TrimEntries)
        .Select(pair => pair.Split('='))
        .Sum(pair => pair is [var name, var number] && names.Contains(name)
            ? long.Parse(number, System.Globalization.CultureInfo.InvariantCulture)
            : 0);

    public string TextProperty(string name)
    {
        var value = Native.rocksdb_property_value(Handle, name);
        var text = System.Runtime.InteropServices.Marshal.PtrToStringUTF8((nint)value);
        Native.rocksdb_free(value);
        return text ?? "";
    }

    /// <returns>
    /// A RocksDB pinnable slice, which keeps <c>value</c> valid until the caller destroys the slice; 0 if the key does
    /// not exist.
    /// </returns>
    private nint Pin(nint readOptions, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        byte* error = null;
        nint slice;
        fixed (byte* bytes = key)
        {
            slice = Native.rocksdb_get_pinned(Handle, readOptions, bytes, (nuint)key.Length, &error);
        }

        Check(error);
        nuint length = 0;
        var first = slice == 0 ? null : Native.rocksdb_pinnableslice_value(slice, &length);
        value = new ReadOnlySpan<byte>(first, (int)length);
        return slice;
    }
}
