using System.Runtime.InteropServices;

namespace Kvorum.RocksDb;

/// <summary>
/// Imports of RocksDB's C API, limited to functions that exist in version 7 and later. Handles are raw pointers, owned
/// by the classes that store them.
/// </summary>
internal static unsafe partial class Native
{
    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_free(byte* memory);

    [LibraryImport(RocksLibrary.Name, StringMarshalling = StringMarshalling.Utf8)]
    public static partial nint rocksdb_open(nint options, string path, byte** error);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_close(nint database);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_flush(nint database, nint options, byte** error);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_compact_range_opt(
        nint database, nint options, nint start, nuint startLength, nint limit, nuint limitLength);

    [LibraryImport(RocksLibrary.Name)]
    public static partial nint rocksdb_compactoptions_create();

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_compactoptions_destroy(nint options);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_compactoptions_set_bottommost_level_compaction(nint options, byte kind);

    [LibraryImport(RocksLibrary.Name, StringMarshalling = StringMarshalling.Utf8)]
    public static partial void rocksdb_get_options_from_string(nint basis, string text, nint options, byte** error);

    [LibraryImport(RocksLibrary.Name, StringMarshalling = StringMarshalling.Utf8)]
    public static partial void rocksdb_set_options(
        nint database, int count, string[] names, string[] values, byte** error);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_disable_manual_compaction(nint database);

    [LibraryImport(RocksLibrary.Name)]
    public static partial nint rocksdb_flushoptions_create();

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_flushoptions_destroy(nint options);

    [LibraryImport(RocksLibrary.Name, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int rocksdb_property_int(nint database, string name, ulong* value);

    [LibraryImport(RocksLibrary.Name, StringMarshalling = StringMarshalling.Utf8)]
    public static partial byte* rocksdb_property_value(nint database, string name);

    [LibraryImport(RocksLibrary.Name)]
    public static partial nint rocksdb_create_snapshot(nint database);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_release_snapshot(nint database, nint snapshot);

    [LibraryImport(RocksLibrary.Name)]
    public static partial nint rocksdb_readoptions_create();

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_readoptions_destroy(nint options);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_readoptions_set_snapshot(nint options, nint snapshot);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_readoptions_set_fill_cache(nint options, byte isOn);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_readoptions_set_readahead_size(nint options, nuint bytes);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_readoptions_set_iterate_lower_bound(nint options, byte* key, nuint keyLength);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_readoptions_set_iterate_upper_bound(nint options, byte* key, nuint keyLength);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_readoptions_set_max_skippable_internal_keys(nint options, ulong count);

    [LibraryImport(RocksLibrary.Name)]
    public static partial nint rocksdb_get_pinned(
        nint database, nint options, byte* key, nuint keyLength, byte** error);

    [LibraryImport(RocksLibrary.Name)]
    public static partial byte* rocksdb_pinnableslice_value(nint slice, nuint* length);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_pinnableslice_destroy(nint slice);

    [LibraryImport(RocksLibrary.Name)]
    public static partial nint rocksdb_create_iterator(nint database, nint options);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_iter_destroy(nint iterator);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_iter_seek(nint iterator, byte* key, nuint keyLength);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_iter_seek_for_prev(nint iterator, byte* key, nuint keyLength);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_iter_next(nint iterator);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_iter_prev(nint iterator);

    [LibraryImport(RocksLibrary.Name), SuppressGCTransition]
    public static partial byte rocksdb_iter_valid(nint iterator);

    [LibraryImport(RocksLibrary.Name), SuppressGCTransition]
    public static partial byte* rocksdb_iter_key(nint iterator, nuint* length);

    [LibraryImport(RocksLibrary.Name), SuppressGCTransition]
    public static partial byte* rocksdb_iter_value(nint iterator, nuint* length);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_iter_get_error(nint iterator, byte** error);

    [LibraryImport(RocksLibrary.Name)]
    public static partial nint rocksdb_writeoptions_create();

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_writeoptions_destroy(nint options);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_writeoptions_disable_WAL(nint options, int isDisabled);

    [LibraryImport(RocksLibrary.Name)]
    public static partial nint rocksdb_writebatch_create();

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_writebatch_destroy(nint batch);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_writebatch_clear(nint batch);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_writebatch_put(
        nint batch, byte* key, nuint keyLength, byte* value, nuint valueLength);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_writebatch_delete(nint batch, byte* key, nuint keyLength);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_writebatch_delete_range(
        nint batch, byte* start, nuint startLength, byte* end, nuint endLength);

    [LibraryImport(RocksLibrary.Name)]
    public static partial void rocksdb_write(nint database, nint options, nint batch, byte** error);

    [LibraryImport(RocksLibrary.Name), SuppressGCTransition]
    public static partial byte* rocksdb_writebatch_data(nint batch, nuint* length);
}
