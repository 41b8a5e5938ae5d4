using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

/// <summary>Pods take about 0.4 of their size with LZ4, and 0.3 with Zstandard.</summary>
public sealed class CompressionTests
{
    private const int Files = 4, Values = 100;
    private const long DataBytes = Values * Pods.BytesMean;

    [Theory]
    [InlineData(5 * DataBytes, 5 * DataBytes, true)]
    [InlineData(3 * DataBytes, 3 * DataBytes, false)]
    [InlineData(5 * DataBytes, DataBytes, false)] // The disk has filled up.
    [InlineData(long.MaxValue, long.MaxValue, false)] // It was never measured.
    public void The_last_level_saves_time_while_there_is_room_and_space_otherwise(long first, long last, bool isFast)
    {
        using var directory = new TestDirectory();
        using (var script = new EngineScript(RocksEngine.Open(directory.Path, new RocksOptions())))
        {
            script.Engine.UseClusterVersion(ClusterVersion.Unattended);
            script.Maintain();
            for (var file = 0; file < Files; file++)
            {
                script.Engine.LimitWaste(file == 0 ? first : last);
                foreach (var key in Enumerable.Range(file * Values / Files, Values / Files))
                {
                    script.Put(Pods.Key(key), EngineScript.Text(Pods.Value(key, 0)));
                }

                script.Publish();
                script.Engine.Flush();
            }

            // The last file starts a merge of all four.
            Assert.True(SpinWait.SpinUntil(() => Directory.GetFiles(directory.Path, "*.sst") is [_], 60_000));
        }

        var share = (double)new FileInfo(Directory.GetFiles(directory.Path, "*.sst").Single()).Length / DataBytes;
        Assert.InRange(share, isFast ? 0.34 : 0.2, isFast ? 0.45 : 0.3);

        using var reopened = RocksEngine.Open(directory.Path, new RocksOptions());
        using var view = reopened.OpenView();
        Assert.All(Enumerable.Range(0, Values), key => Assert.Equal(
            EngineScript.Text(Pods.Value(key, 0)), EngineScript.Get(view, Pods.Key(key), view.Revision)));
    }
}
