using System.Net;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>Helm and kubectl against a real API server, and real nodes with the commands that it then holds.</summary>
public sealed class ReleaseTests(ControlPlane plane) : IClassFixture<ControlPlane>
{
    private const string Password = "a $(b) 'c\"";

    private static readonly string[] Install = ["install", "kvorum", Chart.Folder];
    private static readonly string[] Upgrade = ["upgrade", "kvorum", Chart.Folder, "--reuse-values"];
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_api_server_accepts_every_template_and_values_stay_text()
    {
        await plane.CreateNamespaceAsync("everything");
        await DefineAsync("cert-manager.io", "Certificate");
        await DefineAsync("monitoring.coreos.com", "ServiceMonitor");
        await DefineAsync("monitoring.coreos.com", "PrometheusRule");

        await plane.ApplyAsync("everything", await Chart.RenderAsync(Chart.Everything, "--namespace=everything"));

        using var release = new Release(plane, "everything");
        var restore = (await release.StatefulSetAsync())?["template"]?["spec"].Items("initContainers").Single();
        var (arguments, variables) = await ContainerCommand.OfAsync(plane, "everything", "kvorum-0", restore);
        Assert.Equal("/mnt/restore/a, $(b).db", arguments[^1]);
        Assert.Equal("/logs/$(KVORUM_NAME) $$ 'a\": #b`c`", variables["KVORUM_AUDIT_LOG"]);
        Assert.Equal("8000000000", variables["KVORUM_QUOTA_BACKEND_BYTES"]);
        Assert.Equal("1000000", variables["KVORUM_BACKUP_KEEP"]);
        var certificates = await plane.SendAsync(
            HttpMethod.Get, "/apis/cert-manager.io/v1/namespaces/everything/certificates");
        foreach (var (port, url) in certificates.Items("items")
            .Zip(["KVORUM_ADVERTISE_CLIENT_URLS", "KVORUM_INITIAL_ADVERTISE_PEER_URLS"]))
        {
            var wildcard = new Uri(variables[url]).Host.Replace("kvorum-0", "*", StringComparison.Ordinal);
            Assert.Contains(wildcard, port["spec"].Items("dnsNames").Select(name => $"{name}"));
        }
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_plain_manifests_apply_over_the_released_ones()
    {
        var commit = ReleasedBuild.CommitOf("0.2");
        var (code, released) = await Tool.TryRunAsync(
            Wait.Usual, "sh",
            [
                "-c", "for name in services statefulset disruption network; do echo ---; "
                + $"git show {commit}:deploy/kubernetes/$name.yaml || exit; done",
            ]);
        Assert.SkipUnless(code == 0, $"This clone lacks commit {commit}.");
        await plane.CreateNamespaceAsync("plain");
        using var release = new Release(plane, "plain");
        await plane.ApplyAsync("plain", released);
        var before = await IdentityAsync();

        var applied = await plane.ApplyAsync(
            "plain", await plane.Server.KubectlAsync("kustomize", Repository.At("deploy/kubernetes")));

        Assert.Equal(
            ["configmap/kvorum-members created"],
            applied.Split('\n').Where(line => line.EndsWith("created", StringComparison.Ordinal)));
        Assert.Equal(before, await IdentityAsync());
        await AssertSettingsAreValidAsync(release);

        async Task<string[]> IdentityAsync()
        {
            var container = (await release.StatefulSetAsync())?["template"]?["spec"].Items("containers").Single();
            var (_, variables) = await ContainerCommand.OfAsync(plane, "plain", "kvorum-1", container);
            return Array.ConvertAll(
                ["NAME", "DATA_DIR", "INITIAL_CLUSTER", "INITIAL_ADVERTISE_PEER_URLS"],
                name => variables[$"KVORUM_{name}"]);
        }
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public Task A_secure_release_keeps_every_write_through_3_5_and_3_members() => RunAsync("secure", async release =>
    {
        using TestCertificates clients = new("Client CA"), peers = new("Peer CA");
        var options = Secure(release, clients, peers);
        await release.HelmAsync(
        [
            .. Install, "--set=tls.client.existingSecret=clients,tls.peer.existingSecret=peers",
            "--set=auth.existingSecret=root,backup.enabled=true,settings.bcrypt-cost=4",
        ]);
        await AssertSettingsAreValidAsync(release);
        using var anonymous = new KvorumClient(options with { User = null, Password = null });
        await Assert.ThrowsAsync<KvorumRefusedException>(() => anonymous.PutAsync("early", "x"));
        using var client = new KvorumClient(options);
        await release.UntilAsync("authentication", async () => (await anonymous.Auth.GetStatusAsync()).IsEnabled);
        using var stop = new CancellationTokenSource();
        var writing = WriteAsync(client, stop.Token);
        var template = $"{(await release.StatefulSetAsync())?["template"]}";

        await release.HelmAsync([.. Upgrade, "--set=replicaCount=5"]);
        var first = await SettleAsync(release, client, 5);
        release.LoseVolume(0);
        Assert.Equal(first, await SettleAsync(release, client, 5));
        release.Kill(3);
        await release.UntilAsync("a restarted pod", () => VotesAsync(release, 3));

        release.Events.Clear();
        await release.HelmAsync([.. Upgrade, "--set=replicaCount=3"]);
        Assert.Equal(["job", "delete 3", "delete 4", "job"], release.Events);
        Assert.Equal(first[..3], await SettleAsync(release, client, 3));

        await release.HelmAsync([.. Upgrade, "--set=replicaCount=5"]); // Pods 3 and 4 find their old volumes.
        Assert.Equal(first[..3], (await SettleAsync(release, client, 5)).Intersect(first));
        release.Pending.Add(4);
        release.Kill(4);
        await release.HelmAsync("rollback", "kvorum");
        Assert.Equal(first[..3], await SettleAsync(release, client, 3));

        await stop.CancelAsync();
        await AssertEveryPodHasAsync(options, 3, await writing);
        Assert.Equal(template, $"{(await release.StatefulSetAsync())?["template"]}");
        var (code, status) = await release.ExecAsync(1, ["status"]);
        Assert.True(code == 0, status);
        Assert.NotEmpty(Directory.GetFiles(release.Volume("backups-kvorum-1"), "*.db"));
    });

    [Fact]
    [Trait("Campaign", "long")]
    public Task A_restored_release_survives_an_outage_and_refuses_to_shrink_below_its_quorum() => RunAsync(
        "restored", async release =>
    {
        var options = OptionsOf(release, "http");
        using var client = new KvorumClient(options);
        await SaveBackupAsync(Path.Combine(release.Volume("old"), "one.db"));
        await release.HelmAsync(
            [.. Install, "--set=replicaCount=1,settings.engine=rocksdb,restore.existingClaim=old,restore.file=one.db"]);
        await release.HelmAsync([.. Upgrade, "--set=replicaCount=3"]);
        var members = await SettleAsync(release, client, 3);

        // Pod 0 finds no cluster, and must neither form one nor wait for one for ever.
        release.Pending.UnionWith([1, 2]);
        release.Kill(1);
        release.Kill(2);
        release.LoseVolume(0);
        await release.UntilAsync("a pod alone", async () => await GetAsync(release, 0, "livez") is not null);
        Assert.Null(await GetAsync(release, 0, "readyz"));
        release.Pending.Clear();
        Assert.Equal(members, await SettleAsync(release, client, 3));

        release.Pending.Add(1);
        release.Kill(1);
        await release.UntilAsync("the leader to miss pod 1", async () =>
            (await release.ExecAsync(0, ["member", "remove", "kvorum-2", "--dry-run"])).Output
            .Contains("only 1 answer", StringComparison.Ordinal));
        release.Events.Clear();
        Assert.Equal(1, (await release.TryHelmAsync([.. Upgrade, "--set=replicaCount=2"])).Code);
        Assert.Equal(["failed job"], release.Events);

        await release.HelmAsync([.. Upgrade, "--set=replicaCount=1"]);
        Assert.Equal(members[..1], await SettleAsync(release, client, 1));
        await AssertEveryPodHasAsync(options, 1, count: 1);
    });

    [Fact]
    [Trait("Campaign", "long")]
    public Task A_release_that_never_formed_starts_with_fewer_members() => RunAsync("unformed", async release =>
    {
        using TestCertificates clients = new("Client CA"), peers = new("Peer CA");
        Secure(release, clients, peers);
        release.Pending.Add(1);
        await release.HelmAsync(
            [.. Install, "--set=replicaCount=2,tls.client.existingSecret=clients,tls.client.requireCertificate=true"]);
        await release.UntilAsync("a pod alone", async () => await GetAsync(release, 0, "livez") is not null);

        await release.HelmAsync([.. Upgrade, "--set=replicaCount=1", "--no-hooks"]);
        release.Kill(0);

        await release.UntilAsync("a cluster of one", () => VotesAsync(release, 0));
        release.Events.Clear();
        await release.HelmAsync("rollback", "kvorum", "2"); // The job needs a client certificate.
        Assert.Equal(["job", "job"], release.Events);
    });

    private static KvorumClientOptions OptionsOf(Release release, string scheme) => new()
    {
        Endpoints =
        [
            .. Enumerable.Range(0, Release.PodsMax)
                .Select(pod => new Uri($"{scheme}://127.0.0.1:{release.PortOf(pod, Release.ClientPort)}")),
        ],
        Timeout = 2 * Wait.Usual,
    };

    /// <summary>Fills the Secrets.</summary>
    private static KvorumClientOptions Secure(Release release, TestCertificates clients, TestCertificates peers)
    {
        foreach (var (secret, authority) in new[] { ("clients", clients), ("peers", peers) })
        {
            var files = authority.Issue(secret);
            File.Copy(authority.RootPath, Path.Combine(release.Volume(secret), "ca.crt"));
            File.Copy($"{files.CertificatePath}", Path.Combine(release.Volume(secret), "tls.crt"));
            File.Copy($"{files.KeyPath}", Path.Combine(release.Volume(secret), "tls.key"));
        }

        File.WriteAllText(Path.Combine(release.Volume("root"), "password"), Password);
        return OptionsOf(release, "https") with
        {
            Tls = KvorumTls.FromFiles(clients.RootPath),
            User = "root",
            Password = Password,
        };
    }

    /// <summary>With the pods' real addresses, where plaintext needs a setting.</summary>
    private static async Task AssertSettingsAreValidAsync(Release release)
    {
        var (code, output) = await release.ExecAsync(0, ["config"], keepsAddresses: true);
        Assert.True(code == 0 && !output.Contains("Warning", StringComparison.Ordinal), output);
    }

    /// <summary>Null unless the pod responds with success.</summary>
    private static async Task<string?> GetAsync(Release release, int pod, string path)
    {
        try
        {
            using var response = await Http.GetAsync(
                new Uri($"http://127.0.0.1:{release.PortOf(pod, Release.MetricsPort)}/{path}"));
            return response.StatusCode is HttpStatusCode.OK ? await response.Content.ReadAsStringAsync() : null;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    private static async Task<bool> VotesAsync(Release release, int pod) =>
        await GetAsync(release, pod, "readyz") is not null
        && await GetAsync(release, pod, "readyz/non_learner") is not null
        && (await GetAsync(release, pod, "metrics"))?.Contains("\nkvorum_raft_may_vote 1", StringComparison.Ordinal)
            is true;

    /// <summary>Waits until all pods vote, and checks that there are no other members.</summary>
    /// <returns>Their ids.</returns>
    private static async Task<ulong[]> SettleAsync(Release release, KvorumClient client, int count)
    {
        for (var pod = 0; pod < count; pod++)
        {
            await release.UntilAsync($"pod {pod} to vote", () => VotesAsync(release, pod));
        }

        var members = (await client.ListMembersAsync()).OrderBy(one => one.Name, StringComparer.Ordinal).ToArray();
        Assert.Equal(Enumerable.Range(0, count).Select(pod => $"kvorum-{pod}"), members.Select(one => one.Name));
        return [.. members.Select(member => member.Id)];
    }

    /// <summary>Every write must succeed.</summary>
    private static async Task<int> WriteAsync(KvorumClient client, CancellationToken stop)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        var count = 0;
        while (!stop.IsCancellationRequested && await pace.WaitForNextTickAsync(CancellationToken.None))
        {
            await client.PutAsync($"key/{count++}", "x", cancel: CancellationToken.None);
        }

        return count;
    }

    private static async Task AssertEveryPodHasAsync(KvorumClientOptions options, int pods, int count)
    {
        Assert.NotEqual(0, count);
        foreach (var endpoint in options.Endpoints.Take(pods))
        {
            using var client = new KvorumClient(options with { Endpoints = [endpoint] });
            Assert.Equal(count, await client.CountAsync(KeyRange.Prefix("key/")));
        }
    }

    private static async Task SaveBackupAsync(string path)
    {
        using var directory = new TemporaryDirectory();
        var url = $"http://127.0.0.1:{FreePorts.Block(1)}";
        using var node = KvorumProcess.Start(
            "serve", "--exit-when-stdin-closes", $"--data-dir={directory.Path}", $"--listen-client-urls={url}",
            "--listen-peer-urls=http://127.0.0.1:0");
        using var client = new KvorumClient(new KvorumClientOptions { Endpoints = [new(url)], Timeout = Wait.Usual });
        await client.PutAsync("key/0", "x");
        using var save = await KvorumProcess.RunAsync(["snapshot", "save", path, $"--endpoints={url}"]);
        Assert.True(save.ExitCode == 0, save.Errors);
    }

    private async Task RunAsync(string space, Func<Release, Task> story)
    {
        Tool.Require("helm", "conda-forge package kubernetes-helm");
        await plane.CreateNamespaceAsync(space);
        using var release = new Release(plane, space);
        try
        {
            await story(release);
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, release.Logs);
        }
    }

    /// <summary>Without the operators' schemas, so the API server checks only the metadata of these kinds.</summary>
    private async Task DefineAsync(string group, string kind)
    {
        var plural = $"{kind.ToLowerInvariant()}s";
        await plane.SendAsync(
            HttpMethod.Post, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", JsonNode.Parse($$"""
            { "metadata": { "name": "{{plural}}.{{group}}" }, "spec": {
              "group": "{{group}}", "scope": "Namespaced", "names": { "kind": "{{kind}}", "plural": "{{plural}}" },
              "versions": [{ "name": "v1", "served": true, "storage": true, "schema": {
                "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } } }] } }
            """));
        await Wait.UntilAsync(plural, Wait.Usual, async () =>
            (await plane.Server.KubectlAsync("api-resources", $"--api-group={group}"))
            .Contains(plural, StringComparison.Ordinal));
    }
}
