namespace Kvorum.Deploy.Tests.Machines;

/// <summary>The README's Compose file on Docker Engine.</summary>
[Collection(nameof(Guest))]
public sealed class DockerTests(Guest guest, ContainerImage image)
{
    private const int FirstPort = 8080;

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

    /// <summary>A machine with the checkout's deploy/, on which Docker has these images under new names.</summary>
    private async Task<Machine> BootAsync(Site site, params (string Image, string Name)[] images)
    {
        await image.ExportAsync(Path.Combine(site.Files, "images"), images);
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
