namespace Kvorum.Package.Tests;

/// <summary>A user who has only the files of a release installs them and starts the README's tour.</summary>
[Trait("Campaign", "sample")]
public sealed class InstallationTests : IDisposable
{
    private readonly NewUser _user = new();
    private readonly int _port = FreePorts.Block(30);

    private static string Release
    {
        get
        {
            var release = Environment.GetEnvironmentVariable("KVORUM_TEST_RELEASE");
            Assert.SkipWhen(release is null, "KVORUM_TEST_RELEASE does not name the output of eng/release.sh.");
            return release;
        }
    }

    /// <summary>The Debian package is unpacked here. Kvorum.Deploy.Tests installs it under systemd.</summary>
    [Fact]
    public async Task The_tool_and_the_client_use_a_cluster_from_the_Debian_package()
    {
        await RunAsync($"""
            ln -s '{Release}' release
            dpkg-deb -x release/*.deb deb
            {UserPages.Commands("docs/guide/install.md", "sha256sum")}
            """);
        Assert.Equal(await RunAsync("deb/usr/bin/kvorum version"), await RunAsync(".dotnet/tools/kvorum version"));

        using var up = _user.Start(_user.Home.Path, $"exec deb/usr/bin/kvorum up --lab --port {_port}");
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

    /// <summary>The notices are an independent list: MSBuild writes them from the files that it publishes.</summary>
    [Fact]
    public async Task The_bill_of_materials_lists_the_packages_of_the_notices_with_their_versions()
    {
        var notices = await RunAsync($"""
            dpkg-deb -x '{Release}'/*.deb deb
            grep -xE '[A-Za-z0-9.-]+ [0-9]+\.[0-9]+\.[0-9.]+' deb/usr/share/doc/kvorum/THIRD-PARTY-NOTICES.txt
            """);
        var bill = await RunAsync($"""
            jq -r '.components[] | .name + " " + .version' '{Release}'/*-linux-$(dpkg --print-architecture).cdx.json
            """);

        Assert.Contains("Microsoft.NETCore.App.Runtime", notices);
        Assert.Contains("RocksDB", notices);
        Assert.Empty(notices.Split('\n').Except(bill.Split('\n')));
    }

    [Fact]
    public async Task The_chart_has_the_version_of_the_notes_which_report_on_advisories()
    {
        var notes = await File.ReadAllTextAsync($"{Release}/RELEASE-NOTES.md");
        var version = await RunAsync($"helm show chart '{Release}'/*.tgz | sed -n 's/^version: //p'");

        Assert.StartsWith($"# Kvorum {version}\n", notes);
        Assert.Matches("\n(No advisory applied|Advisories apply|Advisories were NOT CHECKED)", notes);
    }

    public void Dispose() => _user.Dispose();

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

    private Task<string> KvorumAsync(string command) => RunAsync($".dotnet/tools/kvorum {command} --timeout 30s");

    private Task<string> RunAsync(string script) => _user.RunAsync(_user.Home.Path, script);
}
