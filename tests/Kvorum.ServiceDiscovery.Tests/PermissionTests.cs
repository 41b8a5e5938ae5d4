namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>The permissions that the guide names suffice, on Kvorum and on etcd.</summary>
[Trait("Campaign", "sample")]
public sealed class PermissionTests
{
    [Fact]
    public Task Discovery_works_on_Kvorum_with_the_least_permissions() =>
        Cluster.RunAsync(1, async cluster => await CheckAsync((await cluster.LeaderAsync()).ClientUrl));

    [Theory]
    [InlineData("3.4")]
    [InlineData("3.5")]
    public async Task Discovery_works_on_etcd_with_the_least_permissions(string version)
    {
        using var etcd = await EtcdProcess.StartVersionAsync(version, "--bcrypt-cost=4");
        await CheckAsync(etcd.ClientUrl);
    }

    private static async Task CheckAsync(string url)
    {
        string As(string user) => $"{SharedNode.EndpointsOf(url)};User={user};Password=password-of-{user}";
        using var root = new KvorumClient(As("root"));
        foreach (var user in (string[])["root", "orders", "caller"])
        {
            await root.Auth.AddUserAsync(user, $"password-of-{user}");
            await root.Auth.AddRoleAsync(user);
            await root.Auth.GrantRoleAsync(user, user);
        }

        var own = KeyRange.Prefix("services/orders/");
        await root.Auth.GrantPermissionAsync("orders", PermissionType.Write, own);
        await root.Auth.GrantPermissionAsync("caller", PermissionType.Read, own);
        await root.Auth.EnableAsync();
        await using var service = await App.ServiceAsync(As("orders"), "orders");
        await using var caller = await App.CallerAsync(As("caller"), ["orders"]);
        await service.LogsAsync("needs to read and write the prefix services/orders/", times: 2);
        await caller.LogsAsync("needs to read the whole prefix", times: 2);
        Assert.Single(service.Logged("Error: "));
        Assert.Single(caller.Logged("Error: "));
        Assert.Empty(await root.EntriesAsync("orders"));

        await root.Auth.GrantPermissionAsync("orders", PermissionType.ReadWrite, own);
        await root.Auth.GrantPermissionAsync("caller", PermissionType.Read, KeyRange.Prefix("services/"));
        await caller.ResolvesAsync("http://orders", service.Url);
        Assert.Equal(service.Url, await caller.Http.GetStringAsync("http://orders/who"));

        var first = await root.ListedAsync("orders");
        await root.DeleteAsync(first.Key);
        var second = await root.ListedAsync("orders", after: first);
        await root.RevokeLeaseAsync(second.LeaseId);
        await root.ListedAsync("orders", after: second);
        await root.AddAsync("orders", 1);
        await service.Web.StopAsync();
        await caller.ResolvesAsync("http://orders", Entries.Url(1));
        Assert.Single(service.Logged("Withdrew"));
    }
}
