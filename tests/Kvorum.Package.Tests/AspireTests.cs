using System.Diagnostics;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>AppHosts under Aspire's own orchestrator.</summary>
[Collection(PackageCollection.Name)]
public sealed class AspireTests(PackageFeed feed) : IDisposable
{
    private const string Sample = "samples/AspireShop";

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Wait.Usual };
    private readonly int _port = FreePorts.Block(1);

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_sample_runs_from_the_packages_and_survives_a_killed_leader()
    {
        var folder = CopyOfSample("aspire");
        using var host = await StartShopAsync(folder);
        await PutAsync("/carts/ada/tea");
        await PutAsync("/offer/scones");

        var leader = await Wait.ForAsync("a leader", Wait.Usual, () => FindLeaderAsync(folder));
        var keys = await SendAsync(HttpMethod.Get, $"{leader.Url}/v1/kv?prefix=orleans/");
        Assert.All(
            ["/state/", "/reminders/", "/members/"],
            kind => Assert.Contains(kind, keys, StringComparison.Ordinal));
        if (OperatingSystem.IsLinux())
        {
            var variables = await File.ReadAllTextAsync($"/proc/{leader.Pid}/environ");
            Assert.Contains("KVORUM_LOCAL_NODES=3", variables.Split('\0'));
        }

        using (var process = Process.GetProcessById(leader.Pid))
        {
            process.Kill();
        }

        await host.UntilAsync("another leader", async () => await FindLeaderAsync(folder) is { } now && now != leader);
        await PutAsync("/carts/ada/milk");
        await PutAsync("/carts/grace/coffee");
        Assert.Equal("""["milk","tea"]""", await GetAsync("/carts/ada"));
        Assert.Equal("Today's offer: scones", await GetAsync("/"));
        Assert.Equal("Healthy", await GetAsync("/health"));

        await host.StopAsync();
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task The_sample_runs_in_a_clone_and_keeps_its_data_between_runs()
    {
        var folder = $"{feed.Clone}/{Sample}";
        using (var first = await StartShopAsync(folder))
        {
            await PutAsync("/carts/ada/tea");
            await first.StopAsync();
        }

        using var second = await StartShopAsync(folder);
        Assert.Equal("""["tea"]""", await GetAsync("/carts/ada"));
        await second.StopAsync();
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task A_cluster_shows_the_state_of_its_nodes_and_is_published_as_a_parameter()
    {
        var project = $"{CopyOfSample("aspire-states")}/AppHost";
        var manifest = $"{project}/manifest.json";
        File.Copy($"{Repository.Root}/tests/Kvorum.Package.Tests/AppHostProgram.txt", $"{project}/AppHost.cs", true);

        using var run = new AppHostProcess(project, "--port", $"{_port}");
        await run.EndsAsync();
        using var publish = new AppHostProcess(project, "--publisher", "manifest", "--output-path", manifest);
        await publish.EndsAsync();

        var url = $"http://127.0.0.1:{_port}";
        var healthy = $"Running Healthy Dashboard={url}";
        Assert.Equal(
            [healthy, $"connection {url}", "lab OK", "Exited", healthy],
            Regex.Matches(run.Output, "(?m)^> (.*?) *$").Select(match => match.Groups[1].Value));
        Assert.True(Directory.Exists($"{project}/my data/n1"));
        var resources = JsonNode.Parse(await File.ReadAllTextAsync(manifest))?["resources"]?.AsObject();
        Assert.Equal(["kv-connection-string", "kv"], resources?.Select(resource => resource.Key));
        Assert.Equal("{kv-connection-string.value}", (string?)resources?["kv"]?["connectionString"]);
    }

    public void Dispose() => _http.Dispose();

    /// <summary>Outside the checkout, with packages in place of the references into src/.</summary>
    private string CopyOfSample(string name)
    {
        var (source, target) = ($"{feed.Clone}/{Sample}", feed.NewFolder(name));
        foreach (var file in Directory.EnumerateFiles(source, "*", SearchOption.AllDirectories)
            .Select(file => Path.GetRelativePath(source, file))
            .Where(file => !file.Split('/').Any(part => part is "bin" or "obj" or ".kvorum")))
        {
            Directory.CreateDirectory(Path.GetFullPath($"{target}/{file}/.."));
            File.WriteAllText($"{target}/{file}", Regex.Replace(
                File.ReadAllText($"{source}/{file}"), """<ProjectReference Include="[./]*src/([\w.]+)/.*""",
                $"""<PackageReference Include="$1" Version="{feed.Version}" />"""));
        }

        return target;
    }

    private async Task<AppHostProcess> StartShopAsync(string folder)
    {
        var host = new AppHostProcess($"{folder}/AppHost", "--port", $"{_port}");
        try
        {
            await host.UntilAsync(
                "a healthy shop", async () => await TrySendAsync(HttpMethod.Get, ShopUrl("/health")) is "Healthy");
            return host;
        }
        catch
        {
            host.Dispose();
            throw;
        }
    }

    private async Task<Leader?> FindLeaderAsync(string folder)
    {
        var layout = await Tool.RunAsync("cat", folder, "AppHost/.kvorum/kv/aspire.json"); // Ignores the file's lock.
        foreach (var ports in JsonNode.Parse(layout)?["ports"]?.AsArray() ?? [])
        {
            var url = $"http://127.0.0.1:{ports?["client"]}";
            if (await TrySendAsync(HttpMethod.Get, url) is { } status
                && NodeState.Parse(status) is { IsLeader: true } node)
            {
                return new Leader(url, node.Pid);
            }
        }

        return null;
    }

    private string ShopUrl(string path) => $"http://127.0.0.1:{_port}{path}";

    private Task<string> GetAsync(string path) => SendAsync(HttpMethod.Get, ShopUrl(path));

    private Task<string> PutAsync(string path) => SendAsync(HttpMethod.Put, ShopUrl(path));

    /// <summary>Every request is idempotent, and is repeated if it times out on a busy machine.</summary>
    private Task<string> SendAsync(HttpMethod method, string url) =>
        Wait.ForAsync($"{method} {url}", 2 * Wait.Usual, () => TrySendAsync(method, url));

    private async Task<string?> TrySendAsync(HttpMethod method, string url)
    {
        try
        {
            using var request = new HttpRequestMessage(method, url);
            using var response = await _http.SendAsync(request);
            return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync() : null;
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or OperationCanceledException)
        {
            return null;
        }
    }

    private sealed record Leader(string Url, int Pid);
}
