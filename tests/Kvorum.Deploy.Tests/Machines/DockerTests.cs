namespace Kvorum.Deploy.Tests.Machines;

/// <summary>The README and the container guide on Docker Engine, with BuildKit and Compose.</summary>
[Collection(nameof(Guest))]
public sealed class DockerTests(Guest guest, ContainerImage image)
{
    private const int FirstPort = 8080;

    /// <summary>Under emulation a health check can exceed its 5 s, and one every 10 s uses up the CPU.</summary>
    private const string SlowHealthCheck = "sed -i -E '/^HEALTHCHECK/s/--interval.*--retries/"
        + "--interval=1h --timeout=2m --start-period=15m --start-interval=20s --retries/' deploy/docker/Dockerfile";

    private static readonly string[] Readme = GuidePage.Lines("README.md", "Run it with Compose");

    [Fact]
    [Trait("Campaign", "sample")]
    public Task Two_nodes_that_exchange_addresses_reconnect() => Site.PlayAsync(guest, async site =>
    {
        const string Addresses = "docker inspect --format '{{.NetworkSettings.Networks.kvorum_default.IPAddress}}' "
            + "kvorum-node1-1 kvorum-node2-1";
        var machine = await BootAsync(site, ("kvorum", "docker.io/library/kvorum:latest"));
        await machine.RunAsync(
            "sed -i '/^x-node:/a\\  healthcheck: { disable: true }' deploy/docker/compose.yml\n"
            + Readme[0].Replace("--build --wait", "--no-build --detach"));
        await UntilReadyAsync(site, machine, 3);
        var writes = await AcknowledgedWrites.StartAsync(site, Urls(3));

        // Docker assigns the lowest free address.
        var before = (await machine.RunAsync(Addresses)).Split('\n');
        var order = Version.Parse(before[0]) > Version.Parse(before[1]) ? "1 2" : "2 1";
        await machine.RunAsync($"""
            for node in {order}; do docker network disconnect kvorum_default kvorum-node$node-1; done
            for node in {order}; do docker network connect kvorum_default kvorum-node$node-1; done
            docker stop kvorum-node3-1
            """);
        Assert.Equal([before[1], before[0]], (await machine.RunAsync(Addresses)).Split('\n'));
        await writes.ContinueAfterAsync("the exchange of addresses and the third node's stop");
        await writes.FinishAsync(Urls(2));
    });

    [Fact]
    [Trait("Campaign", "long")]
    public Task The_manual_holds_through_a_power_cut_and_a_partition() => Site.PlayAsync(guest, async site =>
    {
        await site.RunAsync(SlowHealthCheck);
        var machine = await BootAsync(
            site, ("kvorum-test-published", DefaultOf("SDK_IMAGE")), ("kvorum-test-base", DefaultOf("BASE_IMAGE")));
        await machine.RunAsync("ln -s /mnt/kvorum /usr/local/bin"); // The guide needs the installed command.
        await CutPowerOfThreeNodesAsync(site, machine);
        await RunOneNodeAsync(site, machine);
        await PartitionFiveNodesAsync(site, machine);
    });

    private static async Task CutPowerOfThreeNodesAsync(Site site, Machine machine)
    {
        await machine.FollowAsync(Readme[..^1]);
        await UntilReadyAsync(site, machine, 3);
        var writes = await AcknowledgedWrites.StartAsync(site, Urls(3));

        // Docker does not sync its images. The writes after this are the ones at risk.
        await machine.RunAsync("systemctl enable docker && sync");
        await writes.ContinueAfterAsync("the README's lines");
        await machine.CutPowerAsync();
        await machine.BootAsync();
        await UntilReadyAsync(site, machine, 3);
        await writes.ContinueAfterAsync("a power cut");
        await writes.FinishAsync(Urls(3));
        await machine.FollowAsync(Readme[^1]);
    }

    private static async Task RunOneNodeAsync(Site site, Machine machine)
    {
        string[] url = ["http://127.0.0.1:2379"];
        var guide = GuidePage.Lines(GuidePage.Page, "One node");
        await machine.FollowAsync([guide[0].Replace("docker run", "docker run --memory 256m"), .. guide[1..^1]]);
        await machine.ForwardAsync([2379]);
        var writes = await AcknowledgedWrites.StartAsync(site, url);
        await SmallNode.OverwriteAsync(site, url[0]);
        await writes.ContinueAfterAsync("overwrites under --memory");
        await writes.FinishAsync(url);
        await machine.FollowAsync("docker inspect --format {{.State.OOMKilled}} kvorum  # false", guide[^1]);
    }

    private static async Task PartitionFiveNodesAsync(Site site, Machine machine)
    {
        // Docker fails a health check that has not started within a fixed 30 s. Five at once can take longer.
        await machine.RunAsync("""
            for node in {1..5}; do
              check="healthcheck: { start_period: 20m, start_interval: $((node * 30))s }"
              sed -i "s/^    hostname: node$node/&\n    $check/" deploy/docker/partition/compose.yml
            done
            """);
        var guide = GuidePage.Lines(GuidePage.Page, "Break it in two");
        await machine.FollowAsync(guide[0]);
        await UntilReadyAsync(site, machine, 5);
        var writes = await AcknowledgedWrites.StartAsync(site, Urls(5));
        await machine.FollowAsync(guide[1]);
        await writes.ContinueAfterAsync("the partition");
        await machine.FollowAsync(guide[2..^2]);
        await writes.ContinueAfterAsync("the reconnection");

        // The guide's lab report, which calls these scripts, has fixed time limits that emulation exceeds.
        await machine.RunAsync("for step in stop start; do deploy/docker/partition/$step.sh node{1..5}; done");
        await writes.ContinueAfterAsync("the kill of all nodes");
        await writes.FinishAsync(Urls(5));
        await machine.FollowAsync(guide[^1]);
    }

    private static async Task UntilReadyAsync(Site site, Machine machine, int nodes)
    {
        await machine.ForwardAsync(Enumerable.Range(FirstPort, nodes));
        foreach (var url in Urls(nodes))
        {
            await site.UntilAsync($"curl -fsS --max-time 10 {url}/readyz");
        }
    }

    private static IEnumerable<string> Urls(int nodes) =>
        Enumerable.Range(FirstPort, nodes).Select(port => $"http://127.0.0.1:{port}");

    private static string DefaultOf(string argument) =>
        Repository.Read("deploy/docker/Dockerfile").Split($"ARG {argument}=")[1].Split('\n')[0];

    /// <summary>A machine with the checkout's deploy/, on which Docker has these images under new names.</summary>
    private async Task<Machine> BootAsync(Site site, params (string Image, string Name)[] images)
    {
        await image.ExportAsync(Path.Combine(site.Files, "images"), images);
        File.Copy(image.Program, Path.Combine(site.Files, "kvorum"));
        var machine = (await site.BootAsync(1, memoryMiB: 2048))[0];
        await machine.RunAsync("""
            cp -r /mnt/deploy /mnt/.dockerignore .
            systemctl start docker
            for file in /mnt/images/*; do docker load --input $file; done
            """);
        site.Report("Docker has the images");
        return machine;
    }
}
