using System.Text;
using System.Text.Json.Nodes;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>What needs no cluster. KVORUM_REWRITE=1 updates the generated files.</summary>
[Trait("Campaign", "sample")]
public sealed class ChartTests
{
    private const string Source = "# Source: kvorum/templates/";
    private const string OwnName = "$(KVORUM_NAME).kvorum-nodes.$(POD_NAMESPACE).svc";
    private const string OneAuthority =
        "tls.client.existingSecret=a,tls.client.requireCertificate=true,tls.peer.existingSecret=a";

    [Theory]
    [InlineData("--set=replicaCount=9")]
    [InlineData(Chart.Everything)]
    public async Task Helm_finds_no_fault(string values)
    {
        var (code, output) = await Chart.TryHelmAsync(null, "lint", "--strict", Chart.Folder, values);
        Assert.True(code == 0, output);
    }

    [Theory]
    [InlineData("replicaCount=0", "replicaCount")]
    [InlineData("replicaCount=10", "replicaCount")]
    [InlineData("replicas=5", "replicas")]
    [InlineData("auth.password=secret", "password")]
    [InlineData("backup.interval=daily", "interval")]
    [InlineData("persistence.size=10", "size")]
    [InlineData("tls.peer.issuerRef.kind=Issuer", "issuerRef")]
    [InlineData("tls.peer.issuerRef.name=a,tls.peer.existingSecret=b", "tls.peer: expected existingSecret or")]
    [InlineData("tls.client.requireCertificate=true", "tls.client.requireCertificate: expected")]
    [InlineData("restore.file=backup.db", "restore: expected both")]
    [InlineData("restore.file=s3://b/p,restore.existingClaim=old", "restore: expected no existingClaim")]
    [InlineData("restore.file=s3://b/p,restore.at=10m ago", "/restore/at")]
    [InlineData("restore.at=7", "restore: expected a file")]
    [InlineData("restore.bumpRevision=7", "restore: expected a file")]
    [InlineData("restore.file=s3://b/p,restore.bumpRevision=-1", "/restore/bumpRevision")]
    [InlineData("restore.file=s3://b/p,restore.bumpRevision=many", "/restore/bumpRevision")]
    [InlineData("settings.data-dir=/tmp", "settings.data-dir: expected")]
    [InlineData("settings.auto-join=false", "settings.auto-join: expected")]
    [InlineData("settings.cluster-scope=any", "settings.cluster-scope: expected")]
    [InlineData("settings.archve=/mnt", "settings.archve: expected a flag")]
    [InlineData("auth.open=null", "auth: expected auth.existingSecret or auth.open=true")]
    [InlineData("tls.peer.open=false,auth.existingSecret=a", "tls.peer: expected tls.peer.existingSecret, ")]
    [InlineData($"{OneAuthority},auth.existingSecret=root", "tls.peer: expected an authority of its own")]
    [InlineData(@"podLabels.app\.kubernetes\.io/name=other", "podLabels: expected")]
    public async Task A_wrong_value_is_named(string values, string message)
    {
        var (code, output) = await Chart.TryHelmAsync(
            null, "template", "kvorum", Chart.Folder, Chart.Open, "--set", values);
        Assert.Equal(1, code);
        Assert.Contains(message, output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("2000000000", "2000000000")]
    [InlineData("\"7\"", "7")]
    [InlineData("0", "0")]
    [InlineData("\"\"", null)]
    [InlineData("null", null)]
    public async Task A_restore_gets_a_revision_increase_only_if_one_is_set(string json, string? expected)
    {
        string[] values = ["--set=restore.file=s3://b/p", $"--set-json=restore.bumpRevision={json}"];
        var manifests = await Chart.RenderAsync(values);

        Assert.Equal(expected, manifests.Split("- --bump-revision=").ElementAtOrDefault(1)?.Split('\n')[0]);
        Assert.Equal(manifests, await Chart.RenderAsync(values));
    }

    [Fact]
    public async Task The_notes_name_each_global_value_that_has_no_effect()
    {
        const string Values = "--set=global.storageClass=quick,global.imageRegistry=mirror,global.db.password=hidden";
        const string Secrets = "--set=global.imagePullSecrets={a}";
        var (code, output) = await Chart.TryHelmAsync(
            null, "install", "kvorum", Chart.Folder, "--dry-run=client", Chart.Open, Values, Secrets);

        Assert.True(code == 0, output);
        var notes = output.Split("NOTES:")[1];
        Assert.Equal(
            ["db", "imagePullSecrets", "imageRegistry", "storageClass"],
            notes.Split("ignores global.").Skip(1).Select(rest => rest.Split('.')[0]));
        Assert.Contains("It reads persistence.storageClass", notes, StringComparison.Ordinal);
        Assert.DoesNotContain("hidden", notes, StringComparison.Ordinal);
        Assert.Equal(await Chart.RenderAsync(), await Chart.RenderAsync(Values, Secrets));
    }

    [Fact]
    public async Task Each_enabled_alias_of_a_dependency_has_names_of_its_own()
    {
        using var parent = await Chart.ParentAsync(Repository.At(Chart.Folder), "kvorum", "Hot_Cache", "named", "off2");
        var (code, output) = await Chart.TryHelmAsync(
            null, "template", "shop", parent.Path, "--set=kvorum.enabled=true,off2.enabled=false",
            "--set=named.fullnameOverride=mine", Chart.OpenIn("kvorum", "Hot_Cache", "named"));

        Assert.True(code == 0, output);
        var objects = output.Split("\n---\n").Select(document => string.Concat(document.Split('\n')
            .Where(line => line.StartsWith("kind: ", StringComparison.Ordinal)
                || line.StartsWith("  name: ", StringComparison.Ordinal)))).ToArray();
        Assert.Distinct(objects);
        Assert.Equal(
            ["mine", "shop-hot-cache-kvorum", "shop-kvorum"],
            objects.Where(one => one.StartsWith("kind: StatefulSet", StringComparison.Ordinal))
                .Select(one => one.Split(' ')[^1]).Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task The_alerts_recognize_the_job_of_a_renamed_cluster() => Assert.Contains(
        "replacement: shop/store-kvorum\n",
        await Chart.RenderAsync("--namespace=shop", "--set=fullnameOverride=store,metrics.serviceMonitor.enabled=true"),
        StringComparison.Ordinal);

    [Fact]
    public async Task The_resources_of_the_commands_can_be_set()
    {
        var manifests = await Chart.RenderAsync("--set=commandResources.limits.memory=300Mi");
        Assert.Equal(3, manifests.Split("300Mi").Length - 1);
        Assert.DoesNotContain("128Mi", manifests, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("podLabels", "sidecar.istio.io/inject", "true", 1)]
    [InlineData("podLabels", "sidecar.istio.io/inject", "false", 3)]
    [InlineData("podLabels", "istio.io/rev", "canary", 1)]
    [InlineData("podAnnotations", "linkerd.io/inject", "enabled", 1)]
    [InlineData("podAnnotations", "linkerd.io/inject", "disabled", 3)]
    [InlineData("podAnnotations", "vault.hashicorp.com/agent-inject", "true", 1)]
    [InlineData("podAnnotations", "consul.hashicorp.com/connect-inject", "true", 1)]
    public async Task Only_the_members_ask_for_a_sidecar_and_all_pods_decline_one(
        string map, string key, string value, int templates)
    {
        var manifests = await Chart.RenderAsync($$"""--set-json={{map}}={"{{key}}":"{{value}}"}""");
        Assert.Equal(templates, manifests.Split(key).Length - 1);
    }

    /// <summary>A token would change the ids of existing releases, whose founders refuse that.</summary>
    [Fact]
    public async Task The_namespace_and_no_token_tells_releases_of_one_name_apart()
    {
        var manifests = await Chart.RenderAsync();
        Assert.Equal("value: \"$(POD_NAMESPACE)\"", manifests.Split("CLUSTER_SCOPE\n")[1].Split('\n')[0].Trim());
        Assert.DoesNotContain("CLUSTER_TOKEN", manifests, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("auth.open=null", false)]
    [InlineData("auth.existingSecret=root,settings.peer-cert-allowed-cn=member", true)]
    public async Task One_authority_needs_either_no_password_or_allowed_names(string values, bool hasPassword)
    {
        var manifests = await Chart.RenderAsync($"--set={OneAuthority},{values}");
        Assert.Equal(hasPassword, manifests.Contains("ROOT_PASSWORD", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_time_limits_can_be_set()
    {
        var manifests = await Chart.RenderAsync(
            "--set=probes.startupTimeoutSeconds=31,probes.livenessTimeoutSeconds=32,probes.readinessTimeoutSeconds=33",
            "--set=scaling.deadlineSeconds=960");
        Assert.Equal(["31", "32", "33"], manifests.Split(" timeoutSeconds: ")[1..].Select(rest => rest[..2]));
        Assert.Contains("activeDeadlineSeconds: 960\n", manifests, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("tls.peer.existingSecret=peers", "http://127.0.0.1:2379")]
    [InlineData("tls.client.existingSecret=clients", $"https://{OwnName}:2379")]
    [InlineData("settings.host-whitelist=a", $"http://{OwnName}:2379")]
    [InlineData("extraEnv[0].name=KVORUM_HOST_WHITELIST", $"http://{OwnName}:2379")]
    public async Task Commands_in_a_member_need_dns_only_for_TLS_or_a_whitelist(string values, string endpoint)
    {
        var manifests = await Chart.RenderAsync($"--set={values}", "-stemplates/statefulset.yaml");
        Assert.Equal($"value: {endpoint}", manifests.Split("KVORUM_ENDPOINTS\n")[1].Split('\n')[0].Trim());
    }

    [Theory]
    [InlineData("podSecurityContext.fsGroup=7", 5)]
    [InlineData("podSecurityContext.fsGroup=0", 5)]
    [InlineData("podSecurityContext.fsGroup=null", 0)]
    [InlineData("podSecurityContext=null", 0)]
    public async Task Keys_and_passwords_are_hidden_from_others_if_a_group_can_read_them(string values, int volumes)
    {
        var manifests = await Chart.RenderAsync(
            $"--set=tls.client.existingSecret=clients,tls.peer.existingSecret=peers,auth.existingSecret=root,{values}");
        Assert.Equal(volumes, manifests.Split($"defaultMode: {0b100_100_000} ").Length - 1);
    }

    [Fact]
    public async Task A_rendered_rollout_awaits_a_change_of_settings()
    {
        Assert.NotEqual(await AwaitedAsync("info"), await AwaitedAsync("debug"));

        static async Task<string> AwaitedAsync(string level)
        {
            var manifests = await Chart.RenderAsync($"--set=settings.log-level={level}");
            var revision = manifests.Split("--until=")[1].Split(']')[0];
            Assert.Contains($"kvorum/revision: \"{revision}\"", manifests, StringComparison.Ordinal);
            return revision;
        }
    }

    /// <summary>They work in any namespace, because their certificate names each pod and needs no wildcard.</summary>
    [Fact]
    public async Task The_plain_manifests_are_the_chart_with_two_secrets()
    {
        var manifests = await Chart.RenderAsync(
            "--no-hooks", "--set=auth.existingSecret=kvorum-root,tls.peer.existingSecret=kvorum-peers");
        var templates = manifests.Replace("-nodes.default.svc:2380", "-nodes:2380").Split($"---\n{Source}")[1..]
            .Select(document => document.Split('\n', 2))
            .GroupBy(document => document[0], document => document[1].Trim() + "\n");
        foreach (var template in templates)
        {
            AssertCurrent(
                $"deploy/kubernetes/{template.Key}",
                $"# Generated from {Chart.Folder} by ChartTests.\n{string.Join("---\n", template)}");
        }

        Assert.Equal(
            templates.Select(template => template.Key).Append("kustomization.yaml").Order(StringComparer.Ordinal),
            Directory.GetFiles(Repository.At("deploy/kubernetes")).Select(Path.GetFileName)
                .Order(StringComparer.Ordinal));
    }

    /// <summary>A chart can read only its own files, and a link would not survive a checkout on Windows.</summary>
    [Fact]
    public void The_alerts_of_the_chart_are_those_for_prometheus() => AssertCurrent(
        $"{Chart.Folder}/alerts.yml",
        "# Generated from deploy/prometheus/alerts.yml by ChartTests.\n" + string.Join(
            '\n', Repository.Read("deploy/prometheus/alerts.yml").Split('\n').SkipWhile(line => line is ['#', ..])));

    [Fact]
    public void The_chart_knows_every_setting() => AssertCurrent(
        $"{Chart.Folder}/settings.txt",
        "# Generated from the table of settings in docs/guide/server.md by ChartTests.\nconfig-file\n" + string.Concat(
            Repository.Read("docs/guide/server.md").Split("<!-- settings: ")[1].Split("\n| `--")[1..]
                .Select(row => $"{row.Split(' ', '`')[0]}\n")));

    [Fact]
    public void The_chart_has_the_version_of_the_program() => Assert.Contains(
        $"\nversion: {Repository.DevelopmentVersion}\n", Repository.Read($"{Chart.Folder}/Chart.yaml"),
        StringComparison.Ordinal);

    [Fact]
    public void The_reference_and_the_schema_have_every_value()
    {
        var values = Values().ToArray();
        var table = new StringBuilder("\n\n| Value | Default | Meaning |\n|---|---|---|\n");
        foreach (var (name, byDefault, meaning) in values)
        {
            table.Append($"| `{name}` | `{byDefault}` | {meaning} |\n");
        }

        GeneratedPage.AssertCurrent(
            Chart.Guide, "<!-- values: written by ChartTests -->", "<!-- values: end -->", $"{table}\n");
        var schema = JsonNode.Parse(Repository.Read($"{Chart.Folder}/values.schema.json"));
        Assert.Equal(values.Select(value => value.Name).Append("global"), NamesIn(schema, ""));
    }

    private static void AssertCurrent(string file, string expected)
    {
        if (Repository.IsRewriting)
        {
            Repository.Write(file, expected);
        }

        Assert.True(expected == Repository.Read(file), $"{file} is out of date: run this test with KVORUM_REWRITE=1.");
    }

    private static IEnumerable<(string Name, string Default, string Meaning)> Values()
    {
        var lines = Repository.Read($"{Chart.Folder}/values.yaml").Split('\n');
        List<string> path = [];
        foreach (var (above, line) in lines.Zip(lines.Skip(1)))
        {
            var text = line.TrimStart();
            if (text is not ['#', ..] && text.Split(':', 2) is [var key, var value])
            {
                path = [.. path.Take((line.Length - text.Length) / 2), key];
                if (value.Length > 0)
                {
                    Assert.StartsWith("# ", above.TrimStart(), StringComparison.Ordinal);
                    yield return (string.Join('.', path), value.Trim(), above.TrimStart()[2..]);
                }
            }
        }
    }

    private static IEnumerable<string> NamesIn(JsonNode? schema, string path) =>
        schema?["properties"] is JsonObject properties
            ? properties.SelectMany(property => NamesIn(property.Value, $"{path}.{property.Key}"))
            : [path[1..]];
}
