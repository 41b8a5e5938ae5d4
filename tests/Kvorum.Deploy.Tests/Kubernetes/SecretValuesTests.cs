using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>When the chart generates its Secrets, keeps them, or fails. No controller runs, and so no pod.</summary>
[Collection(nameof(ControlPlane))]
[Trait("Turn", "chart")]
public sealed class SecretValuesTests(ControlPlane plane)
{
    private const string Root = "kvorum-root-password", Peers = "kvorum-peer-certificate";
    private const string Generated = $"{Root} {Peers}";
    private const string Secure = "--set=auth.open=false,tls.peer.open=false";
    private const string Reuse = "--reuse-values";
    private const string Certificates = "--set=tls.client.existingSecret=clients,tls.client.requireCertificate=true";

    private static readonly string[] StayOpen = ["set auth.open=true", "set tls.peer.open=true"];

    private readonly string _space = $"secrets-{Guid.NewGuid():N}"[..16];

    private string Objects => $"/api/v1/namespaces/{_space}";

    private string SetPath => $"/apis/apps/v1/namespaces/{_space}/statefulsets/kvorum";

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Generated_secrets_outlast_an_upgrade_a_rollback_and_the_release()
    {
        await plane.CreateNamespaceAsync(_space);
        Assert.Equal(Generated, await DeployAsync());
        await CreateClaimAsync();
        foreach (var key in (string[])["ca.crt", "tls.crt"])
        {
            var secret = await plane.SendAsync(HttpMethod.Get, $"{Objects}/secrets/{Peers}");
            var pem = Convert.FromBase64String($"{secret["data"]?[key]}");
            using var issued = X509CertificateLoader.LoadCertificate(pem);
            Assert.True(issued.NotAfter > DateTime.Now.AddYears(99), $"{issued.NotAfter}");
        }

        await plane.KubectlAsync(_space, "patch", "secret", Root, """--patch={"stringData":{"password":"changed"}}""");
        var before = await VersionsAsync("secrets", Root, Peers);

        Assert.Equal($"clients {Generated}", await DeployAsync(Certificates));
        await HelmAsync("rollback", "kvorum", "--no-hooks");
        await HelmAsync("uninstall", "kvorum");
        Assert.Equal(Generated, await DeployAsync());
        Assert.Equal(before, await VersionsAsync("secrets", Root, Peers));

        await plane.SendAsync(HttpMethod.Delete, $"{Objects}/secrets/{Root}");
        await AssertRefusedAsync([$"expected the Secret {Root}"], Secure);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_released_open_cluster_is_secured_only_on_request()
    {
        await InstallReleasedAsync();
        await AssertRefusedAsync(StayOpen, Reuse);
        await AssertRefusedAsync(["set tls.peer.open=true"], "--set=auth.existingSecret=root");
        Assert.Equal("", await DeployAsync(Reuse, Chart.Open));
        Assert.Equal(Generated, await DeployAsync(Reuse, Secure));
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task Kept_secrets_do_not_secure_volumes_that_were_open_at_the_end()
    {
        await InstallReleasedAsync();
        Assert.Equal(Generated, await DeployAsync(Secure));
        await HelmAsync("rollback", "kvorum", "--no-hooks");
        await AssertRefusedAsync(StayOpen);
        await HelmAsync("uninstall", "kvorum");
        await AssertRefusedAsync([.. StayOpen, $"auth.existingSecret={Root}"]);

        Assert.Equal(Generated, await DeployAsync(Secure));
        Assert.Equal("", await DeployAsync(Chart.Open));
        await plane.SendAsync(HttpMethod.Delete, SetPath); // As for new volumes.
        await AssertRefusedAsync(StayOpen, "--reset-values");
        await HelmAsync("uninstall", "kvorum");
        await AssertRefusedAsync(StayOpen);
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task No_secret_is_generated_in_place_of_the_operators()
    {
        string[] keep = ["set auth.existingSecret=root", "set tls.peer.existingSecret=peers"];
        await InstallReleasedAsync("--set=auth.existingSecret=root,tls.peer.existingSecret=peers,settings.archve=a");
        await AssertRefusedAsync(["settings.archve: expected"], Reuse);
        Assert.Equal("root peers", await DeployAsync(Reuse, "--set=settings.archve="));
        await AssertRefusedAsync(keep, Secure);
        await plane.SendAsync(HttpMethod.Delete, SetPath);
        await AssertRefusedAsync(keep, Certificates);
        await HelmAsync("uninstall", "kvorum");
        await AssertRefusedAsync(["set auth.existingSecret", "set tls.peer.existingSecret"]);
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task Client_certificates_need_no_password_but_an_authority_of_their_own()
    {
        using TestCertificates authority = new();
        await plane.CreateNamespaceAsync(_space);
        foreach (var name in (string[])["clients", "peers"])
        {
            await plane.KubectlAsync(
                _space, "create", "secret", "generic", name, $"--from-file=ca.crt={authority.RootPath}");
        }

        await AssertRefusedAsync(["with restore.file"], "--set=restore.file=s3://b/p");
        await AssertRefusedAsync(
            ["an authority of its own"], Certificates, "--set=auth.open=false,tls.peer.existingSecret=peers");
        Assert.Equal($"clients {Peers}", await DeployAsync(Certificates));
        Assert.Null(await plane.FindAsync($"{Objects}/secrets/{Root}"));
        await AssertRefusedAsync(["set auth.open=true"], "--reset-values");
    }

    private async Task InstallReleasedAsync(params string[] flags)
    {
        using var released = await Chart.CheckOutAsync(SecuritySteps.LastOpenRelease);
        await plane.CreateNamespaceAsync(_space);
        await HelmAsync(["install", "kvorum", released.At(Chart.Folder), .. flags]);
        await CreateClaimAsync();
    }

    private async Task HelmAsync(params string[] arguments)
    {
        var (code, output) = await plane.TryHelmAsync(_space, arguments);
        Assert.True(code == 0, output);
    }

    /// <returns>The names of the Secrets that the members mount.</returns>
    private async Task<string> DeployAsync(params string[] flags)
    {
        await HelmAsync(["upgrade", "--install", "kvorum", Chart.Folder, .. flags]);
        var set = await plane.SendAsync(HttpMethod.Get, SetPath);
        return string.Join(' ', (set["spec"]?["template"]?["spec"]).Items("volumes")
            .Select(volume => (string?)volume["secret"]?["secretName"]).Where(name => name is not null));
    }

    /// <summary>Nothing changes, not even Helm's history, which it keeps in Secrets.</summary>
    private async Task AssertRefusedAsync(string[] advice, params string[] flags)
    {
        var before = await StateAsync();
        var (code, output) = await plane.TryHelmAsync(
            _space, ["upgrade", "--install", "kvorum", Chart.Folder, .. flags]);
        Assert.True(code == 1, output);
        Assert.All(advice, text => Assert.Contains(text, output, StringComparison.Ordinal));
        Assert.Equal(before, await StateAsync());

        async Task<string> StateAsync() =>
            $"{await VersionsAsync("secrets")} {await VersionsAsync("configmaps")} {await plane.FindAsync(SetPath)}";
    }

    /// <param name="names">None for all.</param>
    private async Task<string> VersionsAsync(string resource, params string[] names) => string.Join(
        ' ',
        from item in (await plane.SendAsync(HttpMethod.Get, $"{Objects}/{resource}")).Items("items")
        let name = $"{item["metadata"]?["name"]}"
        where names is [] || names.Contains(name)
        select $"{name}@{item["metadata"]?["resourceVersion"]}");

    private Task<JsonNode> CreateClaimAsync() => plane.SendAsync(
        HttpMethod.Post, $"{Objects}/persistentvolumeclaims", JsonNode.Parse("""
        { "metadata": { "name": "data-kvorum-0" },
          "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } } }
        """));
}
