using System.Diagnostics;

namespace Kvorum.Package.Tests;

/// <summary>The output of eng/release.sh, in the hands of a user who has nothing else.</summary>
internal sealed class ReleaseFiles(string folder) : IDisposable
{
    public const string ToolProgram = ".dotnet/tools/kvorum";

    /// <summary>The Debian package is unpacked here. Kvorum.Deploy.Tests installs it under systemd.</summary>
    public const string DebianProgram = "deb/usr/bin/kvorum";

    private readonly NewUser _user = new();
    private readonly int _port = FreePorts.Block(30);

    public void Dispose() => _user.Dispose();

    /// <summary>Runs lines in the user's home, where the files are in the folder 'release'.</summary>
    public Task<string> RunAsync(string lines) =>
        _user.RunAsync(_user.Home.Path, $"ln -sfn '{folder}' release\n{lines}");

    /// <summary>Follows the installation guide, and starts the README's tour with this program's nodes.</summary>
    public async Task InstallAndTourAsync(string program)
    {
        await RunAsync($"dpkg-deb -x release/*.deb deb\n{UserPages.Commands("docs/guide/install.md", "sha256sum")}");
        Assert.Equal(await RunAsync($"{DebianProgram} version"), await RunAsync($"{ToolProgram} version"));

        using var up = _user.Start(_user.Home.Path, $"exec {program} up --lab --port {_port}");
        try
        {
            await ReadmeTests.PrintsAsync(up, "Ctrl-C stops");
            Assert.Equal("OK", await KvorumAsync("put colour red"));
            Assert.Equal("red", await RunAsync($"curl -s --retry 5 localhost:{_port + 10}/v1/kv/colour"));
            await KvorumAsync("append cart tea");
            await KvorumAsync("append cart milk");
            Assert.Equal("""["tea","milk"]""", await KvorumAsync("get cart"));
            await OrderTeaAsync();

            await KvorumAsync("leader move n3");
            await KvorumAsync("lab kill n3");
            Assert.Equal("1", await KvorumAsync("get orders/tea"));
        }
        finally
        {
            up.Signal(KvorumProcess.SigTerm);
            await up.WaitForExitAsync(Wait.Usual);
        }
    }

    /// <summary>The version that every file must report, in its name and in its contents.</summary>
    public async Task<string> ReadVersionAsync()
    {
        var version = await RunAsync("sed -n '1s/^# Kvorum //p' release/RELEASE-NOTES.md");
        var debianVersion = version.Replace('-', '~');
        Assert.Equal(debianVersion, await RunAsync("dpkg-deb --field release/*.deb Version"));
        Assert.All(Directory.GetFiles(folder, "?vorum*"), file => Assert.Contains(version, file));

        var reported = await RunAsync($"""
            dpkg-deb -x release/*.deb deb
            {DebianProgram} version
            helm show chart release/*.tgz | sed -nE 's/^(version|appVersion): //p'
            jq -r .metadata.component.version release/*.cdx.json | uniq
            """);
        Assert.Equal(Enumerable.Repeat(version, 4), reported.Split('\n'));
        Assert.Equal(
            version.Contains("-dev") ? "latest" : version,
            await RunAsync("""
                helm template release/*.tgz --set auth.open=true,tls.peer.open=true,settings.engine=rocksdb |
                  sed -nE 's/^ +image: ".*:(.*)"/\1/p' | uniq
                """));

        await RunAsync("""
            mkdir unpacked
            for file in release/*.nupkg; do unzip -q "$file" -d "unpacked/${file##*/}"; done
            find release/ -name '*.zip' -exec unzip -q {} -d unpacked ';'
            """);
        var assemblies = Directory.GetFiles(_user.Home.At("unpacked"), "?vorum*.dll", SearchOption.AllDirectories);
        Assert.Contains("Kvorum.Raft.dll", assemblies.Select(Path.GetFileName));
        Assert.All(assemblies, file => Assert.Equal(version, FileVersionInfo.GetVersionInfo(file).ProductVersion));
        return version;
    }

    private async Task OrderTeaAsync()
    {
        var source = UserPages.Examples("README.md").Single(example => example.Contains("DistributedDictionary"))
            .Replace(":2379,", $":{_port},").Replace(":2389,", $":{_port + 10},")
            .Replace(":2399\"", $":{_port + 20};Timeout=60s\"");
        await File.WriteAllTextAsync(_user.Home.At("orders/Program.cs"), source);
        await RunAsync($"dotnet build orders --no-restore -o program {Tool.CompilerServer}");

        using var program = _user.Start(_user.Home.Path, "exec dotnet program/orders.dll tea");
        await ReadmeTests.PrintsAsync(program, "tea: 1");
    }

    private Task<string> KvorumAsync(string command) => RunAsync($"{ToolProgram} {command} --timeout 30s");
}
