namespace Kvorum.Deploy.Tests.Machines;

/// <summary>The Debian package under systemd and cgroup v2.</summary>
[Collection(nameof(Guest))]
public sealed class PackageTests(Guest guest)
{
    [Fact]
    [Trait("Campaign", "sample")]
    public Task A_first_installation_stays_within_MemoryMax() => Site.PlayAsync(guest, async site =>
    {
        string[] url = ["http://127.0.0.1:2379"];
        await DebianPackage.MakeCurrentAsync(site);
        var machine = (await site.BootAsync(1, memoryMiB: 1536))[0];
        await DebianPackage.InstallCurrentAsync(machine);
        await machine.RunAsync($"systemctl set-property kvorum MemoryMax=256M\n{DebianPackage.Start}");
        await machine.ForwardAsync([2379]);
        var writes = await AcknowledgedWrites.StartAsync(site, url);
        await SmallNode.OverwriteAsync(site, url[0]);
        await writes.ContinueAfterAsync("overwrites under MemoryMax");
        await writes.FinishAsync(url);
        Assert.Equal("0", await machine.RunAsync("systemctl show kvorum --property NRestarts --value"));
    });
}
