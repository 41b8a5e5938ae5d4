using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>The guides' commands as written, from a fresh clone, for a user with an empty home directory.</summary>
[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class GuideTests(PackageFeed feed) : IDisposable
{
    private readonly NewUser _user = new();

    [Fact]
    public async Task The_tool_is_installed_and_runs_a_cluster()
    {
        await _user.RunAsync(feed.Clone, UserPages.Commands("docs/guide/install.md", "dotnet pack src"));
        var port = FreePorts.Block(30);

        using var up = _user.Start(_user.Home.Path, $"exec kvorum up --port {port}");
        await Wait.UntilAsync("the table", 2 * Wait.Usual, () => up.HasExited || up.Output.Contains("Ctrl-C stops"));

        Assert.Contains("kvorum put greeting hello", up.Output + up.Errors);
        Assert.Equal(
            "OK\nhello", await _user.RunAsync(_user.Home.Path, "kvorum put greeting hello; kvorum get greeting"));
        Assert.Equal(feed.Version, await _user.RunAsync("/", "kvorum version"));
        Assert.Equal("", await _user.RunAsync(feed.Clone, "git ls-files --others --exclude-standard"));
        up.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
        await ProgramTests.WorksAsync(_user.Home.At(".dotnet/tools/kvorum"), _user.Home.Path);
    }

    [Fact]
    public async Task Three_copies_of_a_new_project_share_a_dictionary_and_a_lock_and_need_nothing_outside_it()
    {
        var port = FreePorts.Block(24);
        var shop = await BuildShopAsync(port);
        using var first = _user.Start(shop, "exec out/shop --environment Development --copy 1");
        using var second = _user.Start(shop, "exec out/shop --environment Development --copy 2");
        using var third = _user.Start(shop, "exec out/shop --environment Development --copy 3");
        await Wait.UntilAsync("the start", 2 * Wait.Usual, () => new[] { first, second, third }
            .All(copy => copy.HasExited || copy.Output.Contains("Now listening")));
        Assert.All([first, second, third], copy => Assert.False(copy.HasExited, $"{copy.Output}\n{copy.Errors}"));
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

    public void Dispose() => _user.Dispose();

    /// <summary>The guide's program, with its three groups of ports moved to a free block.</summary>
    private async Task<string> BuildShopAsync(int port)
    {
        await _user.RunAsync(feed.Clone, UserPages.Commands("docs/guide/embedding.md", "dotnet new web"));
        var shop = _user.Home.At("moved");
        Directory.Move(_user.Home.At("shop"), shop);
        var program = UserPages.EmbeddedProgram;
        await File.WriteAllTextAsync(
            Path.Combine(shop, "Program.cs"), Regex.Replace(program, @"\{(50[789]0) \+", $"{{{port} - 5070 + $1 +"));
        Assert.Equal(2, Directory.GetFiles(Path.Combine(shop, "kvorum-packages")).Length);

        // With an empty cache, only a source inside the project can supply the package.
        Directory.Delete(_user.Home.At(".nuget/packages/kvorum"), recursive: true);
        Assert.DoesNotContain(feed.Clone, await _user.RunAsync(shop, "dotnet nuget list source"));
        Assert.DoesNotContain("kvorum-packages", await _user.RunAsync(_user.Home.Path, "dotnet nuget list source"));
        await _user.RunAsync(shop, $"dotnet build -o out {Tool.CompilerServer}");
        Assert.Empty(Directory.GetFiles(Path.Combine(shop, "out"), "*rocksdb*", SearchOption.AllDirectories));
        return shop;
    }
}
