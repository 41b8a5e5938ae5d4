using System.Text;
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
                Write(script, file);
            }

            AwaitMerge(directory); // The last file starts it.
        }

        AssertCompression(directory, isFast);

        using var reopened = RocksEngine.Open(directory.Path, new RocksOptions());
        using var view = reopened.OpenView();
        Assert.All(Enumerable.Range(0, Values), key => Assert.Equal(
            EngineScript.Text(Pods.Value(key, 0)), EngineScript.Get(view, Pods.Key(key), view.Revision)));
    }

    /// <summary>The files are due for a merge, which starts while the database is opened.</summary>
    [Theory]
    [InlineData(5 * DataBytes, true)]
    [InlineData(3 * DataBytes, false)]
    public void The_first_merge_after_a_start_uses_the_last_choice(long limit, bool isFast)
    {
        using var directory = new TestDirectory();
        FillWithoutMerges(directory, limit);

        using (RocksEngine.Open(directory.Path, new RocksOptions()))
        {
            AwaitMerge(directory);
        }

        AssertCompression(directory, isFast);
    }

    [Fact]
    public void A_start_needs_no_readable_file_of_options()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Symbolic links need a privilege.");
        using var directory = new TestDirectory();
        FillWithoutMerges(directory, 5 * DataBytes);
        File.CreateSymbolicLink(Path.Combine(directory.Path, "OPTIONS-999999"), "missing");

        using var engine = RocksEngine.Open(directory.Path, new RocksOptions());

        Assert.Equal(Values, engine.KeyCount);
    }

    [Fact]
    public void A_start_with_a_lower_quota_shrinks_the_files_without_a_write()
    {
        using var directory = new TestDirectory();
        FillWithoutMerges(directory, 5 * DataBytes);

        var options = new RocksOptions { IsFrozen = true, ReclaimAboveBytes = DataBytes / 3 };
        using (var script = new EngineScript(RocksEngine.Open(directory.Path, options)))
        {
            script.Engine.UseClusterVersion(ClusterVersion.Unattended);
            script.Maintain();
            AwaitMerge(directory);
        }

        AssertCompression(directory, isFast: false);
    }

    [Fact]
    public void Rows_are_loaded_with_Zstandard_also_after_a_start_with_LZ4()
    {
        using var directory = new TestDirectory();
        FillWithoutMerges(directory, 5 * DataBytes);
        var before = Directory.GetFiles(directory.Path, "*.sst");

        using var engine = RocksEngine.Open(directory.Path, new RocksOptions { IsFrozen = true });
        engine.Clear();
        foreach (var key in Enumerable.Range(0, Values).OrderBy(Pods.Key, StringComparer.Ordinal))
        {
            var header = new RowHeader(new Revision(2, key), 2, 1, 0, IsTombstone: false);
            engine.Load(new Row(Encoding.UTF8.GetBytes(Pods.Key(key)), Pods.Value(key, 0), header));
        }

        engine.Publish(engine.Applied, revision: 2);

        var loaded = Directory.GetFiles(directory.Path, "*.sst").Except(before).Sum(file => new FileInfo(file).Length);
        Assert.InRange((double)loaded / DataBytes, 0.2, 0.3);
    }

    private static void FillWithoutMerges(TestDirectory directory, long limit)
    {
        using var script = new EngineScript(RocksEngine.Open(directory.Path, new RocksOptions { IsFrozen = true }));
        script.Engine.UseClusterVersion(ClusterVersion.Unattended);
        script.Maintain();
        script.Engine.LimitWaste(limit);
        Enumerable.Range(0, Files).ToList().ForEach(file => Write(script, file));
    }

    private static void Write(EngineScript script, int file)
    {
        foreach (var key in Enumerable.Range(file * Values / Files, Values / Files))
        {
            script.Put(Pods.Key(key), EngineScript.Text(Pods.Value(key, 0)));
        }

        script.Publish();
        script.Engine.Flush();
    }

    private static void AwaitMerge(TestDirectory directory) =>
        Assert.True(SpinWait.SpinUntil(() => Directory.GetFiles(directory.Path, "*.sst") is [_], 60_000));

    private static void AssertCompression(TestDirectory directory, bool isFast)
    {
        var bytes = Directory.GetFiles(directory.Path, "*.sst").Sum(file => new FileInfo(file).Length);
        Assert.InRange((double)bytes / DataBytes, isFast ? 0.34 : 0.2, isFast ? 0.45 : 0.3);
    }
}
