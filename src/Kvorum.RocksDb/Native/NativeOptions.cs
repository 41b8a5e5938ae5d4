using System.Runtime.InteropServices;

namespace Kvorum.RocksDb;

/// <summary>A database's native RocksDB options. Free them after the database is closed.</summary>
internal sealed partial class NativeOptions
{
    private const int Lz4 = 4;
    private const int Zstd = 7;
    private const int ZstdLevel = 1;
    private const int DefaultWindowBits = -14;
    private const int WarningsOnly = 2;
    private const int TableFormat = 5;
    private const int TwoLevelIndex = 2;
    private const int BlockBytes = 16 << 10;
    private const long MergedBytesGoal = 64 << 20;

    private readonly nint _table;
    private readonly nint _cache;

    public NativeOptions(RocksOptions options)
    {
        Handle = rocksdb_options_create();
        rocksdb_options_set_create_if_missing(Handle, 1);
        rocksdb_options_set_write_buffer_size(Handle, (nuint)options.WriteBufferBytes);
        rocksdb_options_set_max_write_buffer_number(Handle, options.WriteBuffersMax);

        // Small write buffers produce small level-0 files. Let more of them accumulate before compacting, because each
        // level-0 compaction rewrites the next level.
        var merged = (int)Math.Clamp(MergedBytesGoal / options.WriteBufferBytes, 4, 16);
        rocksdb_options_set_level0_file_num_compaction_trigger(Handle, merged);
        rocksdb_options_set_level0_slowdown_writes_trigger(Handle, merged + 16);
        rocksdb_options_set_level0_stop_writes_trigger(Handle, merged + 32);
        rocksdb_options_set_max_open_files(Handle, options.OpenFilesMax);
        rocksdb_options_set_max_background_jobs(Handle, options.BackgroundThreadsMax);
        rocksdb_options_set_level_compaction_dynamic_level_bytes(Handle, 1);
        rocksdb_options_set_disable_auto_compactions(Handle, options.IsFrozen ? 1 : 0);
        rocksdb_options_set_compression(Handle, options.IsCompressed ? Lz4 : 0);
        if (options.IsCompressed)
        {
            CompressLastLevel(isZstandard: true);
        }

        // Preallocation would take up to 70 MiB more than a compaction writes, which a flush may need on a full disk.
        Apply("allow_fallocate=false");

        // Sync incrementally, to avoid a long stall at the end of a file.
        rocksdb_options_set_bytes_per_sync(Handle, 1 << 20);
        rocksdb_options_set_info_log_level(Handle, WarningsOnly);
        rocksdb_options_set_keep_log_file_num(Handle, 3);
        rocksdb_options_set_max_log_file_size(Handle, 4 << 20);
        rocksdb_options_set_stats_dump_period_sec(Handle, 0);

        // A filter or index that is larger than a cache shard would be reread from disk at every lookup. To avoid that,
        // new files use partitioned filters and indexes. Older files are not partitioned, so each shard also gets at
        // least 16 MiB.
        var cache = rocksdb_lru_cache_options_create();
        rocksdb_lru_cache_options_set_capacity(cache, (nuint)options.BlockCacheBytes);
        rocksdb_lru_cache_options_set_num_shard_bits(cache, (int)Math.Min(6, long.Log2(options.BlockCacheBytes >> 24)));
        _cache = rocksdb_cache_create_lru_opts(cache);
        rocksdb_lru_cache_options_destroy(cache);
        _table = rocksdb_block_based_options_create();
        rocksdb_block_based_options_set_block_size(_table, BlockBytes);
        rocksdb_block_based_options_set_index_type(_table, TwoLevelIndex);
        rocksdb_block_based_options_set_partition_filters(_table, 1);
        rocksdb_block_based_options_set_block_cache(_table, _cache);
        // Count indexes and filters against the cache's size.
        rocksdb_block_based_options_set_cache_index_and_filter_blocks(_table, 1);
        rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(_table, 1);
        rocksdb_block_based_options_set_format_version(_table, TableFormat);
        if (options.FilterBitsPerKey > 0)
        {
            // The table options take ownership of the filter policy.
            rocksdb_block_based_options_set_filter_policy(
                _table, rocksdb_filterpolicy_create_bloom_full(options.FilterBitsPerKey));
        }

        rocksdb_options_set_block_based_table_factory(Handle, _table);
        TuneWriteBuffers();
    }

    public nint Handle { get; }

    /// <summary>
    /// Sets the last level's compression. An open database is unaffected, because it has copied the options.
    /// </summary>
    public void CompressLastLevel(bool isZstandard)
    {
        rocksdb_options_set_bottommost_compression(Handle, isZstandard ? Zstd : Lz4);
        rocksdb_options_set_bottommost_compression_options(
            Handle, DefaultWindowBits, ZstdLevel, 0, 0, isEnabled: (byte)(isZstandard ? 1 : 0));
    }

    public void Free()
    {
        rocksdb_options_destroy(Handle);
        rocksdb_block_based_options_destroy(_table);
        rocksdb_cache_destroy(_cache);
    }

    /// <summary>
    /// Enables a memtable bloom filter, which avoids searching memtables for keys that are only in files. Also enables
    /// an insert hint per logical table, because most of a batch's keys are sequential within their tables.
    /// </summary>
    /// <remarks>
    /// Before RocksDB 9.2, insert hints corrupt range deletes (rocksdb#12558). This engine's range deletes are safe,
    /// because their keys are shorter than the hint's prefix.
    /// </remarks>
    private void TuneWriteBuffers() => Apply(
        "memtable_prefix_bloom_size_ratio=0.02;memtable_whole_key_filtering=true;"
        + $"memtable_insert_with_hint_prefix_extractor=fixed:{Keys.PrefixBytes}");

    /// <summary>Sets options that have no function in the C API.</summary>
    private unsafe void Apply(string text)
    {
        byte* error = null;
        Native.rocksdb_get_options_from_string(Handle, text, Handle, &error);
        Status.Check(error, "its options");
    }

    [LibraryImport(RocksLibrary.Name)]
    private static partial nint rocksdb_options_create();

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_destroy(nint options);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_create_if_missing(nint options, byte isOn);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_write_buffer_size(nint options, nuint bytes);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_max_write_buffer_number(nint options, int count);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_level0_file_num_compaction_trigger(nint options, int files);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_level0_slowdown_writes_trigger(nint options, int files);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_level0_stop_writes_trigger(nint options, int files);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_disable_auto_compactions(nint options, int isDisabled);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_max_open_files(nint options, int count);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_max_background_jobs(nint options, int count);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_level_compaction_dynamic_level_bytes(nint options, byte isOn);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_compression(nint options, int kind);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_bottommost_compression(nint options, int kind);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_bottommost_compression_options(
        nint options, int windowBits, int level, int strategy, int dictionaryBytes, byte isEnabled);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_bytes_per_sync(nint options, ulong bytes);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_info_log_level(nint options, int level);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_keep_log_file_num(nint options, nuint count);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_max_log_file_size(nint options, nuint bytes);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_stats_dump_period_sec(nint options, uint seconds);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_options_set_block_based_table_factory(nint options, nint table);

    [LibraryImport(RocksLibrary.Name)]
    private static partial nint rocksdb_lru_cache_options_create();

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_lru_cache_options_destroy(nint options);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_lru_cache_options_set_capacity(nint options, nuint bytes);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_lru_cache_options_set_num_shard_bits(nint options, int bits);

    [LibraryImport(RocksLibrary.Name)]
    private static partial nint rocksdb_cache_create_lru_opts(nint options);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_block_based_options_set_block_size(nint table, nuint bytes);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_block_based_options_set_index_type(nint table, int type);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_block_based_options_set_partition_filters(nint table, byte isOn);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_cache_destroy(nint cache);

    [LibraryImport(RocksLibrary.Name)]
    private static partial nint rocksdb_block_based_options_create();

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_block_based_options_destroy(nint table);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_block_based_options_set_block_cache(nint table, nint cache);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_block_based_options_set_cache_index_and_filter_blocks(nint table, byte isOn);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(
        nint table, byte isOn);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_block_based_options_set_format_version(nint table, int version);

    [LibraryImport(RocksLibrary.Name)]
    private static partial void rocksdb_block_based_options_set_filter_policy(nint table, nint policy);

    [LibraryImport(RocksLibrary.Name)]
    private static partial nint rocksdb_filterpolicy_create_bloom_full(double bitsPerKey);
}
