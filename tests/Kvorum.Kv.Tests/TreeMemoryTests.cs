using System.Text;
using Kvorum.Raft;

namespace Kvorum.Kv.Tests;

/// <summary>Each insert replaces a tree node of the memory engine; the replaced nodes must not pile up.</summary>
public sealed class TreeMemoryTests
{
    [Fact]
    public void One_large_batch_during_a_scan_costs_only_its_rows()
    {
        const int keys = 50_000;
        using var engine = MemoryEngine.Create();
        var revision = 1L;
        Insert(500);
        engine.Publish(new LogIndex(1), revision);
        using var view = engine.OpenView();

        var visitor = new EachRow(() => Insert(99));
        view.ScanAll(ref visitor);

        Assert.Equal(keys + 1, revision);
        Assert.InRange(engine.BytesUsed / keys - 16, 1, 120);

        void Insert(int count)
        {
            for (var i = 0; i < count; i++)
            {
                var key = Encoding.ASCII.GetBytes($"{++revision * 7_919 % keys:d16}");
                engine.Put(key, [], new RowHeader(new Revision(revision, 0), revision, 1, 0, false));
            }
        }
    }

    [Fact]
    public void A_replaced_node_is_reused_only_after_earlier_searches_have_ended()
    {
        var pool = new NodePool();
        using (pool.BeginSearch())
        {
            for (ulong node = 1; node < 100; node++)
            {
                pool.Retire(node);
                pool.Reclaim();
                Assert.False(pool.TryTake(out _));
            }
        }

        using var later = pool.BeginSearch();
        pool.Reclaim();
        Assert.True(pool.TryTake(out _));
    }

    private readonly struct EachRow(Action action) : IRowVisitor
    {
        public bool Visit(in Row row)
        {
            action();
            return true;
        }
    }
}
