using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

public sealed class SpaceTests
{
    private const int Quota = 4 << 20;

    [Theory]
    [InlineData(1 << 20)]
    [InlineData(64 << 20)] // Everything is still in the write buffer.
    public void A_store_above_its_quota_frees_compacted_rows_without_further_writes(long writeBuffer)
    {
        using var directory = new TestDirectory();
        var options = new RocksOptions { WriteBufferBytes = writeBuffer, ReclaimAboveBytes = Quota };
        using var script = new EngineScript(RocksEngine.Open(directory.Path, options));
        var (random, value) = (new Random(1), new byte[512 << 10]);
        for (var key = 0; key < 16; key++)
        {
            random.NextBytes(value);
            script.Put($"{key}", Convert.ToBase64String(value));
            script.Publish();
        }

        Assert.True(SpinWait.SpinUntil(() => script.Engine.BytesUsed > Quota, 60_000));
        for (var key = 0; key < 16; key++)
        {
            script.Delete($"{key}");
        }

        script.Put("kept", "1");
        script.Publish();
        script.Compact(script.Revision);

        Assert.True(SpinWait.SpinUntil(() => script.Engine.BytesUsed < Quota / 4, 60_000));
        Assert.Equal($"kept@{script.Revision}=1", script.ShowAll());
    }
}
