using System.Runtime.InteropServices;

namespace Kvorum.RocksDb;

/// <summary>
/// Creates a RocksDB checkpoint: a copy of a database whose SST files are hard links, if the file system supports them.
/// </summary>
internal static unsafe partial class Checkpoint
{
    /// <summary>
    /// Flushes the database and creates the checkpoint. It may be called on any thread. A concurrent write is included
    /// either completely or not at all.
    /// </summary>
    /// <param name="path">
    /// The directory to create, which must not exist. RocksDB first builds it under this name plus ".tmp".
    /// </param>
    public static void Create(Database database, string path)
    {
        byte* error = null;
        var checkpoint = rocksdb_checkpoint_object_create(database.Handle, &error);
        Status.Check(error, path);
        rocksdb_checkpoint_create(checkpoint, path, logBytesForFlush: 0, &error);
        rocksdb_checkpoint_object_destroy(checkpoint);
        Status.Check(error, path);
    }

    [LibraryImport(RocksLibrary.Name)]
    private static partial nint rocksdb_checkpoint_object_create(nint database, byte** error);

    [LibraryImport(RocksLibrary.Name, StringMarshalling = StringMarshalling.Utf8)]
    private static partial void rocksdb_checkpoint_create(
        nint checkpoint, string path, ulong logBytesForFlush, byte** error);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_checkpoint_object_destroy(nint checkpoint);
}
