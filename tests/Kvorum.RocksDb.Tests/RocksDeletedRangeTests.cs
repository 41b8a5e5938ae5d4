using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

public sealed class RocksDeletedRangeTests : EngineDeletedRangeTests
{
    private readonly TestDirectory _directory;

    public RocksDeletedRangeTests()
        : this(new TestDirectory())
    {
    }

    private RocksDeletedRangeTests(TestDirectory directory)
        : base(directory.OpenNew()) => _directory = directory;

    protected override int ModelSteps => Campaign.Size(sample: 45, full: 300);

    [Fact]
    public void A_view_keeps_jumping_over_a_run_that_later_scans_have_extended()
    {
        Set(0, 3_000, exists: true);
        Set(0, 3_000, exists: false);
        Publish();
        Engine.DoMaintenance(); // It finds the run, before any scan.
        Publish();
        using var view = Engine.OpenView();
        Set(1_500, 1, exists: true);
        Publish();
        Set(1_500, 1, exists: false);
        Publish();
        Assert.Empty(ScanNewest(0, 3_000));

        var (before, rows) = (PerfCounters.Sum("internal_delete_skipped_count"), new Collector([]));
        view.Scan(KeyRange.Between(KeyOf(0), KeyOf(3_000)), view.Revision, ref rows);

        Assert.Empty(rows.Keys);
        Assert.Equal(before, PerfCounters.Sum("internal_delete_skipped_count"));
    }

    public override void Dispose()
    {
        base.Dispose();
        _directory.Dispose();
    }
}
