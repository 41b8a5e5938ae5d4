using System.Security.Authentication;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Security;

/// <summary>Who is let in and who is not, on both ends, and what the log says of it.</summary>
public sealed class TlsHandshakeTests : IDisposable
{
    private readonly TestCertificates _ours = new();
    private readonly TestCertificates _foreign = new("Foreign CA");
    private readonly RecordingLoggers _logs = new();

    [Fact]
    public async Task A_client_with_a_certificate_of_the_same_authority_is_let_in()
    {
        var pair = Listen(_ours.Issue("node"));
        await using var entered = await pair.EnterAsync(TlsClient.Open(_ours.Issue("client")));
        Assert.DoesNotContain(_logs.Messages, message => message.Contains("Refused", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("none", "it presented no certificate, and --trusted-ca-file requires one")]
    [InlineData("expired", "its certificate (CN=late) expired on ")]
    [InlineData("early", "its certificate (CN=early) is not valid before ")]
    [InlineData("foreign", "(CN=spy) was issued by CN=Foreign CA, which --trusted-ca-file does not trust")]
    [InlineData("server", "(CN=node2) is not valid for a client: its extended key usage lacks clientAuth")]
    public async Task A_client_that_may_not_enter_is_refused_and_the_log_says_why(string kind, string reason)
    {
        var pair = Listen(_ours.Issue("node"));
        var files = kind switch
        {
            "none" => new TlsFiles(),
            "expired" => _ours.Issue("late", fromDays: -9, untilDays: -2),
            "early" => _ours.Issue("early", fromDays: 2, untilDays: 9),
            "foreign" => _foreign.Issue("spy"),
            _ => _ours.Issue("node2", purposes: TestCertificates.ForServers),
        };

        await Assert.ThrowsAnyAsync<Exception>(
            () => pair.EnterAsync(TlsClient.Open(files with { TrustedCaPath = _ours.RootPath })));

        var message = await _logs.WaitForAsync("Refused a client at ");
        Assert.Contains(reason, message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("expired", "its certificate (CN=node) expired on ")]
    [InlineData("foreign", "its certificate (CN=node) was issued by CN=Foreign CA, which --cacert does not trust")]
    [InlineData("elsewhere", "its certificate is for 192.0.2.7, not for 127.0.0.1")]
    [InlineData("client", "(CN=node) is not valid for a server: its extended key usage lacks serverAuth")]
    public async Task A_node_that_is_not_who_it_should_be_is_refused_by_the_client(string kind, string reason)
    {
        var pair = Listen((kind switch
        {
            "expired" => _ours.Issue("node", fromDays: -9, untilDays: -2),
            "foreign" => _foreign.Issue("node"),
            "elsewhere" => _ours.Issue("node", address: "192.0.2.7"),
            _ => _ours.Issue("node", purposes: TestCertificates.ForClients),
        }) with
        { TrustedCaPath = null });

        var error = await Assert.ThrowsAsync<AuthenticationException>(
            () => pair.EnterAsync(TlsClient.Open(new TlsFiles { TrustedCaPath = _ours.RootPath })));

        Assert.Contains(reason, error.GetBaseException().Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_the_allowed_common_name_is_let_in_where_one_is_set()
    {
        var pair = Listen(_ours.Issue("node") with { AllowedCommonName = "kvorum-peer" });
        await using var entered = await pair.EnterAsync(TlsClient.Open(_ours.Issue("a", name: "kvorum-peer")));

        var someone = TlsClient.Open(_ours.Issue("b", name: "someone"));
        await Assert.ThrowsAnyAsync<Exception>(() => pair.EnterAsync(someone));

        await _logs.WaitForAsync("is for CN=someone, and only the common name kvorum-peer is allowed");

        // Another part of the subject is no common name, and of two it is not known which one counts.
        foreach (var subject in new[] { "OU=kvorum-peer", "CN=someone, CN=kvorum-peer" })
        {
            var other = TlsClient.Open(_ours.Issue("c", name: subject));
            await Assert.ThrowsAnyAsync<Exception>(() => pair.EnterAsync(other));
        }
    }

    [Fact]
    public async Task Clear_text_where_tls_is_spoken_is_told_as_such()
    {
        var pair = Listen(_ours.Issue("node"));
        await using var stream = pair.Connect(out var served);
        await stream.WriteAsync("GET / HTTP/1.1\r\n\r\n"u8.ToArray(), TestContext.Current.CancellationToken);

        await served.WaitAsync(TestNode.Patience, TestContext.Current.CancellationToken);

        await _logs.WaitForAsync("it does not use TLS (check for http:// in place of https://)");
    }

    [Fact]
    public async Task A_handshake_that_does_not_end_is_ended_and_one_too_many_is_closed()
    {
        var credentials = Credentials(_ours.Issue("node"));
        var port = TlsPort.Clients with { HandshakesMax = 1, Timeout = TimeSpan.FromMilliseconds(500) };
        var pair = new TlsPair(port, credentials, _logs);
        await using var silent = pair.Connect(out var silentServed);
        await using var second = pair.Connect(out var secondServed);

        await secondServed.WaitAsync(TestNode.Patience, TestContext.Current.CancellationToken);
        await _logs.WaitForAsync("there are more than 1 unfinished handshakes");
        await silentServed.WaitAsync(TestNode.Patience, TestContext.Current.CancellationToken);
        await _logs.WaitForAsync("no handshake within 0.5 s");

        // Both have given their places back.
        await using var entered = await new TlsPair(port with { Timeout = TestNode.Patience }, credentials, _logs)
            .EnterAsync(TlsClient.Open(_ours.Issue("client")));
    }

    [Fact]
    public async Task More_handshakes_than_may_compute_at_once_all_come_to_their_end()
    {
        var pair = Listen(_ours.Issue("node"));
        var client = _ours.Issue("client");

        var entered = await Task.WhenAll(
            Enumerable.Range(0, 20 * TlsLimits.ComputingMax).Select(_ => pair.EnterAsync(TlsClient.Open(client))));

        foreach (var stream in entered)
        {
            await stream.DisposeAsync();
        }
    }

    public void Dispose()
    {
        _ours.Dispose();
        _foreign.Dispose();
        _logs.Dispose();
    }

    private static LiveCredentials Credentials(TlsFiles files)
    {
        var flags = TlsFlags.Clients;
        return new LiveCredentials(files, flags, TlsCredentials.Parse(PemTexts.Read(files, flags)));
    }

    private TlsPair Listen(TlsFiles files) => new(TlsPort.Clients, Credentials(files), _logs);
}
