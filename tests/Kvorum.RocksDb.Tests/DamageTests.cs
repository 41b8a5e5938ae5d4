using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

/// <summary>Files of the engine with flipped bytes, and a disk without room.</summary>
public sealed class DamageTests : IDisposable
{
    private const int Keys = 2_000;
    private static readonly int FlipsPerFile = Campaign.Size(sample: 10, full: 40);

    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("Campaign", "sample")]
    public void A_flipped_byte_is_refused_with_the_files_name_or_changes_nothing()
    {
        var sound = Fill();
        var expected = Read(sound);
        var refused = new Dictionary<string, int>();
        foreach (var file in Directory.GetFiles(sound).Select(Path.GetFileName).Where(IsData))
        {
            var length = new FileInfo(Path.Combine(sound, file!)).Length;
            for (var flip = 0; flip < FlipsPerFile; flip++)
            {
                var damaged = CopyOf(sound);
                Flip(Path.Combine(damaged, file!), length * flip / FlipsPerFile);
                try
                {
                    Assert.Equal(expected, Read(damaged));
                }
                catch (Exception e) when (e is EngineCorruptException or IOException)
                {
                    Assert.Contains(damaged, e.Message, StringComparison.Ordinal);
                    var kind = file!.Split('-')[0];
                    refused[kind] = refused.GetValueOrDefault(kind) + 1;
                }

                Directory.Delete(damaged, recursive: true);
            }
        }

        Assert.Contains("MANIFEST", refused.Keys);
        Assert.Contains(refused.Keys, kind => kind.EndsWith(".sst", StringComparison.Ordinal));
    }

    [Fact]
    public void Whoever_runs_the_engine_hears_of_damage_that_a_view_finds()
    {
        var path = Fill();
        var rows = Directory.GetFiles(path, "*.sst").MaxBy(file => new FileInfo(file).Length)!;
        Flip(rows, new FileInfo(rows).Length / 3);
        using var engine = Open(path);
        Exception? told = null;
        engine.TellOfDamage(damage => told = damage);

        using var view = engine.OpenView();
        var error = Assert.Throws<EngineCorruptException>(() => EngineScript.ShowAll(view));

        Assert.Same(error, told);
        Assert.Contains(rows, error.Message, StringComparison.Ordinal);
    }

    /// <summary>The next reader may meet another block, and be served.</summary>
    [Fact]
    public void Damage_that_was_found_once_is_refused_from_then_on()
    {
        var path = Fill();
        var rows = Directory.GetFiles(path, "*.sst").MaxBy(file => new FileInfo(file).Length)!;
        var at = new FileInfo(rows).Length / 3;
        Flip(rows, at);
        var found = Assert.Throws<EngineCorruptException>(() => Read(path));
        Flip(rows, at);

        var again = Assert.Throws<EngineCorruptException>(() => Open(path));
        Assert.Contains(found.Message, again.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_disk_without_the_room_that_is_kept_free_is_full()
    {
        using var roomy = RocksEngine.Open(Path.Combine(_directory.Path, "roomy"), TestDirectory.Options);
        roomy.DemandRoom();
        using var full = RocksEngine.Open(
            Path.Combine(_directory.Path, "full"), TestDirectory.Options with { WriteBufferBytes = 1L << 50 });
        var error = Assert.Throws<IOException>(full.DemandRoom);
        Assert.Equal(28, error.HResult); // ENOSPC
        full.DemandRoomToFlush(); // Its buffers are empty.
    }

    [Fact]
    public void An_idle_engine_reports_a_flush_that_failed_in_the_background()
    {
        var path = Path.Combine(_directory.Path, "engine");
        using var script = new EngineScript(
            RocksEngine.Open(path, TestDirectory.Options with { WriteBufferBytes = 64 << 10 }));
        Exception? told = null;
        script.Engine.TellOfDamage(failure => told = failure);
        for (var number = 0; number < 50; number++)
        {
            Directory.CreateDirectory(Path.Combine(path, $"{number:D6}.sst")); // No table file can be created.
        }

        foreach (var key in new[] { "fills the write buffer", "starts its flush" })
        {
            script.Put(key, new string('x', 100_000));
            script.Publish();
        }

        Assert.True(SpinWait.SpinUntil(() => script.Engine.BytesUsed > 0 && told is not null, 30_000));
        Assert.Contains(".sst", told?.Message, StringComparison.Ordinal);
    }

    /// <summary>The files that hold rows, and say which files do.</summary>
    private static bool IsData(string? name) =>
        name is "CURRENT" || name!.StartsWith("MANIFEST", StringComparison.Ordinal)
        || name.EndsWith(".sst", StringComparison.Ordinal);

    private string Fill()
    {
        var path = Path.Combine(_directory.Path, "sound");
        using var script = new EngineScript(Open(path));
        for (var i = 0; i < Keys; i++)
        {
            script.Put($"key/{i % 1_500:D5}", $"value {i}");
        }

        script.Publish();
        script.Engine.Flush();
        return path;
    }

    private static string Read(string path)
    {
        using var engine = Open(path);
        using var view = engine.OpenView();
        return EngineScript.ShowAll(view);
    }

    private static IEngine Open(string path) => RocksEngine.Open(path, TestDirectory.Options);

    private string CopyOf(string path)
    {
        var copy = Directory.CreateDirectory(Path.Combine(_directory.Path, "damaged")).FullName;
        foreach (var file in Directory.GetFiles(path))
        {
            File.Copy(file, Path.Combine(copy, Path.GetFileName(file)));
        }

        return copy;
    }

    private static void Flip(string file, long at)
    {
        using var stream = File.Open(file, FileMode.Open);
        stream.Position = at;
        var flipped = (byte)(stream.ReadByte() ^ 0x10);
        stream.Position = at;
        stream.WriteByte(flipped);
    }
}
