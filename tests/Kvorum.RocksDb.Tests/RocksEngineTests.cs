using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

/// <summary>The contract of every engine, held by the one on RocksDB.</summary>
public sealed class RocksEngineTests : EngineContractTests, IDisposable
{
    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", 2)]
    [InlineData("\0", 1)]
    public void A_batch_of_history_reads_few_rows_beyond_its_events(string end, int stride)
    {
        using var test = new TestMachine(engine: Open());
        for (var i = 0; i < 2_000; i++)
        {
            test.Put(i % 2 == 0 ? "a" : "a\0", "");
        }

        test.Machine.Publish();
        using var view = (RocksView)test.Engine.OpenView();
        var found = new HistoryQuery(TestMachine.Bytes("a"), TestMachine.Bytes(end), 1_000).Execute(view, 1_300);

        Assert.Equal(
            Enumerable.Range(0, 10).Select(i => 1_000L + (i * stride)), found?.Events.Select(one => one.Revision));
        Assert.InRange(view.HistorySteps, 10, 250);
    }

    private protected override IEngine Open() => _directory.OpenNew();
}
