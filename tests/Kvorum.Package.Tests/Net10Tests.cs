namespace Kvorum.Package.Tests;

[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class Net10Tests(PackageFeed feed)
{
    private const string Program = """
        using Kvorum.Client;
        using Kvorum.RocksDb;
        using Kvorum.Testing;

        await using var cluster = await KvorumTestCluster.StartAsync(nodes: 1, configure: node => node.UseRocksDb());
        using var client = new KvorumClient((await cluster.WaitForLeaderAsync()).ClientOptions);
        await client.PutAsync("greeting", "hello");
        Console.Write($"runtime {Environment.Version.Major}, {(await client.GetAsync("greeting")).Text}");
        """;

    /// <summary>The program is self-contained, so the runtime comes as a package.</summary>
    [Fact]
    public async Task Every_library_restores_and_a_node_runs_with_the_runtime_and_libraries_of_dotnet_10()
    {
        var folder = feed.NewFolder("net10");
        var packages = PackageFeed.Ids.Select(
            id => $"""<PackageReference Include="{id}" Version="{feed.Version}" />""");
        await File.WriteAllTextAsync(Path.Combine(folder, "Program.cs"), Program);
        await File.WriteAllTextAsync(Path.Combine(folder, "shop.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net10.0</TargetFramework>
                <SelfContained>true</SelfContained>
                <ImplicitUsings>enable</ImplicitUsings>
                <InvariantGlobalization>true</InvariantGlobalization>
              </PropertyGroup>
              <ItemGroup>{string.Concat(packages)}</ItemGroup>
            </Project>
            """);
        await Tool.DotnetAsync(folder, "build", "-o", "out", "-p:RunAnalyzers=false", Tool.CompilerServer);

        var restored = await File.ReadAllTextAsync(Path.Combine(folder, "obj/project.assets.json"));
        Assert.Matches(@"""Aspire\.Hosting/13\.", restored);
        Assert.DoesNotMatch(@"""Microsoft\.Extensions\.[\w.]+/1[1-9]\.", restored);
        Assert.Equal("runtime 10, hello", await Tool.RunAsync(Path.Combine(folder, "out/shop"), folder));
    }
}
