using Kvorum.Client;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class QuotaCommandTests(CommandFixture kvorum)
{
    private static readonly ReadOptions Brief = new() { Timeout = TimeSpan.FromSeconds(2) };

    [Fact]
    public async Task Set_keeps_the_limits_that_it_does_not_name()
    {
        const string Prefix = "team\e[31m/";
        const string Shown = @"team\u001b[31m/";
        await kvorum.RunAsync(["put", Prefix + "a", "1"]);
        await kvorum.RunAsync(["quota", "set", "prefix", Prefix, "--bytes", "1.5KiB"]);
        var lowered = await kvorum.TryAsync(["quota", "set", "prefix", Prefix, "--keys", "0"]);
        Assert.Contains("Warning: The limit of 0 keys is below the use of 1.", lowered.Errors);
        Assert.Equal($"prefix, {Shown}, bytes, 12, 1536\nprefix, {Shown}, keys, 1, 0", await ListAsync());

        foreach (var write in (string[])["put", "append"])
        {
            var (code, _, errors) = await kvorum.TryAsync([write, Prefix + "b", "1"]);
            Assert.True(code == 1 && errors.Contains("1 of 0 keys") && errors.Contains("kvorum quota list"), errors);
        }

        var tables = await kvorum.RunAsync(["usage", Prefix]) + await kvorum.RunAsync(["quota", "list"]);
        Assert.Matches(@"\(total\) +12 B of 1\.5 KiB +1 of 0 +100%", tables);
        Assert.DoesNotContain('\e', tables);

        await kvorum.RunAsync(["quota", "set", "prefix", Prefix, "--keys", "None"]);
        Assert.Equal($"prefix, {Shown}, bytes, 12, 1536", await ListAsync());
        await kvorum.RunAsync(["quota", "remove", "prefix", Prefix]);
        Assert.Equal(3, (await kvorum.TryAsync(["quota", "remove", "prefix", Prefix])).Code);

        Task<string> ListAsync() => kvorum.RunAsync(["quota", "list", "--output=simple"]);
    }

    [Fact]
    public async Task A_star_draws_a_warning_unless_a_key_has_it()
    {
        string[] set = ["quota", "set", "prefix", "starred/*", "--keys=9"];
        Assert.Contains("'*' is not a wildcard", (await kvorum.TryAsync(set)).Errors);
        await kvorum.RunAsync(["put", "starred/*.example", "1"]);
        Assert.Empty((await kvorum.TryAsync(set)).Errors);
        await kvorum.RunAsync(["quota", "remove", "prefix", "starred/*"]);
    }

    [Theory]
    [InlineData("prefix a --bytes=-1", "a size of 0 or more")]
    [InlineData("prefix a --bytes=1GB", "1GiB (powers of 1024)")]
    [InlineData("prefix a --keys=1e19", "a whole number of 0 or more")]
    [InlineData("prefix a --leases=1", "--bytes, --keys for 'quota set prefix', found --leases")]
    [InlineData("user a", "at least one of --leases")]
    [InlineData("prefix --keys=1", "NAME: expected the prefix")]
    [InlineData("default a --work=1", "NAME: expected none")]
    public async Task A_bad_limit_is_a_usage_error(string arguments, string message)
    {
        var (code, _, errors) = await kvorum.TryAsync(["quota", "set", .. arguments.Split(' ')]);
        Assert.True(code == 2 && errors.Contains(message), errors);
    }

    [Fact]
    public Task A_deleted_users_load_and_leases_are_found_on_every_node_and_revoked() => Cluster.RunAsync(
        3,
        async cluster =>
        {
            var url = (await cluster.LeaderAsync()).ClientUrl;
            using var root = new KvorumClient($"Endpoints={url};User=root;Password=pw");
            using var alice = new KvorumClient(
                $"Endpoints={(await cluster.FollowerAsync()).ClientUrl};User=alice;Password=pw");
            await root.Auth.AddUserAsync("root", "pw");
            await root.Auth.AddUserAsync("alice", "pw");
            await root.Auth.EnableAsync();
            await Wait.UntilAsync("cluster version 6", Wait.Usual, async () =>
                (await RunAsync("quota set default --leases 25")).ExitCode == 0);
            var kept = await root.GrantFixedLeaseAsync(TimeSpan.FromHours(1));
            await Task.WhenAll(Enumerable.Range(0, 25).Select(_ => alice.GrantFixedLeaseAsync(TimeSpan.FromHours(1))));
            var refusal = await Assert.ThrowsAsync<KvorumRefusedException>(
                () => alice.GrantFixedLeaseAsync(TimeSpan.FromHours(1)));
            Assert.True(refusal.IsQuotaExceeded, refusal.Message);

            var usage = CommandFixture.Parse((await RunAsync("usage --by user --output json")).Output);
            var row = usage.GetProperty("users").EnumerateArray()
                .Single(one => $"{one.GetProperty("user")}" == "alice");
            Assert.Equal((3, 25), (usage.GetProperty("nodes").GetArrayLength(), row.GetProperty("leases").GetInt32()));
            Assert.InRange(row.GetProperty("requests").GetInt32(), 26, int.MaxValue);

            await root.Quotas.SetUserAsync("alice", new() { Watchers = 0 });
            await root.Auth.AddRoleAsync("reader");
            await root.Auth.GrantPermissionAsync("reader", PermissionType.Read, KeyRange.Prefix("w"));
            await root.Auth.GrantRoleAsync("alice", "reader");
            await alice.GetAsync("w"); // Her node has applied all that.
            var cancelled = await Assert.ThrowsAsync<KvorumRefusedException>(
                async () => await alice.Watch(KeyRange.Prefix("w")).FirstAsync());
            await root.Quotas.SetUserAsync("alice", new() { RequestsPerSecond = 0 });
            await Record.ExceptionAsync(() => alice.GetAsync("w", Brief));
            var delayed = await Assert.ThrowsAsync<KvorumUnavailableException>(() => alice.GetAsync("w", Brief));
            Assert.True(cancelled.IsQuotaExceeded && delayed.IsQuotaExceeded, $"{cancelled}\n{delayed}");

            var deleted = await RunAsync("user delete alice");
            Assert.Matches("holds 25 leases: ([0-9a-f]+,? ){20}and 5 more", deleted.Errors);
            Assert.Equal("OK, revoked 25 leases", (await RunAsync("user delete alice --revoke-leases")).Output);
            Assert.Equal([kept], await root.ListLeasesAsync());
            Assert.Contains("user name not found", (await RunAsync("user delete alice --revoke-leases")).Errors);

            Task<Result> RunAsync(string line) => QuotaCommandTests.RunAsync($"{line} --user root:pw", url);
        },
        "--bcrypt-cost=4");

    [Fact]
    public async Task On_etcd_a_user_is_deleted_as_before_and_quotas_are_explained()
    {
        using var etcd = await EtcdProcess.StartAsync();
        await RunAsync("user add alice --no-password", etcd.ClientUrl);

        foreach (var line in (string[])["user delete alice --revoke-leases", "quota list", "usage"])
        {
            var refused = await RunAsync(line, etcd.ClientUrl);
            Assert.True(refused.ExitCode == 1 && refused.Errors.Contains("has no quotas"), refused.Errors);
        }

        var deleted = await RunAsync("user delete alice", etcd.ClientUrl);
        Assert.Equal((0, "OK", ""), (deleted.ExitCode, deleted.Output, deleted.Errors));
    }

    private static async Task<Result> RunAsync(string line, string url)
    {
        using var process = await KvorumProcess.RunAsync([.. line.Split(' '), "--endpoints", url], []);
        return new(process.ExitCode, process.Output, process.Errors);
    }

    private sealed record Result(int ExitCode, string Output, string Errors);
}
