using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Text;

namespace Kvorum.Package.Tests;

/// <summary>The release steps of CONTRIBUTING.md, on one branch of a temporary clone. Nothing is published.</summary>
[Trait("Campaign", "long")]
public sealed class RehearsalTests : IDisposable
{
    private const string Address = "https://git.example/owner/kvorum";
    private const string FinishChangelog = "sed -i '0,/^## /{/^## /s/-dev$//}' CHANGELOG.md";

    private static readonly TimeSpan StepLimit = TimeSpan.FromMinutes(40);

    private readonly TemporaryDirectory _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task A_candidate_its_release_and_a_patch_are_built_recorded_and_installed()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Only root may build the image.");
        Tool.Require("podman", "Debian package podman");
        Tool.Require("brotli", "Debian package brotli");
        var release = Version.Parse(Repository.DevelopmentVersion.Split('-')[0]);
        var patch = new Version(release.Major, release.Minor, release.Build + 1);
        var next = new Version(release.Major, release.Minor + 1, 0);
        await CloneAsync();

        foreach (var wrong in new[] { $"{patch}", release.ToString(2) })
        {
            await RunAsync($"git tag v{wrong}");
            await RefusesAsync("eng/release.sh", $"expected the tag v{release} or");
            await RunAsync($"git tag --delete v{wrong}");
        }

        await RunAsync($"git tag v{release}\n{FinishChangelog}\necho >> deploy/debian/control");
        await RefusesAsync("eng/release.sh", "deploy/debian/control. Undo the changes");
        Assert.Empty(await RunAsync("tests/Kvorum.Package.Tests/clone.sh ../changed\ngit -C ../changed tag"));
        await RunAsync($"git tag --delete v{release}\ngit checkout .");

        // The guide tells users to edit this file, which no release contains.
        await RunAsync("echo >> deploy/kubernetes/kustomization.yaml");
        await ReleaseAsync($"{release}-rc.1");
        await RunAsync("git checkout .");
        await RefusesAsync($"eng/record.sh {next}", "A candidate is not recorded");

        await RunAsync($"{FinishChangelog}\ngit commit --all --allow-empty --message release");
        await ReleaseAsync($"{release}");
        await RefusesAsync($"eng/set-version.sh {patch}", "start at the commit that recorded");
        await RecordAsync(next);

        await RefusesAsync($"eng/set-version.sh {release}", "expected a version above release");
        await RunAsync($"eng/set-version.sh {patch}\n{FinishChangelog}\ngit commit --all --message patch");
        await ReleaseAsync($"{patch}");
        Assert.Equal($"{patch}", await BuildImageAsync());
        await RecordAsync(next);

        Assert.StartsWith($"{next}-dev.", await RunAsync("eng/version.sh"));
        Assert.Equal($"## {next}-dev\n## {patch}", await RunAsync("grep -m 2 '^## ' CHANGELOG.md"));
        await RunAsync("""
            dotnet test --project tests/Kvorum.Client.Tests --filter-class '*.ReleasedValueTests'
            dotnet test --project tests/Kvorum.Server.Tests --filter-method '*.The_rollback_target_*'
            """);
        await AssertOrderAsync($"{release}-rc.1", $"{release}", $"{patch}");
    }

    private static string ReadSourceLink(string assembly)
    {
        var kind = new Guid("CC110556-A091-4D38-9FEC-25AB9A351A6A"); // From the specification of portable PDBs.
        using var image = new PEReader(File.OpenRead(assembly));
        using var symbols = image.ReadEmbeddedPortablePdbDebugDirectoryData(
            image.ReadDebugDirectory().Single(part => part.Type == DebugDirectoryEntryType.EmbeddedPortablePdb));
        var reader = symbols.GetMetadataReader();
        var link = reader.GetCustomDebugInformation(EntityHandle.ModuleDefinition)
            .Select(reader.GetCustomDebugInformation).Single(one => reader.GetGuid(one.Kind) == kind);
        return Encoding.UTF8.GetString(reader.GetBlobBytes(link.Value));
    }

    /// <summary>SourceLink knows only the large public hosts, so the clone names its host.</summary>
    private async Task CloneAsync()
    {
        await Tool.RunAsync(Repository.At("tests/Kvorum.Package.Tests/clone.sh"), Repository.Root, _folder.At("clone"));
        await RunAsync($"""
            git config user.name test
            git config user.email test@git.example
            git tag | xargs -r git tag --delete
            sed -i 's,<RepositoryUrl>.*<,<RepositoryUrl>{Address}<,
              s,^</Project>,<ItemGroup><SourceLinkGitHubHost Include="git.example" /></ItemGroup>&,' \
              Directory.Build.props
            git commit --all --message address
            """);
    }

    private async Task ReleaseAsync(string version)
    {
        await RunAsync($"git tag v{version}\nKVORUM_UNPUBLISHED=1 eng/release.sh ../{version} win-x64");
        using var files = new ReleaseFiles(_folder.At(version));
        Assert.Equal(version, await files.ReadVersionAsync());
        Assert.DoesNotContain("-dev", await files.RunAsync("find unpacked -name '*.deps.json' -exec cat {} +"));
        await files.InstallAndTourAsync(ReleaseFiles.ToolProgram);

        var commit = await RunAsync("git rev-parse HEAD");
        var package = await files.RunAsync($"realpath unpacked/Kvorum.{version}.nupkg");
        var manifest = await File.ReadAllTextAsync($"{package}/Kvorum.nuspec");
        Assert.Contains($"<projectUrl>{Address}</projectUrl>", manifest);
        Assert.Matches($"<repository type=\"git\" url=\"{Address}\" .*commit=\"{commit}\"", manifest);
        Assert.Contains($"/owner/kvorum/{commit}/*", ReadSourceLink($"{package}/lib/net11.0/Kvorum.Raft.dll"));
    }

    private Task<string> RecordAsync(Version next) =>
        RunAsync($"eng/record.sh {next}\ngit add --all\ngit commit --message record");

    /// <summary>The version of the program that the Dockerfile compiles.</summary>
    private async Task<string> BuildImageAsync()
    {
        await RunAsync("mkdir ../image\ntests/Kvorum.Deploy.Tests/image.sh ../image");
        return await RunAsync("../image/kvorum version");
    }

    /// <summary>Each version in turn joins a repository of each package manager, which must then prefer it.</summary>
    private async Task AssertOrderAsync(params string[] versions)
    {
        using var user = new NewUser();
        await user.RunAsync(_folder.Path, "mkdir all");
        foreach (var version in versions)
        {
            var newest = await user.RunAsync(_folder.Path, $"""
                for older in $(find all -name '*.deb'); do
                  dpkg --compare-versions $(dpkg-deb -f $older Version) lt $(dpkg-deb -f {version}/*.deb Version)
                done
                cp {version}/*.deb {version}/*.tgz {version}/Kvorum.Tool.*.nupkg all
                helm repo index all
                sed -n 's/^    version: //p' all/index.yaml | head -n 1
                dotnet tool install --tool-path tool-{version} Kvorum.Tool --prerelease --source all > /dev/null
                tool-{version}/kvorum version
                """);
            Assert.Equal([version, version], newest.Split('\n'));
        }
    }

    private async Task RefusesAsync(string command, string reason)
    {
        var (code, output) = await TryRunAsync(command);
        Assert.Contains(reason, output);
        Assert.Equal(1, code);
    }

    private async Task<string> RunAsync(string lines)
    {
        var (code, output) = await TryRunAsync(lines);
        Assert.True(code == 0, $"{lines}\n{output}");
        return output;
    }

    /// <summary>The variables of this run name its own program and releases, which the clone must not use.</summary>
    private Task<(int Code, string Output)> TryRunAsync(string lines) => Tool.TryRunAsync(
        StepLimit,
        "bash",
        ["-ec", $"unset ${{!KVORUM_@}}; export GIT_CONFIG_GLOBAL=/dev/null; cd \"$0\"\n{lines}", _folder.At("clone")]);
}
