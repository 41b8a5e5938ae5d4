using System.Diagnostics;
using System.Net;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>samples/ShopJobs, published from the packages and run as docs/guide/embedding.md says.</summary>
[Collection(PackageCollection.Name)]
public sealed class DeploymentTests(PackageFeed feed) : IDisposable
{
    private static readonly string Settings = GuideBlock("json");
    private static readonly string[] Existing = ["--Kvorum:IsExistingCluster", "true"];

    private readonly List<Delivery> _sent = [];
    private ShopMachine[] _shops = [];

    [Fact]
    [Trait("Campaign", "sample")]
    public Task Every_job_ends_once_through_a_killed_leader_and_a_lost_quorum() => SurviveFailuresAsync();

    [Fact]
    [Trait("Campaign", "long")]
    public async Task The_copies_are_then_deployed_again_and_restored_after_losing_every_disk()
    {
        var (root, receipts) = await SurviveFailuresAsync();
        var backup = await RollAsync($"{root}/backups");
        Assert.Equal(receipts, await SettleAsync());
        await ReplaceAllDisksAsync();
        await WipeAllAsync();
        await Task.WhenAll(_shops.Select(shop => Tool.RunAsync(
            "bash", root, "-ec", $"kvorum() {{ \"$0\" \"$@\"; }}; backup=$1\n{shop.Localize(GuideBlock("sh"))}",
            KvorumProcess.Binary, backup)));
        await DeployAllAsync(Existing);
        Assert.Equal(receipts, await SettleAsync());
    }

    public void Dispose() => Array.ForEach(_shops, shop => shop.Dispose());

    private static string GuideBlock(string language) => Assert.Single(Regex.Matches(
        Repository.Read("docs/guide/embedding.md").Split("\n## Three machines\n")[1],
        $"(?ms)^```{language}\n(.*?)^```")).Groups[1].Value;

    private static async Task<T> ReadAsync<T>(ShopMachine shop, string path) =>
        JsonSerializer.Deserialize<T>(await shop.GetAsync(path), JsonSerializerOptions.Web)
        ?? throw new JsonException();

    private async Task<(string Root, Delivery[] Receipts)> SurviveFailuresAsync()
    {
        var root = await PublishAsync();
        var port = FreePorts.Block(9);
        _shops = [.. Enumerable.Range(1, 3).Select(number => new ShopMachine(root, number, port))];
        await DeployAllAsync();

        await KillTheLeaderAsync();
        await LoseTheQuorumAsync();
        var receipts = await SettleAsync();
        foreach (var shop in _shops)
        {
            Assert.False(shop.Process.HasExited, shop.Log);
            var warnings = Regex.Count(shop.Log, "(?m)^(warn|fail|crit):");
            TestContext.Current.TestOutputHelper?.WriteLine($"{warnings} warnings");
            Assert.True(warnings < 50, shop.Log);
        }

        return (root, receipts);
    }

    private async Task<string> PublishAsync()
    {
        var root = feed.NewFolder($"deployed-{Guid.NewGuid():N}"); // The machines keep their data there.
        await File.WriteAllTextAsync($"{root}/shop.csproj", $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net11.0</TargetFramework>
                <ImplicitUsings>enable</ImplicitUsings>
                <InvariantGlobalization>true</InvariantGlobalization>
              </PropertyGroup>
              <ItemGroup>
                <Compile Include="{Repository.Root}/samples/ShopJobs/*.cs" />
                <PackageReference Include="Kvorum" Version="{feed.Version}" />
                <PackageReference Include="Kvorum.Client.AspNetCore" Version="{feed.Version}" />
              </ItemGroup>
            </Project>
            """);
        await Tool.DotnetAsync(root, "publish", "-o", "site", "-p:RunAnalyzers=false", Tool.CompilerServer);
        return root;
    }

    private async Task DeployAllAsync(params string[] arguments)
    {
        Array.ForEach(_shops, shop => shop.Deploy(Settings, arguments));
        await Task.WhenAll(_shops.Select(shop => shop.GetAsync("/ready")));
    }

    /// <summary>The first and the last of them fail at every attempt.</summary>
    private async Task SendJobsAsync(ShopMachine shop)
    {
        Delivery[] jobs = [.. Enumerable.Range(0, 20).Select(i => new Delivery($"item{_sent.Count + i}", i % 19))];
        _sent.AddRange(jobs);
        await Settled.WaitAsync(_shops.Select(one => one.ClientUrl));
        await shop.PostAsync("/deliveries", jobs);
    }

    private async Task KillTheLeaderAsync()
    {
        var leader = await Wait.ForAsync("a leader", Wait.Usual, async () =>
            await _shops.ToAsyncEnumerable().FirstOrDefaultAsync(async (shop, _) => await shop.IsLeaderAsync()));
        await SendJobsAsync(leader);
        await Wait.UntilAsync("work", Wait.Usual, async () => await leader.GetAsync("/receipts") != "{}");
        leader.Process.Kill();
        await SettleAsync(_shops.First(shop => shop != leader));
        leader.Deploy(Settings, Existing);
        await leader.GetAsync("/ready");
    }

    /// <summary>Two copies are frozen in the middle of their work, while the third gets requests.</summary>
    private async Task LoseTheQuorumAsync()
    {
        await SendJobsAsync(_shops[0]);
        Array.ForEach(_shops[1..], shop => shop.Process.Signal(KvorumProcess.SigStop));
        var outage = Stopwatch.StartNew();
        using var requests = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (outage.Elapsed.TotalSeconds < Campaign.Size(sample: 20, full: 60))
        {
            await requests.WaitForNextTickAsync();
            await _shops[0].GetAsync("/report", HttpStatusCode.ServiceUnavailable);
            Assert.Equal("Degraded", await _shops[0].GetAsync("/health"));
        }

        Array.ForEach(_shops[1..], shop => shop.Process.Signal(KvorumProcess.SigCont));
        Assert.EndsWith("pieces received", await _shops[0].GetAsync("/report"), StringComparison.Ordinal);
    }

    /// <summary>Waits until each job has one receipt or is one dead letter.</summary>
    /// <returns>The jobs that have a receipt.</returns>
    private async Task<Delivery[]> SettleAsync(ShopMachine? shop = null)
    {
        (Delivery[] done, Delivery[] dead) = ([], []);
        await Wait.UntilAsync("the end of all jobs", 4 * Wait.Usual, async () =>
        {
            done = [.. (await ReadAsync<Dictionary<int, Delivery>>(shop ?? _shops[0], "/receipts")).Values];
            dead = await ReadAsync<Delivery[]>(shop ?? _shops[0], "/deliveries/dead");
            return !_sent.Except([.. done, .. dead]).Any();
        }, TimeSpan.FromMilliseconds(250));

        Assert.Equal(_sent.Count, done.Length + dead.Length);
        Assert.DoesNotContain(done, job => job.Count == 0);
        Assert.NotEmpty(done);
        return [.. done.OrderBy(job => job.Item, StringComparer.Ordinal)];
    }

    /// <summary>A rolling deployment, in which the first copy also loses its disk.</summary>
    /// <returns>A backup that was taken afterwards.</returns>
    private async Task<string> RollAsync(string backups)
    {
        var older = Directory.GetFiles(backups, "*.db");
        foreach (var shop in _shops)
        {
            await shop.StopAsync();
            if (shop == _shops[0])
            {
                Directory.Delete(shop.DataPath, recursive: true);
            }

            shop.Deploy(Settings, [.. Existing, "--Kvorum:BackupInterval", "00:00:05", "--Kvorum:BackupsKept", "999"]);
            await shop.GetAsync("/ready");
        }

        return await Wait.ForAsync("a backup", 2 * Wait.Usual, () =>
            Task.FromResult(Directory.GetFiles(backups, "*.db").Except(older).FirstOrDefault()));
    }

    private async Task ReplaceAllDisksAsync()
    {
        await WipeAllAsync();
        Array.ForEach(_shops, shop => shop.Deploy(Settings, Existing));
        foreach (var shop in _shops)
        {
            Assert.NotEqual(0, await shop.Process.WaitForExitAsync(4 * Wait.Usual));
            Assert.Contains("IsExistingCluster: no member responded", shop.Log, StringComparison.Ordinal);
        }

        Array.ForEach(_shops, shop => shop.Deploy(Settings));
        foreach (var shop in _shops)
        {
            await Wait.UntilAsync("the error", Wait.Usual, () => shop.Log.Contains("started without data that its"));
            await shop.GetAsync("/deliveries/dead", HttpStatusCode.ServiceUnavailable);
            Assert.Equal("Degraded", await shop.GetAsync("/health"));
            Assert.Equal(2, Regex.Count(shop.Log, "has no data in"));
        }
    }

    private async Task WipeAllAsync()
    {
        foreach (var shop in _shops)
        {
            shop.Process.Kill();
        }

        await Task.WhenAll(_shops.Select(shop => shop.Process.WaitForExitAsync(Wait.Usual)));
        Array.ForEach(_shops, shop => Directory.Delete(shop.DataPath, recursive: true));
    }

    private sealed record Delivery(string Item, int Count);
}
