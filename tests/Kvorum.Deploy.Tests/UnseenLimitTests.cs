namespace Kvorum.Deploy.Tests;

/// <summary>A node with a limit that the runtime does not see. Ordinary files stand in for its cgroup's.</summary>
[Trait("Campaign", "sample")]
public sealed class UnseenLimitTests
{
    [Fact]
    public async Task The_log_and_doctor_name_the_remedy_and_nothing_is_wrong()
    {
        using var sandbox = Sandbox.Start(new Dictionary<string, string>());
        Assert.Equal((0, ""), await sandbox.RunAsync(
            "mount -t tmpfs none /sys/fs/cgroup && echo 268435456 > /sys/fs/cgroup/memory.max "
            + $"&& setsid --fork '{KvorumProcess.Binary}' serve --data-dir /run/data &> /run/log"));
        var log = await Wait.ForAsync("the note", Wait.Usual, async () =>
            await sandbox.RunAsync("grep 'Note memory-limit-unseen' /run/log") is (0, var line) ? line : null);

        var (code, output) = await sandbox.RunAsync($"'{KvorumProcess.Binary}' doctor");

        Assert.True(code == 0, output);
        Assert.All([log, output], text => Assert.Matches(
            @"(?s)256\.0\s+MiB.*MemoryMax=.*drop-in.*MemoryPressureWatch=skip", text));
    }
}
