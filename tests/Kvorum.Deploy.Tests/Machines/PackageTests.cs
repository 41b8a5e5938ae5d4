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
        Assert.Equal("", await machine.RunAsync("systemctl show kvorum --property DropInPaths --value"));
        await machine.RunAsync($"systemctl set-property kvorum MemoryMax=256M\n{DebianPackage.Start}");
        await machine.ForwardAsync([2379]);
        var writes = await AcknowledgedWrites.StartAsync(site, url);
        await SmallNode.OverwriteAsync(site, url[0]);
        await writes.ContinueAfterAsync("overwrites under MemoryMax");
        await writes.FinishAsync(url);
        Assert.Equal("0", await machine.RunAsync("systemctl show kvorum --property NRestarts --value"));
    });

    [Fact]
    [Trait("Campaign", "long")]
    public Task The_guides_cluster_survives_an_upgrade_and_faults() => Site.PlayAsync(guest, async site =>
    {
        Tool.Require("weed", "conda-forge package seaweedfs");
        await DebianPackage.MakeLastAsync(site);
        await DebianPackage.MakeCurrentAsync(site);
        var cluster = await GuideCluster.DeployAsync(site);
        var writes = await AcknowledgedWrites.StartAsync(site, cluster.Urls, GuideCluster.ApplicationOptions);
        await UpgradeAsync(cluster);
        await writes.ContinueAfterAsync("the upgrade");

        await cluster.OperateAsync(["kvorum put leased yes --ttl 1h"]);
        var leader = await cluster.FindLeaderAsync();
        foreach (var jump in (string[])["+2hours", "-2hours"])
        {
            await leader.RunAsync($"date --set {jump}");
            await writes.ContinueAfterAsync($"a jump of the leader's clock by {jump}");
            Assert.Equal("yes", await cluster.OperateAsync(["kvorum get leased"]));
        }

        await (await cluster.FindLeaderAsync()).RebootAsync();
        await cluster.UntilReadyAsync();
        await writes.ContinueAfterAsync("the leader's reboot");

        leader = await cluster.FindLeaderAsync();
        await leader.CutPowerAsync();
        await writes.ContinueAfterAsync("the leader's power cut");
        await leader.BootAsync();
        await cluster.UntilReadyAsync();

        await writes.ContinueAfterAsync("its return");
        await Task.WhenAll(cluster.Machines.Select(machine => machine.CutPowerAsync()));
        await Task.WhenAll(cluster.Machines.Select(machine => machine.BootAsync()));
        await cluster.UntilReadyAsync();
        await writes.ContinueAfterAsync("a power cut of all");
        await writes.FinishAsync(cluster.Urls);
        await cluster.CheckAsync();
    });

    /// <summary>Followers first, as the upgrade guide says.</summary>
    private static async Task UpgradeAsync(GuideCluster cluster)
    {
        const string Program = "readlink /proc/$(systemctl show kvorum --property MainPID --value)/exe";
        await cluster.OperateAsync(["kvorum snapshot save ../before-upgrade.db"]);
        await Task.WhenAll(cluster.Machines.Select(DebianPackage.InstallCurrentAsync));
        var leader = await cluster.FindLeaderAsync();
        foreach (var machine in cluster.Machines.OrderBy(machine => machine == leader))
        {
            if (machine == leader)
            {
                await cluster.OperateAsync(["kvorum leader move"]);
            }

            // The package has replaced the program, but must not restart it.
            Assert.EndsWith("(deleted)", await machine.RunAsync(Program), StringComparison.Ordinal);
            await machine.RunAsync("systemctl restart kvorum && sync");
            await cluster.UntilReadyAsync();
        }

        await cluster.OperateAsync(GuidePage.Lines("docs/guide/upgrades.md", "Upgrade"));
    }
}
