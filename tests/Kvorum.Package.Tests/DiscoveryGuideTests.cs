namespace Kvorum.Package.Tests;

/// <summary>The first section of docs/guide/discovery.md as written, for a user with an empty home directory.</summary>
[Collection(PackageCollection.Name)]
[Trait("Campaign", "long")]
public sealed class DiscoveryGuideTests(PackageFeed feed) : IDisposable
{
    private readonly NewUser _user = new();

    [Fact]
    public Task A_new_service_and_a_new_caller_find_each_other() => Cluster.RunAsync(1, async cluster =>
    {
        const string Page = "docs/guide/discovery.md";
        await _user.RunAsync(feed.Clone, UserPages.Commands(Page, "dotnet new web"));
        var folder = _user.Home.At("services");
        foreach (var (app, program) in ((string[])["orders", "shop"]).Zip(UserPages.Examples(Page)))
        {
            await File.WriteAllTextAsync($"{folder}/{app}/Program.cs", program);
            await _user.RunAsync(folder, $"dotnet build {app} -o out/{app} {Tool.CompilerServer}");
        }

        var port = FreePorts.Block(2);
        var settings = $"--Kvorum {(await cluster.LeaderAsync()).ClientUrl} --urls http://127.0.0.1";
        using var orders = _user.Start(folder, $"exec out/orders/orders {settings}:{port}");
        await orders.WritesAsync("Registered services/orders/");
        using var shop = _user.Start(folder, $"no_proxy=127.0.0.1 exec out/shop/shop {settings}:{port + 1}");
        await shop.WritesAsync("Now listening");
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });

        Assert.Equal(
            $"no orders at http://127.0.0.1:{port}\n", await http.GetStringAsync($"http://127.0.0.1:{port + 1}"));
    });

    public void Dispose() => _user.Dispose();
}
