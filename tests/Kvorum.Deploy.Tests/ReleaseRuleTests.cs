using System.Text.Json.Nodes;

namespace Kvorum.Deploy.Tests;

/// <summary>What a release needs of the SDK and of the runtime, without making one.</summary>
public sealed class ReleaseRuleTests : IDisposable
{
    private readonly TemporaryDirectory _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("1.2.0", "11.0.9", "", true)]
    [InlineData("1.2.0-rc.1", "11.0.9", "", true)]
    [InlineData("1.2.0", "11.0.10", "", false)]
    [InlineData("1.2.0", "11.0.11", "", false)]
    [InlineData("1.2.0", "11.0.9", "1", false)]
    [InlineData("1.2.0-dev.1.gabc", "11.0.9", "", false)]
    [Trait("Campaign", "sample")]
    public async Task A_release_to_publish_needs_the_runtime_of_its_packages(
        string version, string runtime, string unpublished, bool isRefused)
    {
        Tool.Require("dpkg", "Debian package dpkg"); // The script runs only there.
        var output = await Tool.RunAsync("bash", _folder.Path, "-ec", $$"""
            targets=src/Kvorum.Cli/Properties/Native.targets
            mkdir -p ${targets%/*}
            sed -E 's/(<RuntimePatch>)[^<]+/\1{{runtime}}/' "$0/$targets" > $targets
            sed -E 's/Version="11[^"]+/Version="11.0.10/' "$0/Directory.Packages.props" > Directory.Packages.props
            fail() { echo "$*"; }
            eval "$(sed -n '/^check_runtime()/,/^}/p' "$0/eng/release.sh")"
            version={{version}} KVORUM_UNPUBLISHED={{unpublished}} check_runtime
            """, Repository.Root);

        Assert.Equal(isRefused, output.Contains("expected RuntimePatch 11.0.10 or later", StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Another_patch_of_the_SDK_asks_for_the_locked_version_of_its_analyzers()
    {
        const string Project = "src/Kvorum.Raft";
        var laterSdk = _folder.At("sdk.targets");
        await File.WriteAllTextAsync(laterSdk, """
            <Project><ItemGroup>
              <KnownILLinkPack Update="Microsoft.NET.ILLink.Tasks" ILLinkPackVersion="99.0.0" />
            </ItemGroup></Project>
            """);

        var packs = await Tool.RunAsync(
            "dotnet", Repository.Root, "msbuild", Project, $"-p:CustomBeforeDirectoryBuildTargets={laterSdk}",
            "-getItem:KnownILLinkPack");

        var locked = Directory.GetDirectories(Repository.At("src"))
            .Select(project => Path.Combine(project, "packages.lock.json")).Where(File.Exists)
            .SelectMany(file => JsonNode.Parse(File.ReadAllText(file))?["dependencies"]?.AsObject() ?? [])
            .Select(target => target.Value?["Microsoft.NET.ILLink.Tasks"]?["resolved"]).OfType<JsonNode>().ToList();
        Assert.NotEmpty(locked);
        Assert.Contains("99.0.0", packs, StringComparison.Ordinal); // Of a framework that no project targets.
        Assert.All(locked, version => Assert.Contains($"\"ILLinkPackVersion\": \"{version}\"", packs));
    }
}
