using System.Text.Json.Nodes;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>Which releases restore, keep their data or fail. These tests stand in for the controllers.</summary>
[Collection(nameof(ControlPlane))]
[Trait("Turn", "chart")]
public sealed class RestoreValuesTests(ControlPlane plane)
{
    private const string Restores = "restores", Keeps = "keeps", Refused = "refused";
    private const string Backup = "restore.existingClaim=saved,restore.file=a.db";
    private const string Other = "restore.existingClaim=saved,restore.file=b.db";
    private const string None = "restore.file=";

    private readonly string _space = $"restore-{Guid.NewGuid():N}"[..16];

    private string SetPath => $"/apis/apps/v1/namespaces/{_space}/statefulsets/kvorum";

    private string ClaimPath => $"/api/v1/namespaces/{_space}/persistentvolumeclaims/data-kvorum-1";

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_restore_happens_once_and_no_later_one_is_ignored()
    {
        await plane.CreateNamespaceAsync(_space);
        await CreateClaimAsync(); // An empty volume, prepared by the operator.
        Assert.Contains(
            "must be less", await DeployAsync($"{Other},resources.requests.memory=4Gi"), StringComparison.Ordinal);
        Assert.Equal(Restores, await DeployAsync(Other));
        Assert.Equal(Restores, await DeployAsync(Backup));

        await ServeAsync();
        Assert.Equal(Refused, await DeployAsync(Other));
        Assert.Equal(Keeps, await DeployAsync($"{Backup},auth.open=false")); // Securing it restores nothing.
        Assert.Equal(Keeps, await DeployAsync(Backup));
        Assert.Equal(Refused, await DeployAsync($"{Backup},restore.at=7"));

        await plane.SendAsync(HttpMethod.Delete, SetPath); // As for new volumes.
        Assert.Equal(Keeps, await DeployAsync(Backup));

        await plane.SendAsync(HttpMethod.Delete, SetPath);
        await plane.SendAsync(HttpMethod.Delete, ClaimPath);
        Assert.Equal(Restores, await DeployAsync(Backup));

        Assert.Equal(Keeps, await DeployAsync(None));
        Assert.Equal(Refused, await DeployAsync(Backup));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_record_of_a_restore_outlasts_its_values_but_not_its_volumes()
    {
        await plane.CreateNamespaceAsync(_space);
        Assert.Equal(Restores, await DeployAsync(Backup));
        await ServeAsync();
        await CreateClaimAsync();
        Assert.Equal(Keeps, await DeployAsync(None));

        await plane.SendAsync(HttpMethod.Delete, SetPath);
        Assert.Equal(Keeps, await DeployAsync(None));
        Assert.Equal(Keeps, await DeployAsync(Backup));

        await plane.SendAsync(HttpMethod.Delete, SetPath);
        await plane.SendAsync(HttpMethod.Delete, ClaimPath);
        Assert.Equal(Keeps, await DeployAsync(None)); // A new, empty cluster.
        Assert.Equal(Refused, await DeployAsync(Backup));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_restore_step_stays_the_same_until_the_release_is_installed_again()
    {
        await plane.CreateNamespaceAsync(_space);
        var first = await StepAsync();
        Assert.Equal(first, await StepAsync());

        Assert.Equal(0, (await plane.TryHelmAsync(_space, "uninstall", "kvorum")).Code);
        Assert.NotEqual(first, await StepAsync());

        async Task<string> StepAsync()
        {
            Assert.Equal(Restores, await DeployAsync(Backup));
            return $"{(await plane.SendAsync(HttpMethod.Get, SetPath))["spec"]?["template"]}";
        }
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task Volumes_without_a_record_or_a_history_get_no_restore_step()
    {
        await plane.CreateNamespaceAsync(_space);
        using var released = await Chart.CheckOutAsync("0.4");
        Assert.Equal(Restores, await DeployAsync($"{Backup},unguardedRollout=true", released.At(Chart.Folder)));
        await CreateClaimAsync();
        await plane.SendAsync(HttpMethod.Delete, SetPath);

        Assert.Equal(Refused, await DeployAsync(Backup));
        Assert.Equal(Keeps, await DeployAsync(None));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_dependency_that_an_upgrade_enables_restores()
    {
        await plane.CreateNamespaceAsync(_space);
        using var parent = await Chart.ParentAsync(Repository.At(Chart.Folder), "kvorum");
        Assert.Equal(0, (await plane.TryHelmAsync(
            _space, "install", "kvorum", parent.Path, "--set=kvorum.enabled=false")).Code);

        Assert.Equal(Restores, await DeployAsync("kvorum.restore.file=s3://b/p,kvorum.auth.open=true", parent.Path));
    }

    [Theory]
    [InlineData("0.3", Backup, Backup, Keeps)]
    [InlineData("0.4", Backup, Backup, Keeps)]
    [InlineData("0.4", Backup, Other, Refused)]
    [InlineData("0.4", None, Backup, Refused)]
    [Trait("Campaign", "long")]
    public async Task A_released_chart_left_only_its_revisions_to_tell(
        string version, string first, string later, string expected)
    {
        await plane.CreateNamespaceAsync(_space);
        using var released = await Chart.CheckOutAsync(version);
        await DeployAsync($"{first}{(version == "0.4" ? ",unguardedRollout=true" : "")}", released.At(Chart.Folder));
        var revision = JsonNode.Parse("""
            { "metadata": { "name": "first", "labels": { "app.kubernetes.io/name": "kvorum" } }, "revision": 1 }
            """);
        Assert.NotNull(revision);
        revision["data"] = await ServeAsync();
        await plane.SendAsync(HttpMethod.Post, $"/apis/apps/v1/namespaces/{_space}/controllerrevisions", revision);

        Assert.Equal(expected, await DeployAsync(later));
    }

    private async Task<string> DeployAsync(string values, string chart = Chart.Folder)
    {
        string[] open = chart == Chart.Folder ? [Chart.Open] : [];
        var (code, output) = await plane.TryHelmAsync(
            _space, ["upgrade", "--install", "kvorum", chart, .. open, "--set", values]);
        if (code != 0)
        {
            return output.Contains("restore: expected a new cluster", StringComparison.Ordinal) ? Refused : output;
        }

        var set = await plane.SendAsync(HttpMethod.Get, SetPath);
        return set["spec"]?["template"]?["spec"]?["initContainers"] is null ? Keeps : Restores;
    }

    /// <returns>The StatefulSet.</returns>
    private async Task<JsonNode> ServeAsync()
    {
        var set = await plane.SendAsync(HttpMethod.Get, SetPath);
        set["status"] = new JsonObject { ["replicas"] = 3, ["readyReplicas"] = 3 };
        return await plane.SendAsync(HttpMethod.Put, $"{SetPath}/status", set);
    }

    private Task<JsonNode> CreateClaimAsync() => plane.SendAsync(
        HttpMethod.Post, $"/api/v1/namespaces/{_space}/persistentvolumeclaims", JsonNode.Parse("""
        { "metadata": { "name": "data-kvorum-1" },
          "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } } }
        """));
}
