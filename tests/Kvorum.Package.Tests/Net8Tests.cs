namespace Kvorum.Package.Tests;

[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class Net8Tests(PackageFeed feed)
{
    /// <summary>The program is self-contained, so the runtime comes as a package.</summary>
    [Fact]
    public async Task The_clients_packages_run_on_the_runtime_and_libraries_of_dotnet_8()
    {
        var folder = feed.NewFolder("net8");
        await File.WriteAllTextAsync(Path.Combine(folder, "shop.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net8.0</TargetFramework>
                <SelfContained>true</SelfContained>
                <ImplicitUsings>enable</ImplicitUsings>
                <InvariantGlobalization>true</InvariantGlobalization>
              </PropertyGroup>
              <ItemGroup>
                <Compile Include="{Repository.Root}/tests/Kvorum.Package.Tests/Net8Program.txt" />
                <PackageReference Include="Kvorum.Client.AspNetCore" Version="{feed.Version}" />
                <PackageReference Include="Kvorum.DistributedLock" Version="{feed.Version}" />
                <PackageReference Include="Kvorum.Orleans" Version="{feed.Version}" />
                <PackageReference Include="Kvorum.ServiceDiscovery" Version="{feed.Version}" />
              </ItemGroup>
            </Project>
            """);
        await Tool.DotnetAsync(folder, "build", "-o", "out", "-p:RunAnalyzers=false", Tool.CompilerServer);

        var restored = await File.ReadAllTextAsync(Path.Combine(folder, "obj/project.assets.json"));
        Assert.Matches(@"Microsoft\.Extensions\.Logging\.Abstractions/8\.", restored);

        // The versions of Microsoft's service discovery do not follow those of the runtime's libraries.
        Assert.DoesNotMatch(@"""Microsoft\.Extensions\.(?!ServiceDiscovery)[\w.]+/(9|1\d)\.", restored);
        await Cluster.RunAsync(1, async cluster => Assert.Equal(
            "runtime 8, metrics 1\nhosting tea cached safe\norleans 2\ndictionary 7\ndiscovery tea\nlock True\n",
            (await Tool.RunAsync(
                Path.Combine(folder, "out/shop"), folder, (await cluster.LeaderAsync()).ClientUrl,
                $"{FreePorts.Block(2)}")).ReplaceLineEndings("\n")));
    }
}
