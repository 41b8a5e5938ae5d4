using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>What the API server makes of the chart, and the ways out of a release that is stuck.</summary>
[Collection(nameof(ControlPlane))]
[Trait("Turn", "chart")]
public sealed class ReleaseTests(ControlPlane plane)
{
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_api_server_accepts_every_template_and_values_stay_text()
    {
        await plane.CreateNamespaceAsync("everything");
        await DefineAsync("cert-manager.io", "Certificate");
        await DefineAsync("monitoring.coreos.com", "ServiceMonitor");
        await DefineAsync("monitoring.coreos.com", "PrometheusRule");

        await plane.ApplyAsync("everything", await Chart.RenderAsync(Chart.Everything, "--namespace=everything"));

        var restore = (await PodSpecAsync("everything")).Items("initContainers").Single();
        var (arguments, variables) = await ContainerCommand.OfAsync(plane, "everything", "kvorum-0", restore);
        Assert.Equal(["/mnt/restore/a, $(b).db", "--at=3000000001", "--timeline=$(b)"], arguments[^3..]);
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
    public async Task Every_pod_takes_the_usual_values_and_passes_a_quota_of_limits()
    {
        await plane.CreateNamespaceAsync("pods");
        await plane.LimitAsync("pods", "limits.cpu");
        await plane.ApplyAsync("pods", await Chart.RenderAsync(
            Chart.Everything, "--set=serviceAccountName=kvorum-rollout,priorityClassName=system-cluster-critical",
            "-stemplates/statefulset.yaml", "-stemplates/rollout.yaml", "-stemplates/scale.yaml",
            "-stemplates/network.yaml"));

        var members = await TemplateAsync("apps", "statefulsets/kvorum");
        var rollout = await TemplateAsync("apps", "deployments/kvorum-rollout");
        var job = await TemplateAsync("batch", "jobs/kvorum-scale");
        Assert.Equal("backend team tier note scrape nodeAffinity podAntiAffinity 2", Summary(members));
        foreach (var command in (JsonNode[])[rollout, job])
        {
            Assert.Equal("team note nodeAffinity 100m", Summary(command));
            Assert.All(
                ["nodeSelector", "tolerations", "priorityClassName", "imagePullSecrets", "securityContext"],
                field => Assert.Equal($"{members["spec"]?[field] ?? "absent"}", $"{command["spec"]?[field]}"));
        }

        var policy = await plane.FindAsync("/apis/networking.k8s.io/v1/namespaces/pods/networkpolicies/kvorum");
        Assert.Equal(
            [NameIn(members["metadata"]?["labels"]), NameIn(job["metadata"]?["labels"])],
            (policy?["spec"]).Items("ingress").SelectMany(rule => rule.Items("from"))
                .Select(source => NameIn(source["podSelector"]?["matchLabels"])).Where(name => name.Length > 0));

        async Task<JsonNode> TemplateAsync(string group, string owner)
        {
            var template = (await plane.FindAsync($"/apis/{group}/v1/namespaces/pods/{owner}"))?["spec"]?["template"];
            var (metadata, spec) = (template?["metadata"], template?["spec"]);
            Assert.True(template is not null && metadata is not null && spec is not null);
            metadata["name"] = "any";
            spec["volumes"] = new JsonArray(
                [.. spec.Items("volumes").Select(one => one.DeepClone()), Empty("data"), Empty("backups")]);
            await plane.SendAsync(HttpMethod.Post, "/api/v1/namespaces/pods/pods?dryRun=All", template);
            return template;
        }

        static string Summary(JsonNode pod) => string.Join(
            ' ', new[] { pod["metadata"]?["labels"], pod["metadata"]?["annotations"], pod["spec"]?["affinity"] }
                .SelectMany(map => map?.AsObject().Select(entry => entry.Key) ?? [])
                .Where(key => !key.Contains('/', StringComparison.Ordinal))
                .Except(["controller-uid", "job-name"])
                .Append($"{pod["spec"].Items("containers")[0]["resources"]?["limits"]?["cpu"]}"));

        static string NameIn(JsonNode? labels) => $"{labels?["app.kubernetes.io/name"]}";

        static JsonObject Empty(string name) => new() { ["name"] = name, ["emptyDir"] = new JsonObject() };
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_plain_manifests_apply_over_the_released_ones()
    {
        using var released = await Chart.CheckOutAsync(ReleasedBuild.Last);
        await plane.CreateNamespaceAsync("plain");
        await plane.ApplyAsync("plain", await plane.Server.KubectlAsync("kustomize", released.At("deploy/kubernetes")));
        var before = await IdentityAsync();

        await plane.ApplyAsync(
            "plain", await plane.Server.KubectlAsync("kustomize", Repository.At("deploy/kubernetes")));

        Assert.Equal(before.Select(value => value.Replace("http:", "https:")), await IdentityAsync());

        async Task<string[]> IdentityAsync()
        {
            var container = (await PodSpecAsync("plain")).Items("containers").Single();
            var (_, variables) = await ContainerCommand.OfAsync(plane, "plain", "kvorum-1", container);
            return Array.ConvertAll(
                ["NAME", "DATA_DIR", "INITIAL_CLUSTER", "INITIAL_ADVERTISE_PEER_URLS"],
                name => variables[$"KVORUM_{name}"]);
        }
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task An_aliased_dependency_keeps_the_name_that_the_released_chart_gave_it()
    {
        await plane.CreateNamespaceAsync("parent");
        using var released = await Chart.CheckOutAsync("0.3");
        using var old = await Chart.ParentAsync(released.At(Chart.Folder), "store");
        using var one = await Chart.ParentAsync(Repository.At(Chart.Folder), "store");
        using var two = await Chart.ParentAsync(Repository.At(Chart.Folder), "store", "cache");
        var open = Chart.OpenIn("store");
        Assert.Equal(0, (await DeployAsync(old)).Code);

        Assert.Contains("fullnameOverride: expected", (await DeployAsync(two, open)).Output, StringComparison.Ordinal);
        await plane.Server.KubectlAsync("delete", "statefulset", "shop-kvorum", "--namespace=parent"); // For backups.
        Assert.Equal(0, (await DeployAsync(one, open)).Code);
        Assert.Equal(0, (await DeployAsync(two, open)).Code);

        var maps = await plane.SendAsync(
            HttpMethod.Get, "/api/v1/namespaces/parent/configmaps?labelSelector=app.kubernetes.io/name");
        Assert.Equal(
            ["shop-cache-kvorum-members cache", "shop-kvorum-members store"],
            maps.Items("items").Select(map => map["metadata"])
                .Select(map => $"{map?["name"]} {map?["annotations"]?["kvorum/chart"]}"));

        Task<(int Code, string Output)> DeployAsync(TemporaryDirectory parent, params string[] flags) =>
            plane.TryHelmAsync("parent", ["upgrade", "--install", "shop", parent.Path, .. flags]);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public Task A_recreated_pod_keeps_its_restored_data_and_a_new_installation_refuses_it() => Release.RunAsync(
        plane, async release =>
    {
        const string Values = $"{Chart.Open},replicaCount=1,restore.existingClaim=old,restore.file=one.db";
        await SaveBackupAsync(Path.Combine(await release.CreateClaimAsync("old"), "one.db"));
        await release.InstallAsync(Values);
        await release.SettleAsync(1);
        Assert.Equal(0, (await release[0].Container.ExecAsync(["kvorum", "put", "key/0", "later"])).Code);

        await release.DeletePodsAsync(0);
        await release.SettleAsync(1);
        Assert.Equal((0, "later"), await release[0].Container.ExecAsync(["kvorum", "get", "key/0"]));
        Assert.DoesNotContain("exit 1 restore", release.Kubelet.Events);

        await release.HelmAsync("uninstall", "kvorum");
        await release.UntilAsync("the pod to go", () => release.Kubelet.Find(Release.NameOf(0)) is null);
        await release.InstallAsync(Values);
        await release.UntilAsync("the refusal", () => release.Kubelet.Events.Contains("exit 1 restore"));
    });

    [Fact]
    [Trait("Campaign", "long")]
    public Task A_restored_release_survives_an_outage_and_refuses_to_shrink_below_its_quorum() => Release.RunAsync(
        plane, async release =>
    {
        await SaveBackupAsync(Path.Combine(await release.CreateClaimAsync("old"), "one.db"));
        await release.InstallAsync(
            "--set=replicaCount=1,settings.engine=rocksdb,restore.existingClaim=old,restore.file=one.db", "--wait",
            $"--set=auth.open=true,settings.initial-cluster-token={release.Kubelet.Space}");
        await release.UpgradeAsync("--wait");
        Assert.Equal(0, (await release[0].Container.ExecAsync(
            ["grep", $"\"{release.Kubelet.Space}\"", "/var/lib/kvorum/member.json"])).Code); // It has the token.
        await release.UpgradeAsync("--set=replicaCount=3", "--wait");
        var members = await release.SettleAsync(3);

        // The last promotion needs pod 0 until it is committed.
        await release.UntilAsync("the end of the promotion", async () =>
            await release[0].Container.ExecAsync(["kvorum", "member", "list", "--output=json"]) is (0, var list)
            && list.Contains("\"change_in_progress\": false", StringComparison.Ordinal));

        // Pod 0 finds no cluster, and must neither form one nor wait for one for ever.
        await Task.WhenAll(release.StopAsync(0), release.StopAsync(1), release.StopAsync(2));
        await release.LoseVolumeAsync(0);
        release.Start(0);
        await release.UntilAsync("a pod alone", async () => await release.GetAsync(0, "/livez") is not null);
        Assert.Null(await release.GetAsync(0, "/readyz"));
        release.Start(1);
        release.Start(2);
        Assert.Equal(members, await release.SettleAsync(3));

        await release.StopAsync(1);
        await release.UntilAsync("the leader to miss pod 1", async () =>
            (await release[0].Container.ExecAsync(["kvorum", "member", "remove", "kvorum-2", "--dry-run"])).Output
            .Contains("only 1 answer", StringComparison.Ordinal));
        var (code, output) = await release.TryHelmAsync(
            "upgrade", "kvorum", Chart.Folder, "--reuse-values", "--set=replicaCount=2");
        Assert.True(code == 1 && !release[2].IsDeleted, output);

        await release.UpgradeAsync("--set=replicaCount=1");
        Assert.Equal(members[..1], await release.SettleAsync(1));
        Assert.Equal((0, "x"), await release[0].Container.ExecAsync(["kvorum", "get", "key/0"]));
    });

    [Fact]
    [Trait("Campaign", "long")]
    public Task A_release_that_never_formed_starts_with_fewer_members() => Release.RunAsync(plane, async release =>
    {
        using TestCertificates clients = new("Client CA"), peers = new("Peer CA");
        await release.SecureAsync(clients, peers);
        release.Kubelet.SetDown("kvorum-1", isDown: true);
        await release.InstallAsync(
            "--set=replicaCount=2,tls.client.existingSecret=clients,tls.client.requireCertificate=true");
        await release.UntilAsync("a pod alone", async () => await release.GetAsync(0, "/livez") is not null);

        await release.UpgradeAsync("--set=replicaCount=1", "--no-hooks");
        await release.DeletePodsAsync(0);

        await release.UntilVotingAsync([0]);
        await release.HelmAsync("rollback", "kvorum", "2"); // The job needs a client certificate.
        Assert.Equal(2, release.Kubelet.Events.Count(one => one == "exit 0 scale"));
    });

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
        await Tool.RunAsync("chmod", directory.Path, "g+r", path);
    }

    private async Task<JsonNode?> PodSpecAsync(string space) =>
        (await plane.FindAsync($"/apis/apps/v1/namespaces/{space}/statefulsets/kvorum"))?["spec"]?["template"]?["spec"];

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
        await plane.SendAsync(HttpMethod.Post, "/apis/rbac.authorization.k8s.io/v1/clusterroles", JsonNode.Parse($$"""
            { "metadata": { "name": "{{plural}}" },
              "rules": [{ "apiGroups": ["{{group}}"], "resources": ["{{plural}}"], "verbs": ["*"] }] }
            """));
        await plane.GrantAsync("everything", plural); // As the operators do for every namespace's administrator.
        await plane.UntilAllowedAsync("everything", group, plural);
        await Wait.UntilAsync(plural, Wait.Usual, async () =>
            (await plane.Server.KubectlAsync("api-resources", $"--api-group={group}"))
            .Contains(plural, StringComparison.Ordinal));
    }
}
