using System.Text.RegularExpressions;
using Kvorum.SystemTests.Running;

namespace Kvorum.Package.Tests;

/// <summary>The README's commands as written, from a fresh clone, for a user with an empty home directory.</summary>
[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class ReadmeTests(PackageFeed feed) : IDisposable
{
    private readonly TemporaryDirectory _home = new();

    [Fact]
    public async Task The_tool_is_installed_and_runs_a_cluster()
    {
        await RunAsync(feed.Clone, Commands("dotnet tool install"));
        var port = FreePorts.Block(30);

        using var up = Start(_home.Path, $"exec kvorum up --port {port}");
        await Wait.UntilAsync("the table", 2 * Wait.Usual, () => up.HasExited || up.Output.Contains("Ctrl-C stops"));

        Assert.Contains("kvorum put greeting hello", up.Output + up.Errors);
        Assert.Equal("OK\nhello", await RunAsync(_home.Path, "kvorum put greeting hello; kvorum get greeting"));
        Assert.Equal(feed.Version, await RunAsync("/", "kvorum version"));
        Assert.Equal("", await RunAsync(feed.Clone, "git ls-files --others --exclude-standard"));
        up.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
    }

    [Fact]
    public async Task A_new_project_embeds_a_node_and_needs_nothing_outside_itself()
    {
        await RunAsync(feed.Clone, Commands("dotnet new web"));
        var shop = _home.At("moved");
        Directory.Move(_home.At("shop"), shop);
        var program = Repository.Examples("README.md").Single(example => example.Contains("AddKvorum"));
        await File.WriteAllTextAsync(Path.Combine(shop, "Program.cs"), program);

        // With an empty cache, only a source inside the project can supply the package.
        Directory.Delete(_home.At(".nuget/packages/kvorum"), recursive: true);
        Assert.DoesNotContain(feed.Clone, await RunAsync(shop, "dotnet nuget list source"));
        Assert.DoesNotContain("kvorum-packages", await RunAsync(_home.Path, "dotnet nuget list source"));
        await RunAsync(shop, "dotnet build -o out -p:UseSharedCompilation=false");

        var url = $"http://127.0.0.1:{FreePorts.Block(1)}";
        using var app = Start(shop, $"exec out/shop --urls {url}");
        await Wait.UntilAsync("the start", Wait.Usual, () => app.HasExited || app.Output.Contains("Now listening"));
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var value = new StringContent("7");
        using var put = await http.PutAsync($"{url}/kvorum/v1/kv/stock/tea", value);
        Assert.Equal("7", await http.GetStringAsync($"{url}/stock/tea"));
    }

    public void Dispose() => _home.Dispose();

    /// <summary>The block with this command, without what the fixture has run and what runs until Ctrl-C.</summary>
    private static string Commands(string command)
    {
        var readme = File.ReadAllText(Path.Combine(Repository.Root, "README.md"));
        var block = Regex.Matches(readme, "(?ms)^```sh\n(.*?)^```").Select(match => match.Groups[1].Value)
            .Single(lines => lines.Contains(command));
        return Regex.Replace(block, "(?m)^(dotnet pack && |kvorum up.*)", "");
    }

    private KvorumProcess Start(string folder, string script)
    {
        // The user's package sources stay, because a machine may have no others.
        var sources = Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget/NuGet");
        var prelude = $"mkdir -p ~/.nuget; [ -d ~/.nuget/NuGet ] || cp -r '{sources}' ~/.nuget; cd '{folder}'";
        return KvorumProcess.Start("bash", ["-ec", $"{prelude}\n{script}"], new Dictionary<string, string>
        {
            ["HOME"] = _home.Path,
            ["DOTNET_CLI_HOME"] = _home.Path,
            ["PATH"] = $"{_home.At(".dotnet/tools")}:{Environment.GetEnvironmentVariable("PATH")}",
            ["NUGET_PACKAGES"] = _home.At(".nuget/packages"),
            ["NUGET_FALLBACK_PACKAGES"] = PackageFeed.UsersCache,
            ["DOTNET_TC_CallCounting"] = "1",
            ["DOTNET_NOLOGO"] = "1",
            ["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1",
            ["DOTNET_GENERATE_ASPNET_CERTIFICATE"] = "false",
            ["MSBUILDDISABLENODEREUSE"] = "1",
            ["KVORUM_WAL_SEGMENT_BYTES"] = "4MiB",
        });
    }

    private async Task<string> RunAsync(string folder, string script)
    {
        using var shell = Start(folder, script);
        Assert.True(await shell.WaitForExitAsync(Tool.Limit) == 0, $"{script}\n{shell.Output}\n{shell.Errors}");
        return shell.Output;
    }
}
