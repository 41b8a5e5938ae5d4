namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>Runs Helm on the chart.</summary>
internal static class Chart
{
    public const string Folder = "deploy/helm/kvorum";

    /// <summary>Every optional template and field.</summary>
    public const string Everything = "--values=tests/Kvorum.Deploy.Tests/Kubernetes/everything.yaml";

    /// <param name="kubeconfig">Never the user's own.</param>
    public static async Task<(int Code, string Output)> TryHelmAsync(string? kubeconfig, params string[] arguments)
    {
        var helm = Tool.Require("helm", "conda-forge package kubernetes-helm");
        using var home = new TemporaryDirectory();
        return await Tool.TryRunAsync(TimeSpan.FromMinutes(3), helm, arguments, new Dictionary<string, string>
        {
            ["HOME"] = home.Path,
            ["KUBECONFIG"] = kubeconfig ?? home.At("none"),
        });
    }

    public static async Task<string> RenderAsync(params string[] flags)
    {
        var (code, output) = await TryHelmAsync(null, ["template", "kvorum", Folder, .. flags]);
        Assert.True(code == 0, output);
        return output;
    }
}
