namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>Runs Helm on the chart.</summary>
internal static class Chart
{
    public const string Folder = "deploy/helm/kvorum";

    /// <summary>Every optional template and field.</summary>
    public const string Everything = "--values=tests/Kvorum.Deploy.Tests/Kubernetes/everything.yaml";

    /// <summary>Generates no Secret. Those that other values name still apply.</summary>
    public const string Open = "--set=auth.open=true,tls.peer.open=true";

    public const string Guide = "docs/guide/helm.md";

    /// <summary><see cref="Open"/> for these dependencies of a parent chart.</summary>
    public static string OpenIn(params string[] aliases) =>
        $"--set={string.Join(',', aliases.Select(alias => $"{alias}.auth.open=true,{alias}.tls.peer.open=true"))}";

    /// <param name="kubeconfig">Never the user's own.</param>
    public static async Task<(int Code, string Output)> TryHelmAsync(string? kubeconfig, params string[] arguments)
    {
        var helm = Tool.Require("helm", "conda-forge package kubernetes-helm");
        using var home = new TemporaryDirectory();
        return await Tool.TryRunAsync(TimeSpan.FromMinutes(6), helm, arguments, new Dictionary<string, string>
        {
            ["HOME"] = home.Path,
            ["KUBECONFIG"] = kubeconfig ?? home.At("none"),
        });
    }

    /// <summary>A directory with the folder deploy of a release. Skips the test in a clone without it.</summary>
    public static Task<TemporaryDirectory> CheckOutAsync(string release) =>
        ReleasedBuild.CheckOutAsync(release, "deploy");

    /// <summary>The chart "shop", which depends on a chart under each of these names.</summary>
    public static async Task<TemporaryDirectory> ParentAsync(string chart, params string[] aliases)
    {
        var parent = new TemporaryDirectory();
        await Tool.RunAsync("cp", parent.Path, "-r", chart, Directory.CreateDirectory(parent.At("charts")).FullName);
        await File.WriteAllLinesAsync(parent.At("Chart.yaml"),
        [
            "apiVersion: v2", "name: shop", "version: 1.0.0", "dependencies:",
            .. aliases.Select(alias =>
                $"  - {{ name: kvorum, version: '>=0.0.0-0', alias: {alias}, condition: {alias}.enabled }}"),
        ]);
        return parent;
    }

    public static async Task<string> RenderAsync(params string[] flags)
    {
        var (code, output) = await TryHelmAsync(null, ["template", "kvorum", Folder, Open, .. flags]);
        Assert.True(code == 0, output);
        return output;
    }
}
