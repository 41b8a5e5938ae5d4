using System.Text;
using Kvorum.Storage.Tests;

namespace Kvorum.RocksDb.Tests;

/// <summary>The switch between two sets of files, on a disk that loses what was not synced.</summary>
public sealed class FileSwitchTests
{
    private const string Engine = "/data/engine";

    private static readonly string[] Old = ["000004.sst", "000009.sst", "CURRENT", "MANIFEST-000005", "LOCK"];
    private static readonly string[] New = ["000002.sst", "000009.sst", "000012.sst", "CURRENT", "MANIFEST-000005"];

    [Theory]
    [InlineData(Survival.None)]
    [InlineData(Survival.All)]
    [InlineData(Survival.Prefix)]
    [InlineData(Survival.Subset)]
    public void Power_failures_in_a_switch_and_in_its_recovery_leave_only_old_or_only_new_files(Survival survival)
    {
        var outcomes = new SortedSet<string>(StringComparer.Ordinal);
        for (var (first, isDone) = (1, false); !isDone; first++)
        {
            for (var (second, isRecovered) = (1, false); !isRecovered; second++)
            {
                var (disk, random) = (Staged(), new Random((first * 100) + second));
                isDone = Survives(disk, first, files =>
                {
                    files.Prepare();
                    files.Commit();
                    files.Finish();
                });
                if (second % 2 == 0)
                {
                    disk.RestartProcess(); // What it did is visible, and may still be lost.
                }
                else
                {
                    disk = disk.AfterCrash(survival, random);
                }

                isRecovered = Survives(disk, second, files => files.Finish());
                disk = disk.AfterCrash(survival, random);
                var salvaged = new FileSwitch(disk, Engine).Files().ToDictionary(NameOf, path => Text(disk, path));
                new FileSwitch(disk, Engine).Finish();

                var state = Text(disk, $"{Engine}/CURRENT");
                var names = state == "old" ? Old : New;
                Assert.Equal(names.Order(StringComparer.Ordinal), disk.List(Engine));
                Assert.All(names, name => Assert.Equal(state, Text(disk, $"{Engine}/{name}")));
                Assert.All(names, name => Assert.Equal(state, salvaged[name]));
                Assert.True(!isDone || state == "new");
                outcomes.Add(state);
            }
        }

        Assert.Equal(["new", "old"], outcomes);
    }

    [Fact]
    public void A_note_of_damage_starts_no_switch()
    {
        var disk = Staged();
        disk[$"{Engine}/{CorruptionMarker.Name}"] = "A block is corrupt."u8.ToArray();

        new FileSwitch(disk, Engine).Finish();

        Assert.Equal(0, disk.Operations);
    }

    private static string NameOf(string path) => Path.GetFileName(path);

    private static string Text(CrashDisk disk, string path) => Encoding.UTF8.GetString(disk[path]);

    private static CrashDisk Staged()
    {
        var disk = new CrashDisk();
        Array.ForEach(Old, name => disk[$"{Engine}/{name}"] = "old"u8.ToArray());
        Array.ForEach(New, name => disk[$"{Engine}/incoming/{name}"] = "new"u8.ToArray());
        return disk;
    }

    private static bool Survives(CrashDisk disk, int operation, Action<FileSwitch> work)
    {
        disk.PowerFailsAt = disk.Operations + operation;
        try
        {
            work(new FileSwitch(disk, Engine));
            return true;
        }
        catch (PowerFailureException)
        {
            return false;
        }
    }
}
