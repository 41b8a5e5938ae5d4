using System.Collections.Concurrent;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Kvorum.Client.Tests;

/// <summary>Logins and refusals, against a scripted gRPC server that issues the tokens t1, t2 and so on.</summary>
public sealed class LoginTests : IAsyncLifetime
{
    private const string InvalidToken = "16 etcdserver: invalid auth token";
    private const string WrongPassword = "3 etcdserver: authentication failed, invalid user ID or password";
    private const string Denied = "7 etcdserver: permission denied";
    private const string TimedOut = "14 etcdserver: request timed out";

    private readonly WebApplication _server;
    private readonly ConcurrentQueue<(string Method, string Token)> _calls = new();

    /// <summary>From a method and a token to "CODE MESSAGE", or to null for success.</summary>
    private Func<string, string, string?> _error = (_, _) => null;

    public LoginTests()
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0").ConfigureKestrel(
            kestrel => kestrel.ConfigureEndpointDefaults(listener => listener.Protocols = HttpProtocols.Http2));
        _server = builder.Build();
        _server.Run(ServeAsync);
    }

    [Fact]
    public async Task Concurrent_calls_share_the_first_login_and_each_renewal()
    {
        using var client = Connect();
        foreach (var logins in (int[])[1, 2])
        {
            _error = (method, token) => method == "Range" && token != $"t{logins}" ? InvalidToken : null;

            await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => client.GetAsync("k")));

            Assert.Equal(logins, Count("Authenticate"));
        }
    }

    [Fact]
    public async Task A_wrong_password_costs_one_login_and_is_never_printed()
    {
        using var client = Connect();
        _error = (_, _) => WrongPassword;

        var errors = await Task.WhenAll(Enumerable.Range(0, 20).Select(
            _ => Assert.ThrowsAsync<KvorumRefusedException>(() => client.PutAsync("k", "v"))));

        Assert.Single(_calls);
        Assert.All(errors, error => Assert.Equal("Unauthenticated", error.Reason));
        Assert.DoesNotContain("s3cret", $"{errors[0]} {client.Options}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Renewals_are_limited_when_every_token_is_rejected()
    {
        using var client = Connect();
        _error = (method, _) => method == "Authenticate" ? null : InvalidToken;

        await Assert.ThrowsAsync<KvorumRefusedException>(() => client.GetAsync("k"));
        await Assert.ThrowsAsync<KvorumRefusedException>(() => client.SaveSnapshotAsync(Stream.Null));

        // The snapshot's first attempt sends the password and needs no login.
        Assert.Equal(Login.RenewalsMax + 1 + Login.RenewalsMax, Count("Authenticate"));
    }

    [Theory]
    [InlineData("Put", Denied)]
    [InlineData("Put", InvalidToken)]
    [InlineData("Put", "9 kvorum: sequence reused: a different request already used this number")]
    [InlineData("RoleAdd", "9 etcdserver: role name already exists")]
    public async Task A_refusal_after_a_timeout_leaves_the_outcome_unknown(string write, string refusal)
    {
        using var client = Connect();
        _error = (method, _) => Count(write) switch
        {
            0 => null,
            1 => TimedOut,
            _ => method == write ? refusal : WrongPassword,
        };

        var error = await Assert.ThrowsAsync<KvorumOutcomeUnknownException>(
            () => write == "Put" ? client.PutAsync("k", "v") : client.Auth.AddRoleAsync("r"));

        Assert.IsType<KvorumRefusedException>(error.InnerException);
    }

    [Theory]
    [InlineData(TimedOut)]
    [InlineData("8 etcdserver: too many requests")]
    public async Task A_failed_login_is_retried_and_does_not_make_the_write_uncertain(string failure)
    {
        using var client = Connect();
        _error = (method, _) => _calls.Count == 1 ? failure : method == "RoleAdd" ? Denied : null;

        var error = await Assert.ThrowsAsync<KvorumRefusedException>(() => client.Auth.AddRoleAsync("r"));

        Assert.Equal("PermissionDenied", error.Reason);
    }

    [Fact]
    public async Task A_local_read_needs_no_login()
    {
        using var client = Connect();

        await client.GetAsync("k", new ReadOptions { Consistency = ReadConsistency.Local });

        // The health check shows that this is not etcd, which would log the password.
        Assert.Equal([("Check", ""), ("Range", "Basic YWxpY2U6czNjcmV0")], _calls);
    }

    [Fact]
    public async Task A_login_at_a_stalled_node_does_not_block_one_at_another()
    {
        using var silent = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0);
        silent.Start();
        using var client = Connect();
        using var stalled = new Endpoint(new Uri($"http://{silent.LocalEndpoint}"), address: null, client.Options);
        using var healthy = new Endpoint(client.Options.Endpoints[0], address: null, client.Options);
        var login = new Login(client.Options);
        var pending = login.TokenAsync(stalled, default);

        Assert.Equal("t1", await login.TokenAsync(healthy, default));
        Assert.False(pending.IsCompleted);

        silent.Stop();
        await Assert.ThrowsAsync<AttemptFailedException>(() => pending);
        Assert.Equal("t1", await login.TokenAsync(healthy, default));
    }

    [Fact]
    public async Task A_connection_that_is_reset_at_once_fails_like_any_lost_one()
    {
        using var listener = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0);
        listener.Start();
        _ = Task.Factory.StartNew(Reset, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        using var client = Connect();
        using var endpoint = new Endpoint(new Uri($"http://{listener.LocalEndpoint}"), address: null, client.Options);
        var login = new Login(client.Options);

        for (var attempt = 0; attempt < 200; attempt++)
        {
            await Assert.ThrowsAnyAsync<IOException>(() => login.TokenAsync(endpoint, default));
        }

        void Reset()
        {
            while (true)
            {
                listener.AcceptSocket().Close(timeout: 0); // Throws when the listener stops.
            }
        }
    }

    [Theory]
    [InlineData("https://a", "http://b,https://b", "https://b")]
    [InlineData("http://a", "http://localhost,http://0.0.0.0,http://[::],http://b", "http://b")]
    [InlineData("http://127.0.0.1", "http://b,http://localhost", "http://localhost")]
    [InlineData("http://127.0.0.1", "http://b", "http://b")]
    public void The_password_goes_only_to_advertised_URLs_like_the_given_ones(string given, string all, string safe)
    {
        var options = new KvorumClientOptions { Endpoints = [new Uri(given)], User = "alice" };

        Assert.Equal([new Uri(safe)], options.SafeAmong([.. KvorumClientOptions.ParseEndpoints(all)]));
    }

    public async ValueTask InitializeAsync() => await _server.StartAsync();

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private int Count(string method) => _calls.Count(call => call.Method == method);

    private KvorumClient Connect() => new(new KvorumClientOptions
    {
        Endpoints = [new Uri(_server.Urls.Single())],
        Timeout = TimeSpan.FromMinutes(1),
        PingInterval = TimeSpan.FromMinutes(1),
        Time = new TestClock(),
        User = "alice",
        Password = "s3cret",
    });

    private async Task ServeAsync(HttpContext http)
    {
        await http.Request.Body.CopyToAsync(Stream.Null);
        var (method, token) = ($"{http.Request.Path}".Split('/')[^1], $"{http.Request.Headers.Authorization}");
        _calls.Enqueue((method, token));
        var error = http.Request.Headers["kvorum-sequence"] == "0" ? "3 kvorum-session" : _error(method, token);
        var status = (error ?? "0 ok").Split(' ', 2);
        http.Response.Headers["grpc-status"] = status[0];
        http.Response.Headers["grpc-message"] = status[1];
        if (status[0] == "0")
        {
            // Field 2 with the token, or field 1 with an empty header.
            var issued = Encoding.ASCII.GetBytes($"t{Count(method)}");
            byte[] message = method == "Authenticate" ? [0x12, (byte)issued.Length, .. issued] : [0x0A, 0];
            await http.Response.Body.WriteAsync((byte[])[0, 0, 0, 0, (byte)message.Length, .. message]);
        }
    }
}
