using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

/// <summary>The costs of every engine, by RocksDB's own counters.</summary>
public sealed class RocksCostTests : EngineCostTests, IDisposable
{
    /// <summary>Reading this much counts as a step.</summary>
    private const int BytesPerStep = 512;

    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_range_delete_looks_up_no_row_that_its_scan_has_read()
    {
        using var test = new TestMachine(engine: Open());
        test.Apply(new LeaseGrant(1, 60));
        for (var key = 0; key < 3_000; key++)
        {
            test.Put($"{key:d5}", "value");
        }

        test.Machine.Publish();
        var before = PerfCounters.Sum("get_read_bytes");

        Assert.Equal(3_000, test.Delete("0", "1").Count);
        Assert.Equal(before, PerfCounters.Sum("get_read_bytes"));
    }

    private protected override IEngine Open() => RocksEngine.Open(_directory.Path, TestDirectory.Options);

    private protected override IEngine Reopen(IEngine engine)
    {
        engine.Dispose();
        return Open();
    }

    private protected override long Steps(IEngine engine) =>
        PerfCounters.Sum("internal_key_skipped_count", "internal_delete_skipped_count", "get_from_memtable_count")
        + (PerfCounters.Sum("get_read_bytes", "iter_read_bytes") / BytesPerStep);
}
