using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Auth;

/// <summary>A node that does not know the current rules serves no data.</summary>
public sealed class UnknownRulesTests
{
    private static readonly object LocalRange = new { key = Base64("secret"), serializable = true };

    private static readonly (string Line, object? Body)[] Reads =
    [
        ("GET /v1/kv/secret?consistency=local", null), ("GET /v1/kv?consistency=local", null),
        ("POST /v3/kv/range", LocalRange), ("POST /v3/maintenance/snapshot", new { }),
        ("POST /v3/kv/txn", new { success = new[] { new { request_range = LocalRange } } }),
        ("POST /v3/maintenance/hashkv", new { }), ("GET /dashboard/feed", null), ("GET /dashboard/recording", null),
        ("POST /v3/watch", new { create_request = new { key = Base64("secret"), start_revision = 1 } }),
    ];

    [Fact]
    public async Task A_node_that_has_joined_but_copied_nothing_serves_only_its_health_and_status()
    {
        await using var cluster = new SecuredCluster(new TestCluster(2), options => options);
        var options = cluster.Nodes.Options(2) with { RequestTimeout = TimeSpan.FromMilliseconds(200) };
        Directory.CreateDirectory(options.DataPath);
        (MemberNote.Initial(options, snapshot: null) with { Token = null }).Save(options.DataPath);
        await cluster.Nodes.StartAsync(options);

        var responses = await Task.WhenAll(Reads.Select(read => cluster.AskAsync(null, read.Line, read.Body, node: 2)));
        Assert.All(responses, response =>
            Assert.Matches("cannot check credentials|etcdserver: no leader", response.Text));
        Assert.Equal(200, await cluster.StatusAsync(null, "GET /livez", node: 2));
        Assert.Equal(200, await cluster.StatusAsync(null, "GET /", node: 2));
    }

    [Fact]
    public async Task A_node_that_requires_authentication_is_closed_until_its_owner_enables_it()
    {
        await using var cluster = new SecuredCluster(
            new TestCluster(1), options => options with { Auth = options.Auth with { IsRequired = true } });
        await cluster.StartAllAsync(1);
        await AssertClosedAsync();
        await cluster.Nodes.Servers[0].StopAsync();
        await cluster.StartAllAsync(1);
        await AssertClosedAsync();

        const string Owner = "recovery.a";
        var path = Path.Combine(cluster.Nodes.Options(1).DataPath, RecoveryToken.FileName);
        await File.WriteAllTextAsync(path, RecoveryToken.DigestOf(Owner), Cancel);
        await cluster.OkAsync(Owner, "POST /v3/auth/user/add", new { name = "root", password = PasswordOf("root") });
        await cluster.OkAsync(Owner, "POST /v3/auth/user/grant", new { user = "root", role = "root" });
        await AssertClosedAsync();
        await cluster.OkAsync(Owner, "POST /v3/auth/enable", new { });
        await cluster.OkAsync(Root, "PUT /v1/kv/a", 1);

        async Task AssertClosedAsync()
        {
            Assert.Equal(401, await cluster.StatusAsync(null, "PUT /v1/kv/a", 1));
            Assert.Equal(401, await cluster.StatusAsync("recovery.b", "GET /v1/kv/a?consistency=local"));
            var (_, text) = await cluster.AskAsync(null, "POST /v3/auth/user/add", new { name = "a", password = "b" });
            Assert.Contains("user name is empty", text, StringComparison.Ordinal);
        }
    }
}
