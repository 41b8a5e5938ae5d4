using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>The program in each form that users get.</summary>
[Collection(PackageCollection.Name)]
public sealed class ProgramTests(PackageFeed feed)
{
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_release_has_checksums_all_packages_and_the_same_native_program_in_archive_and_deb()
    {
        var release = Environment.GetEnvironmentVariable("KVORUM_TEST_RELEASE");
        Assert.SkipWhen(release is null, "KVORUM_TEST_RELEASE does not name the output of eng/release.sh.");
        var folder = feed.NewFolder("release");

        var verified = await Tool.RunAsync("sha256sum", release, "--check", "SHA256SUMS");
        await Tool.RunAsync("bash", folder, "-ec", """
            mkdir archive && tar -xzf "$0"/*-linux-"$(dpkg --print-architecture)".tar.gz --strip-components 1 -C archive
            dpkg-deb -x "$0"/*.deb deb
            cmp archive/kvorum deb/usr/bin/kvorum
            cmp archive/THIRD-PARTY-NOTICES.txt deb/usr/share/doc/kvorum/THIRD-PARTY-NOTICES.txt
            for part in RocksDB AWSSDK.S3 Microsoft.NETCore.App.Runtime Microsoft.AspNetCore.App.Runtime preact; do
              grep -q "^$part" archive/THIRD-PARTY-NOTICES.txt
              for zip in "$0"/*.zip; do (($(unzip -p "$zip" '*/THIRD-PARTY-NOTICES.txt' | grep -c "^$part") > 0)); done
            done
            [[ $(stat -c %a deb/etc/kvorum/kvorum.json) == 640 ]]
            grep -q '^ExecStart=/usr/bin/kvorum ' deb/lib/systemd/system/kvorum.service
            """, release);

        Assert.All(
            PackageFeed.Ids.Append("Kvorum.Tool"), id => Assert.Contains($"{id}.{feed.Version}.nupkg", verified));
        Assert.InRange(new FileInfo($"{folder}/archive/kvorum").Length, 10_000_000, 46_000_000);
        Assert.Equal(feed.Version, (await Tool.RunAsync($"{folder}/archive/kvorum", folder, "version")).Trim());
        await WorksAsync(
            $"{folder}/deb/usr/bin/kvorum", folder, "--config-file", $"{folder}/deb/etc/kvorum/kvorum.json");
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task Without_a_C_toolchain_publish_says_so_and_makes_the_ordinary_build()
    {
        var folder = feed.NewFolder("ordinary");
        var output = await Tool.RunAsync("bash", feed.Clone, "-ec", """
            mkdir "$0"/path && ln -s /usr/bin/* "$0"/path && rm -f "$0"/path/{gcc,clang} && dotnet=$(type -P dotnet)
            PATH="$0"/path "$dotnet" publish src/Kvorum.Cli -c Release -o "$0"/out
            """, folder);

        Assert.Contains("No C toolchain was found", output);
        Assert.True(File.Exists($"{folder}/out/kvorum.dll"));
        await WorksAsync($"{folder}/out/kvorum", folder);
    }

    /// <summary>Trimming takes away what nobody seems to use; here is whether somebody did.</summary>
    [Fact]
    [Trait("Campaign", "long")]
    public async Task The_single_file_works_although_it_is_trimmed()
    {
        var folder = feed.NewFolder("single");
        var output = Path.Combine(folder, "out");
        await Tool.DotnetAsync(
            feed.Clone, "publish", "src/Kvorum.Cli", "-p:PublishProfile=SingleFile", "-o", output, "-v", "quiet");

        Assert.Equal(
            ["kvorum", "librocksdb.so", "THIRD-PARTY-NOTICES.txt"],
            Directory.GetFiles(output).Select(Path.GetFileName).Order(StringComparer.OrdinalIgnoreCase));
        await WorksAsync(Path.Combine(output, "kvorum"), folder);
    }

    /// <summary>A bit of everything: a node, the client, JSON, tables, a snapshot, the simulator.</summary>
    internal static async Task WorksAsync(string program, string folder, params string[] flags)
    {
        var port = FreePorts.Block(2);
        var (client, peer) = ($"http://127.0.0.1:{port}", $"http://127.0.0.1:{port + 1}");
        string[] serve =
        [
            "serve", "--exit-when-stdin-closes", "--data-dir", Path.Combine(folder, "data"),
            "--listen-client-urls", client, "--listen-peer-urls", peer, "--wal-segment-bytes", "4MiB",
            "--engine", "rocksdb", .. flags,
        ];
        using var node = KvorumProcess.Start(program, serve, new Dictionary<string, string>());

        await RunAsync("put", "greeting", "hello", "--timeout", "60s");
        Assert.Matches( // The library that comes with the program, not the system's.
            $"{Regex.Escape(folder)}/.*librocksdb",
            File.ReadAllText($"/proc/{node.Pid}/maps"));
        Assert.Equal("hello", await RunAsync("get", "greeting"));
        Assert.Contains("\"role\": \"leader\"", await RunAsync("status", "--output", "json"), StringComparison.Ordinal);
        Assert.Contains("greeting", await RunAsync("get", "", "--prefix"), StringComparison.Ordinal);
        await RunAsync("snapshot", "save", Path.Combine(folder, "backup.db"));
        var inspected = await Tool.RunAsync(program, folder, "snapshot", "inspect", "backup.db");
        Assert.Contains("SHA-256", inspected, StringComparison.Ordinal);
        var simulated = await Tool.RunAsync(program, folder, "sim", "--seed", "7");
        Assert.Contains("0 violations", simulated, StringComparison.Ordinal);

        Task<string> RunAsync(params string[] arguments) =>
            Tool.RunAsync(program, folder, [.. arguments, "--endpoints", client]);
    }
}
