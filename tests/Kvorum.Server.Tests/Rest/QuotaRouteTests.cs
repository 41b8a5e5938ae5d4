using System.Text.Json.Nodes;
using Kvorum.Server.Api.Rest;
using Kvorum.Server.Metrics;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Rest;

public sealed class QuotaRouteTests
{
    private const string OfPrefix = "/v1/quotas/prefixes?prefix=";
    private const string OfUser = "/v1/quotas/users?user=";

    [Fact]
    public async Task A_quota_is_replaced_listed_with_its_use_and_removed()
    {
        await using var cluster = await StartAsync();
        await cluster.OkAsync(Alice, "PUT /v1/kv/app/a", 123);
        Assert.Equal(
            """{"existed":false,"warnings":[]}""",
            (await cluster.AskAsync(Root, $"PUT {OfPrefix}app/", new { bytes = 8, keys = 1 })).Text);
        var lowered = await cluster.OkAsync(Root, $"PUT {OfPrefix}app/", new { bytes = 7, keys = (int?)null });
        Assert.StartsWith("The limit of 7 bytes is below the use of 8.", $"{lowered?["warnings"]?[0]}");
        await cluster.OkAsync(Root, "PUT /v1/quotas/default", new { requests_per_second = 500 });

        Assert.Equal(
            """{"prefixes":[{"prefix":"app/","encoding":"utf-8","bytes":8,"keys":1,"limits":{"bytes":7}}],"users":[],"""
            + """ "default":{"requests_per_second":500},"next":null}""".TrimStart(),
            (await cluster.AskAsync(Alice, "GET /v1/quotas")).Text);
        Assert.Equal(507, await cluster.StatusAsync(Alice, "PUT /v1/kv/app/b", 1));

        foreach (var (key, existed) in new[] { ("1", "true"), ("1", "true"), ("2", "false") })
        {
            var removal = await cluster.AskAsync(Root, $"DELETE {OfPrefix}app/", null, 1, ("Idempotency-Key", key));
            Assert.Equal($$"""{"existed":{{existed}}}""", removal.Text);
        }

        await cluster.OkAsync(Alice, "PUT /v1/kv/app/b", 1);
    }

    [Fact]
    public async Task A_bad_request_is_named_and_changes_nothing()
    {
        await using var cluster = await StartAsync();
        (string Line, object? Body, string Named)[] bad =
        [
            ($"PUT {OfPrefix}a", new { bytes = -1 }, "Body.bytes"),
            ($"PUT {OfPrefix}a", new { keys = 1.5 }, "Body.keys"),
            ($"PUT {OfPrefix}a", new { bytes = "1GiB" }, "whole number"),
            ($"PUT {OfUser}a", new { keys = 1 }, "leases"),
            ($"PUT {OfUser}a", new { work = ulong.MaxValue }, "Body.work"),
            ($"PUT {OfPrefix}{new string('a', 1025)}", new { keys = 1 }, "1024 bytes"),
            ("PUT /v1/quotas/prefixes", new { keys = 1 }, "'prefix='"), ($"PUT {OfUser}", new { leases = 1 }, "'user'"),
            ($"PUT {OfUser}a%0Ab", new { leases = 1 }, "control"), ($"DELETE {OfUser}%FF", null, "UTF-8"),
            ($"DELETE {OfUser}{new string('a', 256)}", null, "255 bytes"),
            ("GET /v1/quotas?cursor=*", null, "'cursor'"),
            ("GET /v1/usage?limit=1001", null, "1 to 1000"), ("GET /v1/usage/leases", null, "'user'"),
        ];
        foreach (var (line, body, named) in bad)
        {
            var (status, text) = await cluster.AskAsync(Root, line, body);
            Assert.True(status == 400 && text.Contains(named, StringComparison.Ordinal), $"{line}: {status} {text}");
        }

        var quotas = await cluster.OkAsync(Root, "GET /v1/quotas");
        Assert.Equal("|", $"{Names(quotas, "prefixes", "prefix")}|{Names(quotas, "users", "user")}");
    }

    [Theory]
    [InlineData("alice", true, "")]
    [InlineData("alice", false, "Authentication is off")]
    [InlineData("root", true, "The user has the role root")]
    [InlineData("bob", true, "The user does not exist")]
    public async Task A_quota_without_effect_gets_a_warning(string user, bool hasAuth, string warning)
    {
        await using var cluster = await StartAsync(enables: hasAuth);
        var warnings = (await cluster.OkAsync(Root, $"PUT {OfUser}{user}", new { leases = 1 }))!["warnings"]!.AsArray();
        Assert.Equal(warning, string.Concat(warnings.Select(one => $"{one}"[..Math.Max(1, warning.Length)])));
    }

    [Fact]
    public async Task A_user_sees_only_what_it_may_read()
    {
        await using var cluster = await StartAsync();
        await cluster.GrantAsync("READ", "b/2");
        await cluster.GrantAsync("WRITE", "c/", "c0");
        await cluster.AddUserAsync("bob", "app");
        foreach (var key in "app/1 app/x/2 b/1 b/2 b/20 c/1".Split(' '))
        {
            await cluster.OkAsync(Root, $"PUT /v1/kv/{key}", 1);
        }

        foreach (var prefix in ",app/,app/x/,b/,c/".Split(','))
        {
            await cluster.OkAsync(Root, $"PUT {OfPrefix}{prefix}", new { keys = 9 });
        }

        foreach (var (id, user) in new[] { (10, "alice"), (11, "bob") })
        {
            await cluster.OkAsync(Root, $"PUT {OfUser}{user}", new { leases = 5 });
            await cluster.OkAsync(Basic(user), "POST /v3/lease/grant", new { ID = id, TTL = 600 });
        }

        var quotas = await cluster.OkAsync(Alice, "GET /v1/quotas");
        var usage = await cluster.OkAsync(Alice, "GET /v1/usage");
        Assert.Equal(("app/ app/x/", "alice"), (Names(quotas, "prefixes", "prefix"), Names(quotas, "users", "user")));
        Assert.Equal(("app/ b/", "14 4"), (Names(usage, "prefixes", "prefix"), Names(usage, "prefixes", "bytes")));
        Assert.Equal("""{"keys":9} {}""", Names(usage, "prefixes", "limits"));
        Assert.Equal("3 {} false", $"{usage?["keys"]} {usage?["limits"]} {usage?["partial"]}");
        Assert.Equal(("alice", "1"), (Names(usage, "users", "user"), Names(usage, "users", "leases")));
        Assert.Equal("alice", Names(await cluster.OkAsync(Alice, "GET /v1/usage/users"), "users", "user"));
        Assert.Equal(403, await cluster.StatusAsync(Alice, "GET /v1/usage/leases?user=bob"));
        Assert.Equal(
            """{"count":1,"leases":["a"]}""", (await cluster.AskAsync(Alice, "GET /v1/usage/leases?user=alice")).Text);

        usage = await cluster.OkAsync(Root, "GET /v1/usage?limit=2");
        Assert.Equal(("6", "14 13"), ($"{usage?["keys"]}", Names(usage, "prefixes", "bytes")));
        Assert.Contains("bob", Names(usage, "users", "user").Split(' '));
    }

    [Fact]
    public async Task Many_long_quotas_come_in_pages_and_leave_the_metrics_small()
    {
        await using var cluster = await StartAsync(enables: false);
        await cluster.OkAsync(null, "PUT /v1/kv/z", 1);
        string[] prefixes = [.. Enumerable.Range(0, QuotaRoutes.PageQuotasMax).Select(i => $"{i:D1000}"), "z"];
        await Parallel.ForEachAsync(
            prefixes, new ParallelOptions { MaxDegreeOfParallelism = 32 },
            async (prefix, _) => await cluster.OkAsync(null, $"PUT {OfPrefix}{prefix}", new { keys = 1 }));
        await cluster.OkAsync(null, $"PUT {OfUser}alice", new { leases = 1 });

        var first = await cluster.OkAsync(null, "GET /v1/quotas");
        var second = await cluster.OkAsync(null, $"GET /v1/quotas?cursor={first?["next"]}");
        var metrics = (await cluster.AskAsync(null, "GET /metrics")).Text.Split('\n')
            .Where(line => line.StartsWith("kvorum_quota_", StringComparison.Ordinal)).ToList();

        Assert.Equal(string.Join(' ', prefixes[..^1]), Names(first, "prefixes", "prefix"));
        Assert.Equal(("z", "alice"), (Names(second, "prefixes", "prefix"), Names(second, "users", "user")));
        Assert.Null(second?["next"]);
        Assert.InRange(metrics.Sum(line => line.Length), 0, QuotaMetrics.CharactersMax);
        Assert.Contains("""kvorum_quota_prefix_used{prefix="z",resource="keys"} 1""", metrics);
        Assert.DoesNotContain("kvorum_quota_limits_omitted 0", metrics);
    }

    [Fact]
    public async Task Metrics_name_only_the_quotas_that_the_caller_may_see()
    {
        var monitoring = new Uri($"http://127.0.0.1:{FreePorts.Block(1)}");
        await using var cluster = await StartAsync(
            1, options => options with { ClientPort = options.ClientPort with { MetricsUrls = [monitoring] } });
        foreach (var quota in (string[])[$"{OfPrefix}app/", $"{OfPrefix}secret/"])
        {
            await cluster.OkAsync(Root, $"PUT {quota}", new { keys = 5 });
        }

        foreach (var quota in (string[])[$"{OfUser}alice", $"{OfUser}bob"])
        {
            await cluster.OkAsync(Root, $"PUT {quota}", new { leases = 5 });
        }

        const string Hidden = "hidden-1 hidden-2 hidden-1 hidden-2";
        (string? Caller, string Names)[] cases =
        [
            (null, Hidden), (Basic("root", "wrong"), Hidden), ("Bearer wrong", Hidden),
            (Alice, "app/ hidden-2 alice hidden-2"), (await cluster.LogInAsync("root"), "app/ secret/ alice bob"),
        ];
        foreach (var (caller, names) in cases)
        {
            Assert.Equal(names, LabelsIn((await cluster.AskAsync(caller, "GET /metrics")).Text));
        }

        cluster.Nodes.Http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", Root);
        Assert.Equal(Hidden, LabelsIn(await cluster.Nodes.Http.GetStringAsync(new Uri(monitoring, "metrics"), Cancel)));

        static string LabelsIn(string page) => string.Join(' ', page.Split('\n')
            .Where(line => line.Contains("_limit{", StringComparison.Ordinal)).Select(line => line.Split('"')[1]));
    }

    [Fact]
    public async Task Any_prefix_stays_text_in_metrics_and_the_audit_log()
    {
        using var directory = new TemporaryDirectory();
        var path = directory.At("audit.log");
        await using var cluster = await StartAsync(
            1, options => options with { Auth = options.Auth with { AuditLogPath = path } });
        await cluster.OkAsync(Alice, "PUT /v1/kv/app/unlimited", 1);
        await cluster.OkAsync(Root, $"PUT {OfPrefix}%22%5C%0A%FF%25%C3%A9", new { bytes = 5 });
        await cluster.OkAsync(Root, $"PUT {OfUser}a%22b", new { leases = 2, work = long.MaxValue });
        await cluster.OkAsync(Root, "DELETE /v1/quotas/default");
        var metrics = (await cluster.AskAsync(Root, "GET /metrics")).Text;
        await cluster.Nodes.Servers[0].StopAsync();

        Assert.Contains("""kvorum_quota_prefix_limit{prefix="\"\\%0A%FF%25é",resource="bytes"} 5""", metrics);
        Assert.Contains("""kvorum_quota_user_used{user="a\"b",resource="leases"} 0""", metrics);
        Assert.DoesNotContain("alice", metrics);
        Assert.DoesNotContain("app/", metrics);
        var lines = File.ReadLines(path).Where(line => line.Contains("/v1/quotas", StringComparison.Ordinal))
            .Select(line => JsonNode.Parse(line)!).Select(line =>
                $"{line["user"]} {line["action"]} {line["prefixBase64"]}{line["target"]} "
                + line["limits"]?.ToJsonString());
        Assert.Equal(
            [
                """root PUT /v1/quotas/prefixes IlwK/yXDqQ== {"bytes":5}""",
                """root PUT /v1/quotas/users a"b {"leases":2,"work":9223372036854775807}""",
                "root DELETE /v1/quotas/default  {}",
            ],
            lines);
    }

    private static string Names(JsonNode? document, string list, string field) => string.Join(
        ' ', document![list]!.AsArray().Select(item => item![field]!.ToJsonString().Trim('"')));
}
