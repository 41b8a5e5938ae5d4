using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>The README's commands as written, from a fresh clone, for a user with an empty home directory.</summary>
[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class ReadmeTests(PackageFeed feed) : IDisposable
{
    /// <summary>With the package cache and version that the clone was packed with, nothing compiles again.</summary>
    private static readonly string AsBuilt = Campaign.IsLong
        ? "env"
        : $"env -u NUGET_FALLBACK_PACKAGES NUGET_PACKAGES='{PackageFeed.UsersCache}' IsShipping=true";

    private readonly TemporaryDirectory _home = new();

    [Fact]
    public async Task The_first_command_runs_three_nodes_that_keep_a_write_through_a_leader_kill()
    {
        var command = Commands("dotnet run -c").Split('#')[0];
        var port = FreePorts.Block(30);

        using var up = Start(feed.Clone, $"exec {AsBuilt} {command} --port {port} --data-dir ~/kvorum-data");
        try
        {
            await Wait.UntilAsync("the table", Tool.Limit, () => up.HasExited || up.Output.Contains("Ctrl-C stops"));
            Assert.Matches("n[123] +[0-9]+ +leader", up.Output + up.Errors);
            Assert.Equal("OK", await KvorumAsync("put", "greeting", "hello"));
            await RunAsync("/", Assert.Single(Regex.Matches(up.Output, "kill -9 [0-9]+")).Value);
            Assert.Equal("hello", await KvorumAsync("get", "greeting"));
        }
        finally
        {
            up.Signal(KvorumProcess.SigTerm); // Killing 'dotnet run' would leave the cluster running.
            await up.WaitForExitAsync(Wait.Usual);
        }

        async Task<string> KvorumAsync(params string[] arguments)
        {
            var nodes = $"127.0.0.1:{port},127.0.0.1:{port + 10},127.0.0.1:{port + 20}";
            using var run = await KvorumProcess.RunAsync([.. arguments, "--endpoints", nodes, "--timeout", "25s"]);
            return run.ExitCode == 0 ? run.Output : run.Errors;
        }
    }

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
        await ProgramTests.WorksAsync(_home.At(".dotnet/tools/kvorum"), _home.Path);
    }

    [Fact]
    public async Task Three_copies_of_a_new_project_share_a_dictionary_and_a_lock_and_need_nothing_outside_it()
    {
        var port = FreePorts.Block(24);
        var shop = await BuildShopAsync(port);
        using var first = Start(shop, "exec out/shop --copy 1");
        using var second = Start(shop, "exec out/shop --copy 2");
        using var third = Start(shop, "exec out/shop --copy 3");
        await Wait.UntilAsync("the start", 2 * Wait.Usual, () => new[] { first, second, third }
            .All(copy => copy.HasExited || copy.Output.Contains("Now listening")));
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });

        // Each request reads and then writes, so without the lock some of them would be lost.
        await Task.WhenAll(Enumerable.Range(0, 30).Select(i => DeliverAsync((i % 3) + 1)));
        await ShowsAsync(copy: 2, count: 30);
        first.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await first.WaitForExitAsync(Wait.Usual));
        await DeliverAsync(2);
        await ShowsAsync(copy: 3, count: 31);

        using var get = await KvorumProcess.RunAsync(["get", "stock/tea", "--endpoints", $"127.0.0.1:{port + 3}"]);
        Assert.Equal("31", get.Output.Trim());
        string[][] commands = [["get", "a"], ["status"], ["health"], ["doctor"], ["member", "list"]];
        foreach (var command in commands)
        {
            foreach (var url in (string[])[$"127.0.0.1:{port + 12}", $"http://127.0.0.1:{port + 12}/kvorum"])
            {
                using var lost = await KvorumProcess.RunAsync([.. command, "--endpoints", url, "--timeout", "2s"]);
                Assert.Contains("options.ClientUrls.Add(", lost.Output + lost.Errors);
            }
        }

        async Task DeliverAsync(int copy)
        {
            using var response = await http.PostAsync($"http://127.0.0.1:{port + 10 + copy}/stock/tea", null);
            response.EnsureSuccessStatusCode();
        }

        Task ShowsAsync(int copy, int count) => Wait.UntilAsync($"{count} on copy {copy}", Wait.Usual, async () =>
            await http.GetStringAsync($"http://127.0.0.1:{port + 10 + copy}/stock") == $$"""{"tea":{{count}}}""");
    }

    public void Dispose() => _home.Dispose();

    /// <summary>The block with this command.</summary>
    private static string Commands(string command)
    {
        var readme = File.ReadAllText(Repository.At("README.md"));
        return Regex.Matches(readme, "(?ms)^```sh\n(.*?)^```").Select(match => match.Groups[1].Value)
            .Single(lines => lines.Contains(command));
    }

    /// <summary>The README's program, with its three groups of ports moved to a free block.</summary>
    private async Task<string> BuildShopAsync(int port)
    {
        await RunAsync(feed.Clone, Commands("dotnet new web"));
        var shop = _home.At("moved");
        Directory.Move(_home.At("shop"), shop);
        var program = UserPages.Examples("README.md").Single(example => example.Contains("AddKvorum"));
        await File.WriteAllTextAsync(
            Path.Combine(shop, "Program.cs"), Regex.Replace(program, @"\{(50[789]0) \+", $"{{{port} - 5070 + $1 +"));
        Assert.Equal(2, Directory.GetFiles(Path.Combine(shop, "kvorum-packages")).Length);

        // With an empty cache, only a source inside the project can supply the package.
        Directory.Delete(_home.At(".nuget/packages/kvorum"), recursive: true);
        Assert.DoesNotContain(feed.Clone, await RunAsync(shop, "dotnet nuget list source"));
        Assert.DoesNotContain("kvorum-packages", await RunAsync(_home.Path, "dotnet nuget list source"));
        await RunAsync(shop, $"dotnet build -o out {Tool.CompilerServer}");
        Assert.Empty(Directory.GetFiles(Path.Combine(shop, "out"), "*rocksdb*", SearchOption.AllDirectories));
        return shop;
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
        using var shell = Start(folder, script.Replace("dotnet pack ", $"{AsBuilt} dotnet pack "));
        Assert.True(await shell.WaitForExitAsync(Tool.Limit) == 0, $"{script}\n{shell.Output}\n{shell.Errors}");
        return shell.Output;
    }
}
