using System.Runtime.InteropServices;

namespace Kvorum.Deploy.Tests.Machines;

/// <summary>The discovery guide's service and caller as pods, which take their programs from the node.</summary>
internal static class DiscoveryPods
{
    private const string Page = "docs/guide/discovery.md";

    /// <summary>Under emulation, a client that is still being compiled exceeds the default time limits.</summary>
    private const string ConnectionString = "http://kvorum:2379;Timeout=60s;PingInterval=60s";

    /// <summary>That sample has every library that the guide's programs need.</summary>
    private static readonly string Libraries = Repository.At("samples/ShopGateway/bin/Debug/net11.0");

    /// <summary>Puts both programs and the runtime among the site's files.</summary>
    public static async Task BuildAsync(Site site)
    {
        Assert.SkipUnless(Directory.Exists(Libraries), "Build the solution first.");
        var programs = GuidePage.Lines(Page, "A service and a caller", "csharp");
        var caller = Array.LastIndexOf(programs, programs[0]);
        var registration = GuidePage.Lines(Page, "The address", "csharp")[0];
        await BuildAsync(
            site, "orders", programs[..caller].Select(line => line.Contains("Registration") ? registration : line));
        await BuildAsync(site, "shop", programs[caller..]);
        var runtime = Path.GetFullPath("../../..", RuntimeEnvironment.GetRuntimeDirectory());
        await site.RunAsync($"mkdir dotnet; cp -rL {Site.Quote(runtime)}/{{dotnet,host,shared}} dotnet");
    }

    /// <summary>The caller must reach the service at the address of its pod.</summary>
    public static async Task CallAsync(Site site)
    {
        // These pods serve few calls, so the emulated CPU need not optimize their code or protect it.
        var settings = KvorumProcess.ShortLived.Select(variable => $"--from-literal {variable.Key}={variable.Value}");
        await site.RunAsync($"kubectl create configmap runtime {string.Join(' ', settings)}");
        await StartAsync(site, "orders", GuidePage.Lines(Page, "The address", "yaml"));
        await StartAsync(site, "shop", []);
        var orders = await FindAddressAsync(site, "orders");
        var shop = await FindAddressAsync(site, "shop");
        await site.UntilAsync($"curl -fsS --max-time 60 {shop}:8080 | grep 'no orders'");
        Assert.Contains(
            $"{orders}:8080",
            await site.RunAsync("kubectl exec kvorum-0 -- kvorum get --prefix services/ --timeout 2m"),
            StringComparison.Ordinal);
        await site.RunAsync("kubectl delete pods orders shop");
        site.Report("the caller has found the service");
    }

    private static async Task BuildAsync(Site site, string name, IEnumerable<string> program)
    {
        using var project = new TemporaryDirectory();
        await File.WriteAllLinesAsync(project.At("Program.cs"), program);
        await File.WriteAllTextAsync(project.At($"{name}.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net11.0</TargetFramework>
                <ImplicitUsings>enable</ImplicitUsings>
                <InvariantGlobalization>true</InvariantGlobalization>
                <UseAppHost>false</UseAppHost>
              </PropertyGroup>
              <ItemGroup>
                <Reference Include="{Libraries}/*.*.dll" />
              </ItemGroup>
            </Project>
            """);
        await Tool.DotnetAsync(project.Path, "build", Tool.CompilerServer, "--output", Path.Combine(site.Files, name));
    }

    private static Task<string> StartAsync(Site site, string name, string[] containerLines) => site.RunAsync($$"""
        kubectl create --filename - << 'END'
        apiVersion: v1
        kind: Pod
        metadata: { name: {{name}} }
        spec:
          volumes: [{ name: programs, hostPath: { path: /mnt } }]
          containers:
            - name: {{name}}
              image: registry.example/kvorum:my-tag
              command: [/mnt/dotnet/dotnet, {{name}}.dll, "--Kvorum={{ConnectionString}}"]
              resources: { requests: { cpu: 500m } } # Without a request, the busy members starve it.
              envFrom: [{ configMapRef: { name: runtime } }]
              workingDir: /mnt/{{name}}
              volumeMounts: [{ name: programs, mountPath: /mnt }]
              {{string.Join("\n      ", containerLines)}}
        END
        """);

    private static Task<string> FindAddressAsync(Site site, string pod) =>
        site.UntilAsync($"kubectl get pod {pod} --output jsonpath={{.status.podIP}} | grep .");
}
