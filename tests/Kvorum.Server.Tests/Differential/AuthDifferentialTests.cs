using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Server.Tests.Auth;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Differential;

/// <summary>
/// Random auth calls and key requests by random users, sent to etcd and Kvorum. It avoids the checks that etcd 3.4
/// lacks: invalid ranges, nested transactions, leases and compaction. KVORUM_AUTH_SEED chooses other calls.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class AuthDifferentialTests : IDisposable
{
    private static readonly string[] Users = ["root", "alice", "bob"];
    private static readonly string[] Roles = ["a", "b"];

    private readonly HttpClient _http = new();

    [Fact]
    public async Task Random_auth_calls_get_the_same_responses_as_from_etcd()
    {
        using var etcd = await EtcdProcess.StartAsync("--bcrypt-cost=4");
        await using var cluster = new TestCluster(1);
        await cluster.StartAsync(cluster.Options(1) with { Auth = new() { BcryptCost = 4 } });
        await cluster.GetUntilAsync(1, "/readyz", 200);
        var seed = int.Parse(Environment.GetEnvironmentVariable("KVORUM_AUTH_SEED") ?? "1", null);
        var (random, history) = (new Random(seed), new List<string>());
        for (var step = 0; step < 1_000; step++)
        {
            var (caller, (path, body)) = step switch
            {
                0 => ("root", ("auth/user/add", new { name = "root", password = "p" })),
                1 => ("root", ("auth/user/grant", new { user = "root", role = "root" })),
                _ when step % 100 == 2 => ("root", ("auth/enable", new { })),
                _ when random.Next(2) == 0 => (random.Next(8) > 0 ? "root" : "alice", Administration(random)),
                _ => (Users[random.Next(1, 3)], KeyRequest(random)),
            };

            // Kvorum delays repeated failures, so an unknown user seldom tries to log in.
            var login = await LogInAsync(etcd.Url, caller);
            var logsIn = $"{login["code"]}" != "3" || step % 20 == 0;
            var expected = await AskAsync(etcd.Url, login, path, body);
            var kvorum = cluster.Url(1, "/");
            var actual = await AskAsync(kvorum, logsIn ? await LogInAsync(kvorum, caller) : login, path, body);
            history.Add($"{caller} {path} {JsonSerializer.Serialize(body)}: {expected}");
            Assert.True(
                expected == actual, $"Seed {seed}: found {actual} after\n{string.Join('\n', history.TakeLast(40))}");
        }

        Assert.Contains(history, line => line.Contains("permission denied") && line.Contains(" kv/"));
    }

    public void Dispose() => _http.Dispose();

    private static (string, object) Administration(Random random)
    {
        var (name, role) = (Users[random.Next(3)], Roles[random.Next(2)]);
        var (key, range_end) = Range(random);
        return random.Next(60) switch
        {
            0 => ("auth/disable", new { }),
            1 => ("auth/user/delete", new { name }),
            2 => ("auth/role/delete", new { role }),
            3 => ("auth/user/changepw", new { name, password = "p" }),
            < 6 => ("auth/user/revoke", new { name, role }),
            < 8 => ("auth/user/list", new { }),
            < 10 => ("auth/role/list", new { }),
            < 14 => ("auth/enable", new { }),
            < 16 => ("auth/user/grant", new { user = "root", role = "root" }),
            < 22 => ("auth/user/add", new { name, password = "p" }),
            < 26 => ("auth/role/add", new { name = role }),
            < 34 => ("auth/user/grant", new { user = name, role }),
            < 44 => ("auth/role/grant", new { name = role, perm = new { permType = random.Next(3), key, range_end } }),
            < 52 => ("auth/role/revoke", new { role, key, range_end }),
            < 56 => ("auth/user/get", new { name }),
            _ => ("auth/role/get", new { role }),
        };
    }

    private static (string, object) KeyRequest(Random random)
    {
        var (key, range_end, prev_kv) = (Range(random).Key, Range(random).End, random.Next(2) == 0);
        range_end = range_end is [0] || range_end.AsSpan().SequenceCompareTo(key) > 0 ? range_end : [];
        var put = new[] { new { request_put = new { key = Range(random).Key } } };
        return random.Next(4) switch
        {
            0 => ("kv/range", new { key, range_end }),
            1 => ("kv/put", new { key, prev_kv }),
            2 => ("kv/deleterange", new { key, range_end, prev_kv }),
            _ => ("kv/txn", new { compare = new[] { new { key, range_end } }, success = put }),
        };
    }

    /// <summary>One end per key: etcd duplicates a permission when another one starts at the same key.</summary>
    private static (byte[] Key, byte[] End) Range(Random random) => random.Next(1, 7) switch
    {
        5 => ([5], [0]),
        var key => ([(byte)key], key % 3 == 0 ? [] : [(byte)(key + 2)]),
    };

    private Task<JsonObject> LogInAsync(Uri server, string name) =>
        PostAsync(server, null, "auth/authenticate", new { name, password = "p" });

    private async Task<string> AskAsync(Uri server, JsonObject login, string path, object body)
    {
        var response = await PostAsync(server, (string?)login["token"], path, body);
        response.Remove("header");
        return $"{login["message"]} | "
            + (response["message"] is { } message ? $"{response["code"]} {message}" : response.ToJsonString());
    }

    private async Task<JsonObject> PostAsync(Uri server, string? token, string path, object body)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(server, $"/v3/{path}"));
        request.Content = new StringContent(JsonSerializer.Serialize(body));
        request.Headers.Authorization = token is null ? null : new(token);
        using var response = await _http.SendAsync(request, SecuredCluster.Cancel);
        return Assert.IsType<JsonObject>(
            JsonNode.Parse(await response.Content.ReadAsStringAsync(SecuredCluster.Cancel)));
    }
}
