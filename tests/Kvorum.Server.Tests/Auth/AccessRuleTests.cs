using System.Text.RegularExpressions;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Etcd;
using Kvorum.Server.Documents;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Rest;
using Microsoft.Extensions.Logging.Abstractions;
using static Kvorum.Server.Tests.Auth.SecuredCluster;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Auth;

/// <summary>Every route and gRPC method behaves by a rule stated here; a new one fails until it is listed.</summary>
public sealed class AccessRuleTests
{
    private const string Rules = """
        anybody: GET /openapi.json, GET /dashboard/x, GET /health, GET /livez, GET /readyz, GET /metrics
        anybody: GET /v1/auth, POST /v1/auth/login, Health/Check, Health/Watch, ServerReflection/ServerReflectionInfo
        anybody: Auth/AuthStatus, Auth/Authenticate, Watch/Watch, GET /dashboard, GET /livez/serializable_read
        anybody: GET /readyz/data_corruption, GET /readyz/serializable_read, GET /readyz/linearizable_read
        anybody: GET /readyz/non_learner
        user: GET /, GET /admin/status, GET /v1/members, GET /v1/leader, GET /v1/upgrade, POST /v1/auth/logout
        user: GET /v1/kv, GET /v1/kv/x, PUT /v1/kv/x, DELETE /v1/kv/x, POST /v1/txn, GET /keys/x, POST /keys/x
        user: GET /v1/revision, GET /x, POST /x, GET /dashboard/feed, GET /dashboard/stream, GET /dashboard/recording
        user: GET /dashboard/info, GET /lab/status, KV/Range, KV/Put, KV/DeleteRange, KV/Txn, Lease/LeaseGrant
        user: Lease/LeaseRevoke, Lease/LeaseKeepAlive, Lease/LeaseTimeToLive, Lease/LeaseLeases, Lock/Lock, Lock/Unlock
        user: Election/Campaign, Election/Proclaim, Election/Leader, Election/Observe, Election/Resign
        user: Cluster/MemberList, Maintenance/Status, Maintenance/Alarm, Auth/UserGet, Auth/RoleGet, KV/RangeStream
        root: POST /v1/compact, POST /v1/members, DELETE /v1/members/x, POST /v1/members/x/promote, POST /v1/leader
        root: POST /v1/members/x/replace, POST /v1/upgrade/finalize, POST /v1/mirror/compare, POST /lab/faults
        root: DELETE /lab/faults/x, POST /lab/partition, POST /lab/heal, POST /lab/requests, POST /lab/nodes
        root: POST /lab/nodes/x/x, POST /lab/news, GET /stop, POST /stop, GET /start, POST /start, KV/Compact
        root: Cluster/MemberAdd, Cluster/MemberRemove, Cluster/MemberUpdate, Cluster/MemberPromote, Maintenance/Hash
        root: Maintenance/HashKV, Maintenance/Defragment, Maintenance/Snapshot, Maintenance/MoveLeader
        root: Maintenance/Downgrade, Auth/AuthEnable, Auth/AuthDisable, Auth/UserAdd, Auth/UserList, Auth/UserDelete
        root: Auth/UserChangePassword, Auth/UserGrantRole, Auth/UserRevokeRole, Auth/RoleAdd, Auth/RoleList
        root: Auth/RoleDelete, Auth/RoleGrantPermission, Auth/RoleRevokePermission
        root: GET /v1/migration, POST /v1/migration, POST /v1/members/x/update, POST /v1/alarms/disarm
        user: GET /v1/alarms, GET /v1/quotas, GET /v1/usage, GET /v1/usage/users, GET /v1/usage/leases
        user: GET /v1/locks, GET /v1/queues, GET /v1/nodes, GET /dashboard/backups, GET /dashboard/history
        root: PUT /v1/quotas/prefixes, PUT /v1/quotas/users, PUT /v1/quotas/default
        root: DELETE /v1/quotas/prefixes, DELETE /v1/quotas/users, DELETE /v1/quotas/default
        """;

    [Fact]
    public async Task Every_route_and_method_follows_its_stated_rule()
    {
        await using var cluster = await StartAsync();
        await cluster.GrantAsync("READWRITE", "x");
        var observed = new SortedSet<string>(StringComparer.Ordinal);
        var server = cluster.Nodes.Servers[0];
        foreach (var line in server.Routes.RestRoutes().SelectMany(RestHost.OperationsOf)
            .Select(operation => Regex.Replace(operation, "{.*?}", "x")))
        {
            observed.Add($"{await RuleOfAsync(caller => cluster.StatusAsync(caller, line))}: {line}");
        }

        using var grpc = new GrpcClient(cluster.Nodes.Url(1, "/"));
        foreach (var method in EtcdApi.Methods(server.Context, () => SelfReport.Empty, NullLogger.Instance))
        {
            var rule = await RuleOfAsync(async caller =>
            {
                using var call = await grpc.OpenAsync(method.Path, V3.PutResponse.Parser, ("token", caller ?? ""));
                await call.WriteRawAsync([0, 0, 0, 0, 1, 0xFF]); // Malformed, so an admitted call has no effect.
                call.EndRequests();
                return await EtcdClient.FailureOfAsync(call.ReadAsync()) switch
                {
                    (GrpcStatusCode.InvalidArgument, "etcdserver: user name is empty") => 401,
                    (GrpcStatusCode.PermissionDenied, "etcdserver: permission denied") => 403,
                    _ => 400,
                };
            });
            observed.Add($"{rule}: {method.Path.Split('.')[^1]}");
        }

        var stated = Rules.Split('\n').Select(line => line.Split(": "))
            .SelectMany(line => line[1].Split(", ").Select(name => $"{line[0]}: {name}"));
        Assert.Empty(observed.Except(stated));
        Assert.Empty(stated.Except(observed));
    }

    [Fact]
    public async Task Keys_and_leases_are_checked_on_every_interface()
    {
        await using var cluster = await StartAsync();
        await cluster.GrantAsync("WRITE", "drop");
        var (key, own) = (Base64("other"), Base64("app/a"));
        await cluster.OkAsync(Alice, "POST /v3/lease/grant", new { ID = 7, TTL = 600 });
        await cluster.OkAsync(Root, "POST /v3/kv/put", new { key, lease = 7 });
        await cluster.OkAsync(Alice, "PUT /v1/kv/drop", 1);
        var read = new { success = new[] { new { request_range = new { key } } } };
        (string Line, object? Body)[] refused =
        [
            ("GET /v1/kv/other", null), ("GET /v1/kv/other?consistency=local", null), ("PUT /v1/kv/other", 1),
            ("GET /keys/other", null), ("POST /keys/other", new { type = "PUT", value = Array.Empty<string>() }),
            ("POST /keys/other", new { type = "APPEND", value = "a" }), ("GET /other", null), ("GET /v1/kv/drop", null),
            ("POST /v3/kv/range", new { key = own, range_end = "AA==" }), ("POST /v3/kv/put", new { key, lease = 7 }),
            ("POST /v3/kv/put", new { key = Base64("drop"), prev_kv = true }),
            ("POST /v3/kv/put", new { key = own, lease = 7 }), ("POST /v3/kv/txn", read),
            ("POST /v3/kv/txn", new { failure = new[] { new { request_txn = read } } }),
            ("POST /v3/kv/txn", new { compare = new[] { new { key } } }),
            ("POST /v3/lease/timetolive", new { ID = 7, keys = true }), ("POST /v3/lease/leases", new { }),
            ("POST /v3/lease/keepalive", new { ID = 7 }), ("DELETE /v1/kv/other", null),
            ("POST /v3/lock/lock", new { name = key, lease = 7 }), ("POST /v3/election/leader", new { name = key }),
            ("POST /v3/lease/revoke", new { ID = 7 }), ("POST /v3/auth/user/get", new { name = "root" }),
            ("POST /v3/maintenance/alarm", new { action = "DEACTIVATE", alarm = "NOSPACE" }),
        ];
        foreach (var (line, body) in refused)
        {
            Assert.Equal((line, 403), (line, await cluster.StatusAsync(Alice, line, body)));
            Assert.True(await cluster.StatusAsync(Root, line, body) < 300 || line == "GET /keys/other", line);
        }

        await cluster.OkAsync(Alice, "POST /v3/auth/user/get", new { name = "alice" });
        await cluster.OkAsync(Alice, "POST /v3/auth/role/get", new { role = "app" });
    }

    [Fact]
    public async Task Listings_show_and_count_only_readable_keys()
    {
        await using var cluster = await StartAsync();
        await cluster.GrantAsync("READ", "b/2");
        await cluster.GrantAsync("READ", "y", "\0");
        foreach (var key in "a app/1 app/2 app0 b/1 b/2 b/20 c/1 z".Split(' '))
        {
            await cluster.OkAsync(Root, $"PUT /v1/kv/{key}", 1);
        }

        Assert.Equal("app/1 app/2 b/2 z", await ListAsync(""));
        Assert.Equal("z b/2 app/2 app/1", await ListAsync("&sort=-key"));
        Assert.Equal("app/(2) b/(1) z", await ListAsync("&delimiter=/"));
        Assert.Equal("app/1 app/2", await ListAsync("&prefix=a"));
        Assert.Equal("", await ListAsync("&prefix=c"));
        Assert.Equal("4", $"{(await cluster.OkAsync(Alice, "GET /v1/kv?countOnly=true"))?["count"]}");

        async Task<string> ListAsync(string query, string cursor = "")
        {
            var page = await cluster.OkAsync(Alice, $"GET /v1/kv?limit=1{query}{cursor}");
            var names =
                page?["items"]?.AsArray().Select(item => item?["key"] ?? $"{item?["folder"]}({item?["count"]})");
            return string.Join(' ', names ?? [])
                + (page?["next"] is { } next ? " " + await ListAsync(query, $"&cursor={next}") : "");
        }
    }

    [Fact]
    public async Task A_remembered_response_goes_only_to_its_user()
    {
        await using var cluster = await StartAsync();
        await cluster.AddUserAsync("bob", "app");
        await cluster.OkAsync(Root, "PUT /v1/kv/app/a", 12345);
        Task<(int Status, string Text)> SwapAsync(string caller) => cluster.AskAsync(
            caller, "POST /v3/kv/put", new { key = Base64("app/a"), prev_kv = true }, 1, ("kvorum-session", "a"),
            ("kvorum-sequence", "1"));

        var first = await SwapAsync(Alice);
        Assert.Contains(Base64("12345"), first.Text, StringComparison.Ordinal);
        Assert.Contains("sequence reused", (await SwapAsync(Basic("bob"))).Text, StringComparison.Ordinal);
        foreach (var (caller, status) in new[] { (Alice, 204), (Basic("bob"), 422), (Alice, 204) })
        {
            var response = await cluster.AskAsync(
                caller, "POST /keys/app/list", new { type = "APPEND", value = "x" }, 1, ("Idempotency-Key", "1"));
            Assert.Equal(status, response.Status);
        }

        Assert.Equal(1, (await cluster.OkAsync(Root, "GET /keys/app/list"))?.AsArray().Count);
        await cluster.RevokeAppAsync();
        Assert.Equal(first, await SwapAsync(Alice));

        await cluster.AdminAsync("user/delete", new { name = "alice" });
        await cluster.AddUserAsync("alice", "app");
        Assert.Contains("sequence reused", (await SwapAsync(Alice)).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_refusal_does_not_depend_on_unreadable_data()
    {
        await using var cluster = await StartAsync();
        await cluster.OkAsync(Root, "PUT /v1/kv/secret", new string('x', 1 << 20));
        var key = Base64("secret");
        var oversized = new { success = Enumerable.Repeat(new { request_range = new { key } }, 100) };
        async Task<int> AskAsync(string caller) => (await cluster.AskAsync(
            caller, "POST /v3/kv/txn", oversized, 1, ("kvorum-session", "a"), ("kvorum-sequence", "1"))).Status;

        Assert.Equal((429, 403), (await AskAsync(Root), await AskAsync(Alice)));
    }

    private static async Task<string> RuleOfAsync(Func<string?, Task<int>> statusOf) =>
        (await statusOf(null), await statusOf(Alice), await statusOf(Root)) switch
        {
            (_, _, 401 or 403) or (_, 401, _) or (403, _, _) => "broken",
            (401, 403, _) => "root",
            (401, _, _) => "user",
            _ => "anybody",
        };
}
