using System.IO.Compression;

namespace Kvorum.Package.Tests;

[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class ReleasedProgramTests(PackageFeed feed)
{
    /// <summary>Both runs use this server, and the second opens the first one's embedded node.</summary>
    [Theory]
    [ClassData(typeof(LiveReleases))]
    public async Task A_program_compiled_against_the_release_runs_with_its_libraries_and_with_these_packages(
        string release)
    {
        var released = Path.GetDirectoryName(await ReleasedBuild.ProgramAsync(release));
        var folder = feed.NewFolder($"released-{release}");
        string[] included = [.. ReleasedBuild.All.TakeWhile(one => one != release), release];
        var symbols = string.Join(';', included.Select(one => $"SINCE_{one.Replace('.', '_')}"));
        await File.WriteAllTextAsync(Path.Combine(folder, "shop.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net10.0</TargetFramework>
                <RollForward>Major</RollForward>
                <ImplicitUsings>enable</ImplicitUsings>
                <InvariantGlobalization>true</InvariantGlobalization>
                <GenerateDependencyFile>false</GenerateDependencyFile>
                <DefineConstants>{symbols}</DefineConstants>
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
            Assert.Equal(Expected(included, run: 1), await Tool.DotnetAsync(folder, "out/shop.dll", url));
            ReplaceLibraries(Path.Combine(folder, "out"));
            Assert.Equal(Expected(included, run: 2), await Tool.DotnetAsync(folder, "out/shop.dll", url));
        });
    }

    private static string Expected(string[] releases, int run) => $"""
        txn True coffee
        watch 2
        lease True
        lock held
        collections 3 {run}
        hosting coffee cached
        embedded {new string('x', run)}
        testing 2

        """ + (releases.Contains("0.3") ? $"quota True 1\nalarms 0\nin-process {run}\n" : "")
        + (releases.Contains("0.4") ? $"attempt 1 of 1\nletter order True order\ntokens again {run} False\n" : "")
        + (releases.Contains("0.4") ? $"set {run == 1} 1\n" : "")
        + (releases.Contains("0.5") ? $"disposal True 1\noffers {run}\n" : "")
        + (releases.Contains("0.6") ? "worker sweep 1\nleft protected\n" : "")
        + (releases.Contains("0.7") ? "options dust 1\nhistory again\nfor test 3 False\n" : "")
        + (releases.Contains("0.8") ? "document tea\ndiscovery 1\n" : "");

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
