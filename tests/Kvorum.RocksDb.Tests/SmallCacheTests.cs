namespace Kvorum.RocksDb.Tests;

public sealed class SmallCacheTests
{
    private const string Counters = "/proc/thread-self/io";

    [Fact]
    public void A_lookup_reads_a_few_blocks_when_the_filter_is_larger_than_the_cache()
    {
        Assert.SkipUnless(File.Exists(Counters), "Needs Linux with I/O accounting.");
        const int keys = 120_000, files = 4, lookups = 200;
        using var directory = new TestDirectory();
        var database = new Database(directory.Path, new() { BlockCacheBytes = 1 << 20, FilterBitsPerKey = 100 });
        try
        {
            for (var file = 0; file < files; file++)
            {
                using var batch = new Batch();
                for (var key = file; key < keys; key += files)
                {
                    batch.Put(BitConverter.GetBytes(key), [1]);
                }

                database.Write(batch);
                database.Flush();
            }

            // Four files start a compaction; only filters of level 0 are pinned.
            Assert.True(SpinWait.SpinUntil(() => Directory.GetFiles(directory.Path, "*.sst").Length == 1, 60_000));
            var before = BytesRead();
            for (var key = 0; key < keys; key += keys / lookups)
            {
                Assert.NotNull(database.Get(database.NewestReads, BitConverter.GetBytes(key)));
            }

            Assert.InRange((BytesRead() - before) / lookups, 1, 32 << 10);
        }
        finally
        {
            database.Release();
        }
    }

    private static long BytesRead() => long.Parse(File.ReadLines(Counters).First()["rchar: ".Length..], null);
}
