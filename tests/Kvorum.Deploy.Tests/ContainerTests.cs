using System.Text.Json.Nodes;

namespace Kvorum.Deploy.Tests;

/// <summary>The compose files and their scripts at work, with podman, as the guide says.</summary>
public sealed class ContainerTests(ContainerImage image) : IClassFixture<ContainerImage>
{
    public static TheoryData<string> ComposeFiles =>
    [
        .. Directory.GetFiles(Repository.At("deploy"), "*compose*.yml", SearchOption.AllDirectories)
            .Select(file => Path.GetRelativePath(Repository.Root, file)),
    ];

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_guide_and_the_readme_are_right_about_three_nodes_from_the_host()
    {
        using var sandbox = await image.StartForComposeAsync();
        var guide = GuidePage.Lines(GuidePage.Page, "Three nodes");

        // As on a new machine, no image has the tag yet.
        await GuidePage.RunAsync(
            sandbox, ["docker untag kvorum", guide[0], .. OnEveryNode(3), .. guide[1..]], WithPodman);
        await GuidePage.RunAsync(sandbox, GuidePage.Lines("README.md", "Run it with Compose"), WithPodman);
    }

    [Theory]
    [MemberData(nameof(ComposeFiles))]
    [Trait("Campaign", "sample")]
    public async Task One_service_builds_the_image_and_none_pulls_it(string file)
    {
        var services = await ServicesAsync(file);
        Assert.Single(services, service => service.Value?["build"] is not null);
        Assert.All(services, service => Assert.Equal("never", $"{service.Value?["pull_policy"]}"));
    }

    /// <summary>Existing volumes record these peer URLs.</summary>
    [Theory]
    [MemberData(nameof(ComposeFiles))]
    [Trait("Campaign", "sample")]
    public async Task A_node_keeps_its_peer_url_and_listens_on_whatever_address_it_gets(string file) =>
        Assert.All(await ServicesAsync(file), service =>
        {
            var variables = service.Value?["environment"];
            Assert.Equal("http://0.0.0.0:2380", $"{variables?["KVORUM_LISTEN_PEER_URLS"]}");
            Assert.Equal($"http://{service.Key}:2380", $"{variables?["KVORUM_INITIAL_ADVERTISE_PEER_URLS"]}");
        });

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_guide_is_right_about_one_node()
    {
        using var sandbox = await image.StartAsync();
        await GuidePage.RunAsync(sandbox, "One node", WithPodman);
    }

    [Theory]
    [InlineData("kvorum")]
    [InlineData("kvorum-etcd")]
    [Trait("Campaign", "sample")]
    public async Task An_image_is_labelled_with_the_version_of_its_program(string name)
    {
        using var sandbox = await image.StartAsync();
        var id = image.IdOf(name);
        var label = await sandbox.RunAsync(
            $$$"""podman image inspect --format '{{index .Labels "org.opencontainers.image.version"}}' {{{id}}}""");

        Assert.Equal((0, label.Output), await sandbox.RunAsync("kvorum version"));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task One_failed_health_check_does_not_make_a_container_unhealthy()
    {
        using var sandbox = await image.StartAsync();
        Assert.Equal((0, "3"), await sandbox.RunAsync("podman image inspect -f {{.HealthCheck.Retries}} kvorum"));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_image_starts_as_etcd_on_the_directory_of_etcd()
    {
        using var sandbox = await image.StartAsync();
        var (code, output) = await sandbox.RunAsync(
            "podman run --detach --name etcd --network none --env ETCD_DATA_DIR=/var/lib/etcd "
            + "--entrypoint /usr/local/bin/etcd kvorum && podman exec etcd kvorum put colour red --timeout 60s "
            + "&& podman exec etcd sh -c 'test -d /var/lib/etcd/member/wal && etcd --version' "
            + "&& podman rm --force etcd");
        Assert.True(code == 0, output);
        Assert.Contains("etcd Version: 3.", output, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_compose_file_for_etcd_works_on_the_target_etcd()
    {
        const string Compose = "docker-compose --file tests/Kvorum.Deploy.Tests/etcd-compose.yml";
        using var sandbox = await image.StartForComposeAsync();
        string[] lines =
        [
            "mkdir --mode 755 /run/etcd-data",
            $"{Compose} up --detach",
            "podman wait for-etcd-application-1  # 0",
            "podman exec for-etcd-etcd-1 kvorum get colour  # red",
            "stat --format %u /run/etcd-data/member/kvorum/member.json  # 0",
            $"{Compose} down",
        ];
        await GuidePage.RunAsync(sandbox, lines, line => line);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_guide_is_right_about_a_cluster_that_breaks_in_two()
    {
        using var sandbox = await image.StartForComposeAsync();
        var guide = GuidePage.Lines(GuidePage.Page, "Break it in two");
        await GuidePage.RunAsync(
            sandbox, [guide[0], .. OnEveryNode(5), .. guide[1..]],
            line => WithPodman(Campaign.IsLong ? line.Replace("--only 11", "") : line).Replace(" out/", " /run/"));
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

    private static async Task<JsonObject> ServicesAsync(string file)
    {
        Tool.Require("docker-compose", "conda-forge package docker-compose");
        var (code, output) = await Tool.TryRunAsync(
            Wait.Usual, "docker-compose", ["--file", Repository.At(file), "config", "--format", "json"]);
        Assert.True(code == 0, output);
        return Assert.IsType<JsonObject>(JsonNode.Parse(output)?["services"]);
    }

    private static IEnumerable<string> OnEveryNode(int count) => Enumerable.Range(8080, count).SelectMany(port => new[]
    {
        $"curl -L --data value={port} localhost:{port}/colour  # {{\"ok\":true,…}}",
        $"curl -L 127.0.0.1:{port}/colour  # …\"value\":\"{port}\"}}",
        $"curl localhost:{port}/  # …\"node1\":[\"node1\",2380,\"localhost\",8080]…",
        $"kvorum status --endpoints localhost:{port}",

        // A sidecar shares the node's network, where the other nodes' loopback URLs do not work.
        $"nsenter -n -t $(docker inspect -f {{{{.State.Pid}}}} $(docker ps -q -f name=node{port - 8079})) "
            + $"curl -L localhost:{port}/colour  # {{\"ok\":true,…}}",
    });

    private static string WithPodman(string line) =>
        line.Replace("docker compose ", "docker-compose ").Replace("docker ", "podman ");
}
