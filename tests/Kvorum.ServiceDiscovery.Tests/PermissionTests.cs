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

    [Fact]
    public Task An_instance_whose_watch_a_quota_refuses_stays_listed_and_logs_that_once() =>
        Cluster.RunAsync(1, async cluster =>
        {
            var url = (await cluster.LeaderAsync()).ClientUrl;
            using var root = new KvorumClient(As("root", url));
            await AddUsersAsync(root, "root", "orders");
            await root.Auth.GrantPermissionAsync("orders", PermissionType.ReadWrite, KeyRange.Prefix("services/"));
            await root.Quotas.SetUserAsync("orders", new UserLimits { Watchers = 0 });
            await root.Auth.EnableAsync();

            await using var service = await App.ServiceAsync(As("orders", url), "orders");
            await service.LogsAsync("quota exceeded", times: 3);

            Assert.Single(await root.EntriesAsync("orders"));
            Assert.Single(service.Logged("Registered"));
            Assert.Single(service.Logged("Error: "));
        });

    private static string As(string user, string url) =>
        $"{SharedNode.EndpointsOf(url)};User={user};Password=password-of-{user}";

    private static async Task AddUsersAsync(KvorumClient root, params string[] users)
    {
        foreach (var user in users)
        {
            await root.Auth.AddUserAsync(user, $"password-of-{user}");
            await root.Auth.AddRoleAsync(user);
            await root.Auth.GrantRoleAsync(user, user);
        }
    }

    private static async Task CheckAsync(string url)
    {
        using var root = new KvorumClient(As("root", url));
        await AddUsersAsync(root, "root", "orders", "caller");
        var own = KeyRange.Prefix("services/orders/");
        await root.Auth.GrantPermissionAsync("orders", PermissionType.Write, own);
        await root.Auth.GrantPermissionAsync("caller", PermissionType.Read, own);
        await root.Auth.EnableAsync();
        await using var service = await App.ServiceAsync(As("orders", url), "orders");
        await using var caller = await App.CallerAsync(As("caller", url), ["orders"]);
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
