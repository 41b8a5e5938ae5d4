namespace Kvorum.Deploy.Tests;

/// <summary>The compose files and their scripts at work, with podman, as the guide says.</summary>
public sealed class ContainerTests(ContainerImage image) : IClassFixture<ContainerImage>
{
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_guide_is_right_about_three_nodes()
    {
        using var sandbox = await image.StartAsync();
        await GuidePage.RunAsync(sandbox, "Three nodes", WithPodman);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_image_starts_as_etcd_on_the_directory_of_etcd()
    {
        using var sandbox = await image.StartAsync();
        var (code, output) = await sandbox.RunAsync(
            "podman run --detach --name etcd --network none --env ETCD_DATA_DIR=/var/lib/etcd "
            + "--entrypoint /usr/local/bin/etcd kvorum && podman exec etcd kvorum put colour red --timeout 60s "
            + "&& podman exec etcd sh -c 'test -f /var/lib/etcd/member.json && etcd --version' "
            + "&& podman rm --force etcd");
        Assert.True(code == 0, output);
        Assert.Contains("etcd Version: 3.", output, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task The_guide_is_right_about_a_cluster_that_breaks_in_two()
    {
        using var sandbox = await image.StartAsync();
        await GuidePage.RunAsync(sandbox, "Break it in two", WithPodman);
        var (code, output) = await sandbox.RunAsync("deploy/docker/partition/partition.sh node1 node2");
        Assert.Equal(1, code);
        Assert.Contains("partition.sh: no node runs under", output, StringComparison.Ordinal);
    }

    /// <summary>A guard that is too strict shows only when the program runs behind it.</summary>
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_production_checklist_works_under_systemd_with_the_unit_as_shipped()
    {
        Assert.SkipUnless(File.Exists("/lib/systemd/systemd"), "There is no systemd on this machine.");
        using var sandbox = await image.StartAsync();
        var program = Environment.GetEnvironmentVariable("KVORUM_TEST_RELEASE") is { } release
            ? Directory.GetFiles(release, "*.deb").Single()
            : image.Program;
        var (code, output) = await sandbox.RunAsync($"tests/Kvorum.Deploy.Tests/service.sh '{program}'");
        Assert.True(code == 0 && output.Contains("The checklist works.", StringComparison.Ordinal), output);
    }

    private static string WithPodman(string line) => line.Replace("docker compose", "podman-compose");
}
