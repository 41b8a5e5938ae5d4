using Kvorum.Server.Mirror;
using Kvorum.Server.Tests.Peers;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Server.Tests.Mirror;

/// <summary>TLS, ACL users, and pipelining and errors, against a real server.</summary>
public sealed class RedisConnectionTests : IDisposable
{
    /// <summary>As in docs/guide/mirror.md.</summary>
    private const string Rules = "on >s3cret ~app:* +ping +select +info +scan +watch +multi +exec +get +mget +getrange "
        + "+exists +set +mset +del +pexpire +rpush +lrange";

    private readonly TestCertificates _authority = new();
    private readonly int _tlsPort = TestNode.FreePorts(1)[1];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_mirror_runs_over_mutual_tls_as_a_user_with_the_documented_permissions()
    {
        await using var redis = await StartTlsAsync(_authority.Issue("redis"));
        await redis.AskAsync(["ACL", "SETUSER", "mirror", .. Rules.Split(' ')]);
        await using var cluster = await MirrorCluster.StartAsync(
            $"rediss://mirror:s3cret@localhost:{_tlsPort}?prefix=app:&lists=true&{Query(_authority.Issue("node"))}");
        await cluster.PutAsync("list", """["a"]""");
        await cluster.PutAsync("empty", "");
        await cluster.CaughtUpAsync();
        Assert.Equal("", await redis.GetAsync("app:empty"));
        Assert.Equal(0, (await cluster.CompareAsync()).Repaired);
        Assert.Empty((await redis.AskAsync("ACL", "LOG")).Items);

        await redis.AskAsync("ACL", "SETUSER", "mirror", "-rpush");
        await cluster.PutAsync("list", """["b"]""");
        await cluster.Logs.WaitForAsync("NOPERM");
        Assert.Equal("a", (await redis.AskAsync("LINDEX", "app:list", "0")).Text); // Its DEL was discarded too.
        var (_, status) = await cluster.GetAsync(1, "/");
        Assert.Contains($"rediss://localhost:{_tlsPort}/0", status, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", status + string.Concat(cluster.Logs.Messages), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Tls_failures_name_their_cause_and_replaced_files_are_read()
    {
        await using var redis = await StartTlsAsync(_authority.Issue("redis"));
        using var other = new TestCertificates("Other CA");
        var address = $"127.0.0.1:{_tlsPort}";
        await AssertRejectedAsync($"redis://{address}", "use rediss://");
        await AssertRejectedAsync($"rediss://{address}", "CN=Test CA");
        await AssertRejectedAsync($"rediss://{address}?cacert={other.RootPath}", "CN=Test CA");
        await AssertRejectedAsync($"rediss://{address}?cacert={_authority.RootPath}", "client certificate");

        var url = $"rediss://{address}?{Query(_authority.Issue("node", fromDays: -9, untilDays: -2))}";
        await AssertRejectedAsync(url, "client certificate");
        _authority.Issue("node");
        using var connection = await ConnectAsync(url);
        Assert.Equal("PONG", (await connection.AskAsync([new("PING")], Cancel))[0].Text);

        Assert.False(await IsExposedAsync());
        await connection.AskAsync([new("CONFIG", "SET", "tls-auth-clients", "optional")], Cancel);
        Assert.True(await IsExposedAsync());

        ValueTask<bool> IsExposedAsync() =>
            new MirrorExposure(MirrorTarget.Parse(url), () => true, TimeProvider.System).IsExposedAsync(Cancel);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_certificate_for_another_host_is_rejected()
    {
        await using var redis = await StartTlsAsync(_authority.Issue("redis", address: "127.0.0.9"));
        await AssertRejectedAsync(
            $"rediss://127.0.0.1:{_tlsPort}?{Query(_authority.Issue("node"))}", "is for 127.0.0.9, not for 127.0.0.1");
    }

    [Fact]
    public async Task A_missing_certificate_file_fails_at_startup()
    {
        await using var cluster = new Hosting.TestCluster(1);
        var url = $"rediss://127.0.0.1:{_tlsPort}?cacert={_authority.RootPath}.missing";
        var error = await Assert.ThrowsAsync<ArgumentException>(
            () => cluster.StartAsync(cluster.Options(1).With(new MirrorOptions { Url = url })));
        Assert.StartsWith("--mirror cacert: cannot read", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_password_that_redis_echoes_is_not_reported()
    {
        await using var redis = await RedisServer.StartAsync("--rename-command", "AUTH", "");
        await AssertRejectedAsync($"redis://:s3cret@127.0.0.1:{redis.Port}", "unknown command");
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_transaction_spans_windows_in_the_selected_database_and_nothing_reconnects()
    {
        const int Keys = MirrorLimits.PipelinedRequestsMax + 1;
        await using var redis = await RedisServer.StartAsync();
        using var connection = await ConnectAsync(redis.Url + "/3");
        var sets = Enumerable.Range(0, Keys).Select(key => new RedisRequest("SET", key, "x"));
        var responses = await connection.AskAsync(
            [new("MULTI"), .. sets, new("RPUSH", 0, "x"), new("EXEC"), new("SET", "after", "x")], Cancel);

        Assert.StartsWith("WRONGTYPE", responses[^2].Items[^1].Text, StringComparison.Ordinal);
        Assert.True(responses[^2].Items[^1].IsError);
        Assert.Contains($"db3:keys={Keys + 1},", (await redis.AskAsync("INFO")).Text, StringComparison.Ordinal);

        await redis.AskAsync("CLIENT", "KILL", "TYPE", "normal");
        await Assert.ThrowsAsync<MirrorException>(() => connection.AskAsync([new("PING")], Cancel));
        await Assert.ThrowsAsync<MirrorException>(() => connection.AskAsync([new("PING")], Cancel));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Binary_and_numeric_values_keep_their_bytes()
    {
        await using var redis = await RedisServer.StartAsync();
        using var connection = await ConnectAsync(redis.Url);
        byte[][] values = [[], [0xFF, 0, 13, 10], [.. "007"u8], [.. "-0"u8], [.. "+1"u8], [.. "1.0"u8], [.. "12"u8]];
        foreach (var value in values)
        {
            var responses = await connection.AskAsync([new("SET", value, value), new("GET", value)], Cancel);
            Assert.Equal(value, responses[1].Bytes.ToArray());
        }
    }

    [Theory]
    [InlineData("MOVED 7 127.0.0.1:6380", "cluster mode")]
    [InlineData("ASK 7 127.0.0.1:6380", "cluster mode")]
    [InlineData("LOADING Redis is loading the dataset in memory", "still loading")]
    [InlineData("READONLY You can't write against a read only replica.", "READONLY")]
    public void Errors_of_redis_are_explained(string error, string expected) =>
        Assert.Contains(expected, MirrorException.OfRedis(error).Message, StringComparison.Ordinal);

    public void Dispose() => _authority.Dispose();

    private static Task<RedisConnection> ConnectAsync(string url) =>
        RedisConnection.ConnectAsync(MirrorTarget.Parse(url), Cancel);

    private static string Query(TlsFiles files) =>
        $"cacert={files.TrustedCaPath}&cert={files.CertificatePath}&key={files.KeyPath}";

    private static async Task AssertRejectedAsync(string url, string reason)
    {
        var error = await Assert.ThrowsAsync<MirrorException>(() => ConnectAsync(url));
        Assert.True(error.Message.Contains(reason, StringComparison.Ordinal), error.Message);
        Assert.DoesNotContain("s3cret", error.ToString(), StringComparison.Ordinal);
    }

    private Task<RedisServer> StartTlsAsync(TlsFiles files) => RedisServer.StartAsync(
        "--tls-port", $"{_tlsPort}", "--tls-cert-file", $"{files.CertificatePath}",
        "--tls-key-file", $"{files.KeyPath}",
        "--tls-ca-cert-file", _authority.RootPath);
}
