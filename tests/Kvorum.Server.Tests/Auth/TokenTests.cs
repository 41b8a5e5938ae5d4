using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Kvorum.Kv;
using Kvorum.Server.Auth;
using Kvorum.Server.Tests.Lab;
using Kvorum.Server.Tests.Security;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Auth;

public sealed class TokenTests
{
    [Fact]
    public async Task A_token_works_on_every_node_and_after_a_restart_until_logout()
    {
        await using var cluster = await StartAsync(3, options => options with { RequestTimeout = new(0, 0, 3) });
        var token = "Bearer " + await cluster.LogInAsync("alice", "/v1/auth/login");
        await cluster.OkAsync(token, "PUT /v1/kv/app/a", 1, node: 2);
        await cluster.OkAsync(token, "GET /app%2Fa", node: 3);
        await Task.WhenAll(cluster.Nodes.Servers.Select(server => server.StopAsync()));

        await cluster.StartNodeAsync(3);
        Assert.True(await cluster.StatusAsync(null, "GET /v1/kv/app/a?consistency=local", node: 3) is 401 or 503);
        await cluster.StartAllAsync(2);
        await cluster.OkAsync(token, "GET /v1/kv/app/a");

        await cluster.OkAsync(token, "POST /v1/auth/logout", node: 2);
        Assert.Equal(401, await cluster.StatusAsync(token, "GET /v1/kv/app/a"));
    }

    [Fact]
    public async Task Use_extends_a_token_and_disuse_or_a_new_password_ends_it()
    {
        await using var cluster = await StartAsync();
        var gate = cluster.Nodes.Servers[0].Context.Gate;
        var (used, idle) = (await cluster.LogInAsync("alice"), await cluster.LogInAsync("alice"));
        await LabCluster.WaitAsync("the member secret", () => gate.Auth.MemberSecret != 0);
        var before = gate.Auth;
        cluster.Time.DateShift = TimeSpan.FromSeconds(200);
        await cluster.OkAsync(used, "GET /");
        await LabCluster.WaitAsync("the extension", () => gate.Auth != before);

        cluster.Time.DateShift = TimeSpan.FromSeconds(400);
        Assert.Equal((200, 401), (await cluster.StatusAsync(used, "GET /"), await cluster.StatusAsync(idle, "GET /")));

        await cluster.OkAsync(Alice, "GET /");
        await cluster.AdminAsync("user/changepw", new { name = "alice", password = "new" });
        Assert.Equal((401, 401), (await cluster.StatusAsync(used, "GET /"), await cluster.StatusAsync(Alice, "GET /")));
        await cluster.OkAsync(Basic("alice", "new"), "GET /");
    }

    [Fact]
    public async Task Only_a_well_signed_current_jwt_is_accepted()
    {
        using var files = new TestCertificates();
        var secret = new string('s', 64);
        var setting = $"jwt,sign-method=HS256,priv-key={files.Write("secret", secret)},ttl=1h";
        await using var cluster =
            await StartAsync(1, options => options with { Auth = options.Auth with { Token = setting } });
        var token = await cluster.LogInAsync("alice");
        await cluster.AdminAsync("role/add", new { name = "unrelated" });
        await cluster.OkAsync(token, "PUT /v1/kv/app/a", 1);

        const string Claims = """{"username":"root","revision":9,"exp":99999999999}""";
        await cluster.OkAsync(Jwt("HS256", Claims, secret), "GET /");
        await cluster.OkAsync(Jwt("HS256", Claims[..^1] + ""","aud":["shop","kvorum"]}""", secret), "GET /");
        string[] invalid =
        [
            Jwt("HS256", Claims[..^1] + ""","aud":"shop"}""", secret),
            Jwt("HS256", Claims[..^1] + ""","aud":["shop"]}""", secret),
            Jwt("HS256", Claims, secret, ""","crit":["x"],"x":1"""),
            Jwt("none", Claims, null), Jwt("HS256", Claims, null), Jwt("HS256", Claims, "another key"),
            Jwt("RS256", Claims, secret), Jwt("HS256", """{"username":"root","revision":9}""", secret),
            Jwt("HS256", """{"username":"root","revision":1,"exp":99999999999}""", secret),
            Jwt("HS256", """{"username":"root","revision":9,"exp":"soon"}""", secret), Jwt("HS256", "[]", secret),
            "a.b.c", "....", "Bearer", "Basic !", "Basic cm9vdA==", "member.00", "recovery.x", new('x', 5_000),
        ];
        foreach (var text in invalid)
        {
            Assert.Equal((text, 401), (text, await cluster.StatusAsync(text, "GET /")));
        }

        cluster.Time.DateShift = TimeSpan.FromMinutes(61);
        var (_, expired) = await cluster.AskAsync(token, "POST /v3/maintenance/status", new { });
        Assert.Contains("etcdserver: invalid auth token", expired, StringComparison.Ordinal);
    }

    [Fact]
    public void Key_pairs_sign_and_wrong_settings_are_named()
    {
        using var files = new TestCertificates();
        using var rsa = RSA.Create(2048);
        var (ec, other) = (files.Issue("ec"), files.Issue("other"));
        var pair = (files.Write("rsa", rsa.ExportRSAPrivateKeyPem()), files.Write("pub", rsa.ExportRSAPublicKeyPem()));
        foreach (var (method, (priv, pub)) in
            new[] { ("RS256", pair), ("PS512", pair), ("ES256", ($"{ec.KeyPath}", $"{ec.CertificatePath}")) })
        {
            var token = Parse($"{method},priv-key={priv}").Sign(new AuthIdentity("é", 3), "");
            Assert.Equal(new AuthIdentity("é", 3), Parse($"{method},pub-key={pub}").Verify(token, 1)?.Identity);
        }

        Assert.All<(string Options, string Message)>(
            [
                ("none", "sign-method="), ("ES256", "priv-key= is missing"), ("ES256,ttl=5", "ttl="),
                ($"HS256,priv-key={files.Write("short", "x")}", "at least 32 bytes"),
                ($"ES256,priv-key={ec.KeyPath},pub-key={other.CertificatePath}", "do not match"),
                ($"RS256,priv-key={ec.KeyPath}", "keys for RS256"),
                ($"ES256,priv-key={other.CertificatePath}", "keys for ES256"),
            ],
            wrong => Assert.Contains(
                wrong.Message, Assert.Throws<ArgumentException>(() => Parse(wrong.Options)).Message,
                StringComparison.Ordinal));

        static JwtTokens Parse(string options) =>
            Assert.IsType<JwtTokens>(JwtTokens.Parse($"jwt,sign-method={options}", TimeProvider.System));
    }

    [Fact]
    public async Task Member_and_recovery_tokens_have_only_their_own_rights_and_time()
    {
        await using var cluster = await StartAsync();
        var context = cluster.Nodes.Servers[0].Context;
        await LabCluster.WaitAsync("the member secret", () => context.Gate.Auth.MemberSecret != 0);
        using var client = context.NewMemberClient();
        using var status = await client.GetAsync(cluster.Nodes.Url(1, "/"), Cancel);
        var member = $"{status.EnsureSuccessStatusCode().RequestMessage?.Headers.Authorization}";
        Assert.Equal(403, await cluster.StatusAsync(member, "GET /v1/kv/a"));
        Assert.Equal(401, await cluster.StatusAsync(member, "POST /lab/news"));

        File.WriteAllText(
            Path.Combine(context.Options.DataPath, "recovery-token"), RecoveryToken.DigestOf("recovery.a"));
        Assert.Equal(401, await cluster.StatusAsync("recovery.b", "GET /"));
        await cluster.OkAsync("recovery.a", "POST /v3/auth/user/changepw", new { name = "root", password = "new" });
        await cluster.OkAsync(Basic("root", "new"), "GET /");

        cluster.Time.DateShift = TimeSpan.FromHours(2);
        Assert.Equal(401, await cluster.StatusAsync("recovery.a", "GET /"));
        Assert.Equal(401, await cluster.StatusAsync(member, "GET /"));
    }

    private static string Jwt(string algorithm, string claims, string? key, string header = "")
    {
        var signed = $"{Encode($$"""{"alg":"{{algorithm}}"{{header}}}""")}.{Encode(claims)}";
        var signature = key is null
            ? []
            : HMACSHA256.HashData(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(signed));
        return $"{signed}.{Base64Url.EncodeToString(signature)}";

        static string Encode(string text) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(text));
    }
}
