namespace Kvorum.Kv.Tests;

/// <summary>The contract of <see cref="IEngine.FindCompactionKeeping"/>, for each engine's tests.</summary>
public abstract class EngineHistoryLimitTests
{
    [Fact]
    public void A_compaction_that_keeps_bytes_of_history_drops_all_that_is_older()
    {
        using var script = OpenCounted();
        Overwrite(script, count: 1_000);
        var engine = script.Engine;
        var perWrite = engine.HistoryBytes / 999;

        Assert.Equal(50, Search(engine, 100 * perWrite, revisionMax: 50));
        Assert.InRange(Search(engine, 2_000 * perWrite), 0, 2);
        script.Compact(Search(engine, 100 * perWrite));

        Assert.InRange(engine.HistoryBytes, 99 * perWrite, 103 * perWrite);
        Assert.InRange(Search(engine, 100 * perWrite), 0, engine.CompactedRevision + 1);
    }

    [Fact]
    public void A_large_delete_stays_until_newer_history_alone_has_the_bytes_to_keep()
    {
        const int Keys = 20_000;
        const int KeptBytes = 50_000;
        using var script = OpenCounted();
        var engine = script.Engine;
        Enumerable.Range(0, Keys).ToList().ForEach(key => script.Put($"{key:d5}", "v"));
        script.Publish();
        var deleted = script.Delete("00000");
        Enumerable.Range(1, Keys - 1).ToList().ForEach(key => script.DeleteMore($"{key:d5}"));
        Overwrite(script, count: 100);

        Assert.Null(engine.FindCompactionKeeping(KeptBytes, long.MaxValue));
        script.Compact(Search(engine, KeptBytes));
        Assert.Equal(deleted - 1, engine.CompactedRevision);
        Assert.Equal(deleted - 1, Search(engine, KeptBytes));
        Assert.Equal(deleted - 1, engine.FindCompactionKeeping(KeptBytes, long.MaxValue)); // It does not start over.

        Overwrite(script, count: Keys); // Enough even if an engine counts them compressed.
        Assert.InRange(Search(engine, KeptBytes), deleted + 1, script.Revision - 100);
        Assert.InRange(Search(engine, engine.HistoryBytes / 10 * 9), 0, deleted - 1);
    }

    private protected abstract IEngine Open();

    private static long Search(IEngine engine, long keptBytes, long revisionMax = long.MaxValue) => Enumerable
        .Range(0, 100).Select(_ => engine.FindCompactionKeeping(keptBytes, revisionMax)).OfType<long>().First();

    private static void Overwrite(EngineScript script, int count)
    {
        Enumerable.Range(0, count).ToList().ForEach(_ => script.Put("k", new string('v', 100)));
        script.Publish();
    }

    private EngineScript OpenCounted()
    {
        var script = new EngineScript(Open());
        script.Engine.UseClusterVersion(ClusterVersion.Unattended);
        script.Maintain();
        return script;
    }
}
