using System.Net;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Auth;
using Kvorum.Server.Security;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Security;
using Microsoft.Extensions.Logging.Abstractions;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Auth;

public sealed class LoginTests
{
    [Fact]
    public async Task Guessing_is_limited_per_address_and_name_without_locking_out_the_user()
    {
        var time = new TestClock(TimeSpan.FromDays(1));
        var passwords = new Passwords(4, NullLogger.Instance, time);
        var hash = await passwords.HashAsync("right", null);
        Task<bool> TryAsync(string password, int address = 1) =>
            passwords.VerifyAsync("alice", hash, password, new IPAddress(address));

        Assert.All(await Task.WhenAll(Enumerable.Range(0, 1_000).Select(_ => TryAsync("right"))), Assert.True);
        var guesses = Enumerable.Range(0, 15).Select(guess => TryAsync($"{guess}")).ToArray();
        await Assert.ThrowsAsync<CallerRefusedException>(() => TryAsync("another"));
        await Assert.ThrowsAsync<CallerRefusedException>(() => TryAsync("right")); // No free check of a guess.

        // Buckets are chosen by a randomized hash, so one address may share the guesser's.
        var others = await Task.WhenAll(
            Enumerable.Range(2, 20)
                .Select(address => Record.ExceptionAsync(() => TryAsync("right", address)).AsTask()));
        Assert.InRange(others.Count(failure => failure is null), 17, 20);
        time.Advance(TimeSpan.FromMilliseconds(500));
        Assert.True(await TryAsync("right"));
        Assert.All(await Task.WhenAll(guesses), Assert.False);
    }

    [Fact]
    public async Task A_full_queue_refuses_only_the_address_that_filled_it()
    {
        var queue = new HashQueue();
        using var release = new ManualResetEventSlim();
        var burst = Enumerable.Range(0, 128).Select(_ => queue.RunAsync(1, release.WaitHandle.WaitOne)).ToList();
        await Assert.ThrowsAsync<CallerRefusedException>(() => queue.RunAsync(1, () => true));
        burst.Add(queue.RunAsync(2, () => true));
        release.Set();
        Assert.All(await Task.WhenAll(burst), Assert.True);
    }

    [Fact]
    public async Task Bad_names_and_passwords_are_refused_and_browsers_get_no_password_prompt()
    {
        await using var cluster = await StartAsync();
        foreach (var (body, message) in new (object, string)[]
        {
            (new { name = "a", password = new string('é', 37) }, "exceeds 72 bytes"),
            (new { name = "a\n", password = "x" }, "control"), (new { name = "" }, "user name is empty"),
            (new { name = new string('a', 70_000) }, "bytes"), (new { name = "a", hashedPassword = "eA==" }, "bcrypt"),
        })
        {
            var (status, text) = await cluster.AskAsync(Root, "POST /v3/auth/user/add", body);
            Assert.True(status == 400 && text.Contains(message, StringComparison.Ordinal), text);
        }

        await cluster.AdminAsync("user/add", new { name = "cn", options = new { no_password = true } });
        using var program = await cluster.SendAsync(Basic("cn", ""), "GET /");
        using var browser = await cluster.SendAsync(null, "GET /", null, 1, ("Accept-Language", "en"));
        Assert.Equal(["Basic", "Bearer"], program.Headers.WwwAuthenticate.Select(challenge => challenge.Scheme));
        Assert.Equal(["Bearer"], browser.Headers.WwwAuthenticate.Select(challenge => challenge.Scheme));
    }

    [Fact]
    public async Task An_empty_password_admits_nobody_until_it_is_replaced()
    {
        await using var cluster = await StartAsync();
        await cluster.AdminAsync("user/add", new { name = "added", password = "" });
        await cluster.AdminAsync("user/changepw", new { name = "alice", password = "" });
        Assert.Equal(401, await cluster.StatusAsync(Alice, "GET /"));

        await cluster.AdminAsync("user/add", new { name = "imported", hashedPassword = EmptyHash() });
        foreach (var name in (string[])["added", "alice", "imported"])
        {
            var login = new { name, password = "" };
            Assert.Equal(401, await cluster.StatusAsync(Basic(name, ""), "GET /"));
            Assert.Equal(401, await cluster.StatusAsync(null, "POST /v1/auth/login", login));
            Assert.Contains(
                "authentication failed", (await cluster.AskAsync(null, "POST /v3/auth/authenticate", login)).Text);

            await cluster.AdminAsync("user/changepw", new { name, password = PasswordOf(name) });
            Assert.Equal(200, await cluster.StatusAsync(Basic(name), "GET /"));
        }
    }

    [Fact]
    public async Task A_common_name_is_a_user_except_over_json_and_for_other_sites()
    {
        using var certificates = new TestCertificates();
        await using var cluster = await StartAsync(
            1, options => options with { ClientTls = options.ClientTls with { DemandsCertificate = true } },
            certificates: certificates);
        Assert.Equal(403, await cluster.StatusAsync(null, "GET /"));
        Assert.Equal(403, await GatewayStatusAsync("/dashboard/v3", "same-origin")); // The name is no user's yet.
        await cluster.AdminAsync("user/add", new { name = "client", password = "" }); // As etcd's own tests do.
        await cluster.AdminAsync("user/grant", new { user = "client", role = "app" });
        await cluster.AdminAsync("user/changepw", new { name = "alice", hashedPassword = EmptyHash() });

        Assert.Equal(200, await cluster.StatusAsync(null, "GET /"));
        Assert.Equal(400, await cluster.StatusAsync(null, "POST /v3/maintenance/status", new { }));
        Assert.Equal(401, (await cluster.AskAsync(null, "GET /", null, 1, ("Sec-Fetch-Site", "cross-site"))).Status);
        Assert.Equal(200, await GatewayStatusAsync("/dashboard/v3", "same-origin"));
        Assert.Equal(400, await GatewayStatusAsync("/dashboard/v3", "same-site"));
        Assert.Equal(400, await GatewayStatusAsync("/v3", "same-origin"));
        Assert.Equal(400, await cluster.StatusAsync(null, "POST /dashboard/v3/maintenance/status", new { }));
        var detour = new Uri(
            $"{cluster.Nodes.Url(1, "/v3/")}../dashboard/v3/maintenance/status",
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true });
        using var request = new HttpRequestMessage(HttpMethod.Post, detour) { Content = new StringContent("{}") };
        request.Headers.Add("Sec-Fetch-Site", "same-origin");
        using var response = await cluster.Nodes.Http.SendAsync(request, TestContext.Current.CancellationToken);
        Assert.Equal(400, (int)response.StatusCode);
        using var alice = new EtcdClient(cluster.Nodes.Url(1, "/"), TlsClient.Open(certificates.Issue("alice")));
        using var nameless =
            new EtcdClient(cluster.Nodes.Url(1, "/"), TlsClient.Open(certificates.Issue("o", "O=root")));
        await alice.PutAsync("app/a", "1");
        Assert.Equal("etcdserver: permission denied", (await EtcdClient.FailureOfAsync(alice.GetAsync("b"))).Detail);
        Assert.Equal(
            "etcdserver: user name is empty", (await EtcdClient.FailureOfAsync(nameless.GetAsync("b"))).Detail);

        async Task<int> GatewayStatusAsync(string prefix, string site) =>
            (await cluster.AskAsync(null, $"POST {prefix}/maintenance/status", new { }, 1, ("Sec-Fetch-Site", site)))
            .Status;
    }

    [Theory]
    [InlineData("CN=broker", GrpcStatusCode.PermissionDenied)]
    [InlineData("O=shop", GrpcStatusCode.InvalidArgument)]
    public async Task A_trusted_certificate_of_no_user_gets_only_the_status_and_members_over_grpc(
        string subject, GrpcStatusCode refusal)
    {
        using var certificates = new TestCertificates();
        await using var cluster = await StartAsync(
            1, options => options with { ClientTls = options.ClientTls with { DemandsCertificate = true } },
            certificates: certificates);
        using var host = new EtcdClient(cluster.Nodes.Url(1, "/"), TlsClient.Open(certificates.Issue("h", subject)));

        Assert.NotEqual(0UL, (await host.StatusAsync()).Leader);
        Assert.Single((await MembersAsync()).Members);

        Assert.Equal(refusal, (await EtcdClient.FailureOfAsync(host.GetAsync("a"))).Code);
        Assert.Equal(refusal, (await EtcdClient.FailureOfAsync(host.GrantAsync(60))).Code);
        Assert.Equal(
            GrpcStatusCode.Unauthenticated, (await EtcdClient.FailureOfAsync(MembersAsync(("token", "old")))).Code);
        Assert.Equal(400, await cluster.StatusAsync(null, "POST /v3/cluster/member/list", new { }));
        foreach (var route in (string[])["/", "/v1/members", "/v1/nodes", "/dashboard/backups"])
        {
            Assert.Equal(403, await cluster.StatusAsync(null, $"GET {route}"));
        }

        Task<MemberListResponse> MembersAsync(params (string, string)[] metadata) => host.Grpc.UnaryAsync(
            "/etcdserverpb.Cluster/MemberList", new MemberListRequest { Linearizable = true },
            MemberListResponse.Parser, metadata);
    }

    [Fact]
    public async Task A_stored_empty_password_admits_nobody_and_is_logged_once()
    {
        using var logs = new Peers.RecordingLoggers();
        var passwords = new Passwords(4, logs, TimeProvider.System);
        var empty = await passwords.HashAsync("", null);
        var set = await passwords.HashAsync("set", null);

        Assert.False(await passwords.VerifyAsync("alice", set, "", null));
        Assert.True(await passwords.VerifyAsync("alice", set, "set", null));
        foreach (var same in (string[])["", "", "\0", new string('\0', Passwords.BytesMax) + "ignored"])
        {
            Assert.False(await passwords.VerifyAsync("old", empty, same, null));
        }

        Assert.Contains("\"old\", whose stored password is empty", Assert.Single(logs.Messages));
    }

    [Theory]
    [InlineData("CORRUPT")]
    [InlineData("NOSPACE")]
    public async Task Root_can_log_in_to_clear_an_alarm(string alarm)
    {
        await using var cluster = await StartAsync();
        await cluster.OkAsync(Root, "POST /v3/maintenance/alarm", new { action = "ACTIVATE", alarm });
        var token = await cluster.LogInAsync("root");
        await cluster.OkAsync(token, "POST /v3/maintenance/alarm", new { action = "DEACTIVATE", alarm });
        Assert.Equal(204, await cluster.StatusAsync(token, "PUT /v1/kv/a", 1));
    }

    [Fact]
    public async Task Joining_needs_the_root_role()
    {
        await using var cluster = await StartAsync();
        await using var spare = new TestCluster(2);
        var options = spare.Options(2);
        Task JoinAsync(string user, string? password) => spare.StartAsync(options with
        {
            InitialCluster = [.. options.InitialCluster.Where(member => member.Name == "n2")],
            JoinUrls = [cluster.Nodes.Url(1, "/")],
            Auth = new() { JoinUser = user, JoinPassword = password },
        });

        foreach (var password in new[] { null, PasswordOf("alice") })
        {
            var refusal = await Assert.ThrowsAsync<IOException>(() => JoinAsync("alice", password));
            Assert.Contains("--join-user", refusal.Message, StringComparison.Ordinal);
        }

        await JoinAsync("root", PasswordOf("root"));
        await spare.GetUntilAsync(2, "/readyz", 200);
        Assert.Equal(401, (await spare.GetAsync(2, "/v1/kv/a")).Status);
    }

    /// <summary>What etcd stores for an empty password, in the form of its API.</summary>
    private static string EmptyHash() =>
        Convert.ToBase64String(System.Text.Encoding.ASCII.GetBytes(BCrypt.Net.BCrypt.HashPassword("", 4)));
}
