using System.IO.Compression;
using System.Runtime.InteropServices;

namespace Kvorum.Package.Tests;

[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class LaterRuntimeTests(PackageFeed feed)
{
    private const string Version = "11.0.0";

    /// <summary>Lays out an installation from the runtime packs, with this machine's 'dotnet' as launcher.</summary>
    private const string Install = """
        for name in Microsoft.NETCore.App Microsoft.AspNetCore.App; do
          pack=${name,,}.runtime.$1/$0/runtimes/$1
          if [[ -d $2/$pack ]]; then pack=$2/$pack; else pack=../installed/$pack; fi
          mkdir -p root/shared/$name/$0
          find "$pack" -type f -exec cp -t root/shared/$name/$0 {} +
        done
        mkdir -p root/host/fxr/$0
        mv root/shared/Microsoft.NETCore.App/$0/libhostfxr.so root/host/fxr/$0
        cp "$(readlink -f "$(type -P dotnet)")" root/dotnet
        """;

    [Fact]
    public async Task The_tool_and_Aspires_server_run_where_only_dotnet_11_is_installed()
    {
        var (folder, platform) = (feed.NewFolder("later"), RuntimeInformation.RuntimeIdentifier);
        await File.WriteAllTextAsync($"{folder}/packs.csproj", $"""
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup><TargetFramework>net10.0</TargetFramework></PropertyGroup>
              <ItemGroup>
                <PackageDownload Include="Microsoft.NETCore.App.Runtime.{platform}" Version="[{Version}]" />
                <PackageDownload Include="Microsoft.AspNetCore.App.Runtime.{platform}" Version="[{Version}]" />
              </ItemGroup>
            </Project>
            """);
        await Tool.DotnetAsync(folder, "restore");
        await Tool.RunAsync("bash", folder, "-ec", Install, Version, platform, PackageFeed.UsersCache);
        var dotnet = $"{folder}/root/dotnet";
        Assert.DoesNotContain(" 10.", await Tool.RunAsync(dotnet, folder, "--list-runtimes"));
        var (tool, server) = (Unpack("Kvorum.Tool"), Unpack("Kvorum.Aspire.Hosting"));

        var port = FreePorts.Block(2);
        string[] serve =
        [
            server, "serve", "--data-dir", $"{folder}/data", "--wal-segment-bytes", "4MiB",
            "--listen-client-urls", $"http://127.0.0.1:{port}", "--listen-peer-urls", $"http://127.0.0.1:{port + 1}",
        ];
        using var node = KvorumProcess.Start(dotnet, serve, new Dictionary<string, string>());
        string[] flags = ["--endpoints", $"127.0.0.1:{port}", "--timeout", "60s"];
        await Tool.RunAsync(dotnet, folder, [tool, "put", "greeting", "hello", .. flags]);

        Assert.Equal("hello", (await Tool.RunAsync(dotnet, folder, [tool, "get", "greeting", .. flags])).Trim());
        Assert.Contains($"{Version}/libcoreclr.so", await File.ReadAllTextAsync($"/proc/{node.Pid}/maps"));

        string Unpack(string id)
        {
            ZipFile.ExtractToDirectory(feed.FileOf(id), $"{folder}/{id}");
            return Directory.GetFiles($"{folder}/{id}", "kvorum.dll", SearchOption.AllDirectories).Single();
        }
    }
}
