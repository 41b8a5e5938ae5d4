namespace Kvorum.Deploy.Tests;

/// <summary>What is written for others to run, checked by what they check it with.</summary>
[Trait("Campaign", "sample")]
public sealed class ManifestTests
{
    private const string Manifests = "deploy/kubernetes";
    private const string Unit = "deploy/systemd/kvorum.service";

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(3);

    [Fact]
    public async Task Kustomize_puts_all_manifests_together()
    {
        Tool.Require("kubectl", "conda-forge package kubernetes-client");
        var (code, output) = await Tool.TryRunAsync(Limit, "kubectl", ["kustomize", Repository.At(Manifests)]);
        Assert.True(code == 0, output);
        var kinds = output.Split('\n').Where(line => line.StartsWith("kind: ", StringComparison.Ordinal));
        Assert.Equal(
            [
                "ConfigMap", "Deployment", "NetworkPolicy", "PodDisruptionBudget", "Role", "RoleBinding", "Service",
                "Service", "ServiceAccount", "StatefulSet",
            ],
            kinds.Select(line => line["kind: ".Length..]).Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task Systemd_takes_the_unit_and_finds_it_well_guarded()
    {
        Tool.Require("systemd-analyze", "Debian package systemd");
        using var folder = new TemporaryDirectory();
        var unit = Path.Combine(folder.Path, "kvorum.service");
        var program = Path.Combine(AppContext.BaseDirectory, "kvorum");
        var text = await File.ReadAllTextAsync(Repository.At(Unit));
        await File.WriteAllTextAsync(unit, text.Replace("/usr/local/bin/kvorum", program)); // It must be there.
        Assert.Equal((0, ""), await Tool.TryRunAsync(Limit, "systemd-analyze", ["verify", "--man=no", unit]));

        // From 0 to 10 (in tenths for the threshold): below 2 only what a runtime with a compiler needs is left.
        var (code, output) = await Tool.TryRunAsync(
            Limit, "systemd-analyze", ["security", "--offline=yes", "--threshold=20", "--no-pager", unit]);
        Assert.True(code == 0, output);
    }
}
