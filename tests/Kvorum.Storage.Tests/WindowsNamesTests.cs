using Kvorum.Simulator;

namespace Kvorum.Storage.Tests;

public sealed class WindowsNamesTests
{
    [Fact]
    public void The_rules_refuse_to_replace_an_open_file_or_to_reuse_its_name()
    {
        var disk = new WindowsRules(Filled().Medium);
        using var old = disk.Open("/d/file", create: false);
        Assert.Throws<IOException>(() => disk.Rename("/d/new", "/d/file"));
        disk.Delete("/d/file");
        Assert.Throws<IOException>(() => disk.Open("/d/file", create: true));
        Assert.Equal(["file", "new"], disk.List("/d"));
    }

    [Fact]
    public void The_name_of_a_deleted_open_file_is_free_at_once_and_nothing_is_left()
    {
        var medium = Filled();
        var disk = new WindowsNames(new WindowsRules(medium.Medium));
        using (var old = disk.Open("/d/file", create: false))
        {
            disk.Delete("/d/file");
            using var second = disk.Open("/d/file", create: true);
            disk.Delete("/d/file");
            Assert.Equal(["new"], disk.List("/d"));
            Assert.Equal((1, 0), (old.Length, second.Length));
        }

        Assert.Equal(["/d/new"], medium.Paths);
    }

    [Theory]
    [InlineData(Survival.None)]
    [InlineData(Survival.All)]
    [InlineData(Survival.Prefix)]
    [InlineData(Survival.Subset)]
    public void A_power_failure_while_an_open_file_is_replaced_leaves_the_old_or_the_new_one(Survival survival)
    {
        for (var (step, isDone) = (1, false); !isDone; step++)
        {
            var medium = Filled();
            medium.PowerFailsAt = step;
            var disk = new WindowsNames(new WindowsRules(medium.Medium));
            using var old = disk.Open("/d/file", create: false);
            isDone = Record.Exception(() =>
            {
                disk.Rename("/d/new", "/d/file");
                disk.SyncDirectory("/d");
            }) is not PowerFailureException;

            for (var seed = 0; seed < 20; seed++)
            {
                var after = new WindowsNames(medium.AfterCrash(survival, new Random(seed)).Medium);
                Assert.Equal(["file"], after.List("/d").Except(["new"]));
                using var found = after.Open("/d/file", create: false);
                Assert.InRange(found.Length, isDone ? 2 : 1, 2);
            }
        }
    }

    [Theory]
    [InlineData(0x8007_0070, true, false)] // ERROR_DISK_FULL
    [InlineData(0x8007_0027, true, false)] // ERROR_HANDLE_DISK_FULL
    [InlineData(0x8007_0017, false, true)] // ERROR_CRC
    [InlineData(0x8007_0005, false, false)] // ERROR_ACCESS_DENIED, with the number of EIO
    [InlineData(0x8007_001C, false, false)] // ERROR_OUT_OF_PAPER, with the number of ENOSPC
    [InlineData(39, false, false)] // ENOTEMPTY
    public void Error_codes_of_Windows_are_not_confused_with_errno(long code, bool isFull, bool isUnreadable)
    {
        var error = new IOException("", unchecked((int)code));
        Assert.Equal((isFull, isUnreadable), (DiskErrors.IsFull(error), DiskErrors.IsUnreadable(error)));
    }

    private static CrashDisk Filled() => new() { ["/d/file"] = [1], ["/d/new"] = [2, 2] };
}
