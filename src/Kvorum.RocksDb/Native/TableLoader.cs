using System.Runtime.InteropServices;

namespace Kvorum.RocksDb;

/// <summary>
/// Bulk-loads the sorted keys of one table as SST files of the last level, bypassing memtables and compactions. The
/// loaded keys are immediately visible even to existing RocksDB snapshots, so they must have a key prefix (a
/// generation) that no open view reads.
/// </summary>
/// <param name="path">The file that is being written, on the database's file system.</param>
internal sealed unsafe partial class TableLoader(Database database, string path) : IDisposable
{
    /// <summary>RocksDB's default target size for an SST file.</summary>
    private const ulong FileBytesMax = 64 << 20;

    private nint _writer;

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        byte* error = null;
        if (_writer == 0)
        {
            var environment = rocksdb_envoptions_create();
            _writer = rocksdb_sstfilewriter_create(environment, database.Options);
            rocksdb_envoptions_destroy(environment);
            rocksdb_sstfilewriter_open(_writer, path, &error);
            database.Check(error);
        }

        fixed (byte* keyBytes = key, valueBytes = value)
        {
            rocksdb_sstfilewriter_put(_writer, keyBytes, (nuint)key.Length, valueBytes, (nuint)value.Length, &error);
        }

        database.Check(error);
        ulong bytes;
        rocksdb_sstfilewriter_file_size(_writer, &bytes);
        if (bytes >= FileBytesMax)
        {
            Flush();
        }
    }

    /// <summary>Finishes the current file, and durably ingests it into the database.</summary>
    public void Flush()
    {
        if (_writer == 0)
        {
            return;
        }

        byte* error = null;
        rocksdb_sstfilewriter_finish(_writer, &error);
        Close();
        database.Check(error);

        var options = rocksdb_ingestexternalfileoptions_create();
        rocksdb_ingestexternalfileoptions_set_move_files(options, 1);

        // Let open snapshots see the new keys. Hiding them would give the file a sequence number, and RocksDB would
        // later rewrite the whole file to remove it.
        rocksdb_ingestexternalfileoptions_set_snapshot_consistency(options, 0);
        rocksdb_ingest_external_file(database.Handle, [path], 1, options, &error);
        rocksdb_ingestexternalfileoptions_destroy(options);
        database.Check(error);
        Discard();
    }

    /// <summary>
    /// Deletes the unfinished SST file. Call it before the first <c>Put</c> too: a file left by a crash may be a hard
    /// link to a file that the database uses, and must not be overwritten.
    /// </summary>
    public void Discard()
    {
        Close();
        File.Delete(path);
    }

    public void Dispose() => Close();

    private void Close()
    {
        if (_writer != 0)
        {
            rocksdb_sstfilewriter_destroy(_writer);
            _writer = 0;
        }
    }

    [LibraryImport(RocksLibrary.Name)]
    private static partial nint rocksdb_envoptions_create();

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_envoptions_destroy(nint options);

    [LibraryImport(RocksLibrary.Name)]
    private static partial nint rocksdb_sstfilewriter_create(nint environmentOptions, nint options);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_sstfilewriter_destroy(nint writer);

    [LibraryImport(RocksLibrary.Name, StringMarshalling = StringMarshalling.Utf8)]
    private static partial void rocksdb_sstfilewriter_open(nint writer, string path, byte** error);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_sstfilewriter_put(
        nint writer, byte* key, nuint keyLength, byte* value, nuint valueLength, byte** error);

    [LibraryImport(RocksLibrary.Name), SuppressGCTransition]
    private static partial void rocksdb_sstfilewriter_file_size(nint writer, ulong* bytes);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_sstfilewriter_finish(nint writer, byte** error);

    [LibraryImport(RocksLibrary.Name)]
    private static partial nint rocksdb_ingestexternalfileoptions_create();

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_ingestexternalfileoptions_destroy(nint options);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_ingestexternalfileoptions_set_move_files(nint options, byte isOn);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_ingestexternalfileoptions_set_snapshot_consistency(nint options, byte isOn);

    [LibraryImport(RocksLibrary.Name, StringMarshalling = StringMarshalling.Utf8)]
    private static partial void rocksdb_ingest_external_file(
        nint database, string[] paths, nuint count, nint options, byte** error);
}
