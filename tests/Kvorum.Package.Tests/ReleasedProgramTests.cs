using System.IO.Compression;

namespace Kvorum.Package.Tests;

[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class ReleasedProgramTests(PackageFeed feed)
{
    /// <summary>Both runs use this server, and the second opens the first one's embedded node.</summary>
    [Fact]
    public async Task A_program_compiled_against_the_release_runs_with_its_libraries_and_with_these_packages()
    {
        var released = Path.GetDirectoryName(await ReleasedBuild.ProgramAsync());
        var folder = feed.NewFolder("released");
        await File.WriteAllTextAsync(Path.Combine(folder, "shop.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net10.0</TargetFramework>
                <RollForward>Major</RollForward>
                <ImplicitUsings>enable</ImplicitUsings>
                <InvariantGlobalization>true</InvariantGlobalization>
                <GenerateDependencyFile>false</GenerateDependencyFile>
              </PropertyGroup>
              <ItemGroup>
                <Compile Include="{Repository.Root}/tests/Kvorum.Package.Tests/ReleasedProgram.txt" />
                <Reference Include="{released}/Kvorum.*.dll;{released}/Google.Protobuf.dll" />
                <PackageReference Include="Microsoft.Extensions.ServiceDiscovery" Version="10.10.0" />
              </ItemGroup>
            </Project>
            """);
        await Tool.DotnetAsync(folder, "build", "-o", "out", "-p:RunAnalyzers=false", Tool.CompilerServer);

        await Cluster.RunAsync(1, async cluster =>
        {
            var url = (await cluster.LeaderAsync()).ClientUrl;
            Assert.Equal(Expected(run: 1), await Tool.DotnetAsync(folder, "out/shop.dll", url));
            ReplaceLibraries(Path.Combine(folder, "out"));
            Assert.Equal(Expected(run: 2), await Tool.DotnetAsync(folder, "out/shop.dll", url));
        });
    }

    private static string Expected(int run) => $"""
        txn True coffee
        watch 2
        lease True
        lock held
        collections 3 {run}
        hosting coffee cached
        embedded {new string('x', run)}
        testing 2
        quota True 1
        alarms 0
        in-process {run}
        attempt 1 of 1
        letter order True order
        tokens again {run} False
        set {run == 1} 1
        disposal True 1
        offers {run}
        worker sweep 1
        left protected
        options dust 1
        history again
        for test 3 False
        document tea
        discovery 1

        """;

    private void ReplaceLibraries(string output)
    {
        Array.ForEach(Directory.GetFiles(output, "Kvorum.*"), File.Delete);
        foreach (var dependency in new DirectoryInfo(AppContext.BaseDirectory).GetFiles("*.dll")
            .Where(file => file.Name.Split('.')
                is ["Microsoft", "IdentityModel", ..] or not ["Kvorum" or "kvorum" or "Microsoft" or "xunit", ..]))
        {
            dependency.CopyTo(Path.Combine(output, dependency.Name), overwrite: true);
        }

        foreach (var id in PackageFeed.Ids)
        {
            using var package = ZipFile.OpenRead(feed.FileOf(id));
            foreach (var entry in package.Entries.Where(entry => Path.GetExtension(entry.Name) == ".dll"))
            {
                entry.ExtractToFile(Path.Combine(output, entry.Name), overwrite: true);
            }
        }
    }
}
