using System.CommandLine;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Tests.Security;

namespace Kvorum.SystemTests.Commands;

public sealed class ConnectionTests
{
    [Fact]
    public async Task The_timeout_of_a_command_limits_its_handshake()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        var options = OptionsOf(silent, "--timeout", "50ms") with { PingInterval = Timeout.InfiniteTimeSpan };
        using var endpoint = new Endpoint(options.Endpoints[0], address: null, options);

        // No other limit is left that could end the attempt.
        var attempt = await endpoint.SendAsync(RestRequest.Get("/"), null, Timeout.InfiniteTimeSpan, default)
            .WaitAsync(Wait.Usual);

        Assert.Equal(AttemptOutcome.NoEffect, attempt.Outcome);
        Assert.Equal(TimeSpan.FromSeconds(30), OptionsOf(silent, "--timeout", "30s").ConnectTimeout);
    }

    [Fact]
    public async Task A_client_certificate_is_suggested_only_until_the_node_has_responded()
    {
        using var authority = new TestCertificates();
        var files = authority.Issue("node");
        using var certificate = X509Certificate2.CreateFromPemFile(files.CertificatePath!, files.KeyPath);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var options = OptionsOf(listener, "--cacert", authority.RootPath, "--timeout", "60s");
        using var endpoint = new Endpoint(options.Endpoints[0], address: null, options);

        Assert.Contains("certificate (--cert and --key)", await ProblemAsync("broken\r\n"u8.ToArray()));
        Assert.Empty(await ProblemAsync("HTTP/1.1 204 OK\r\nConnection: close\r\n\r\n"u8.ToArray()));
        Assert.DoesNotContain("certificate", await ProblemAsync("broken\r\n"u8.ToArray()));

        async Task<string> ProblemAsync(byte[] response)
        {
            var attempt = endpoint.SendAsync(RestRequest.Get("/"), null, Wait.Usual, default);
            using var connection = await listener.AcceptTcpClientAsync().WaitAsync(Wait.Usual);
            await using var tls = new SslStream(connection.GetStream());
            await tls.AuthenticateAsServerAsync(certificate);
            await tls.ReadAtLeastAsync(new byte[1024], 1);
            await tls.WriteAsync(response);
            return (await attempt).Problem;
        }
    }

    [Theory]
    [InlineData("--endpoints=http://a:1", "http://a:1/")]
    [InlineData("--endpoints=https://a:1,http://b:2 --cacert=ca", null)]
    [InlineData("--endpoints=http://127.0.0.1:1 --cert=own", null)]
    [InlineData("--endpoints=a:1,http://b:2 --cacert=ca --allow-plaintext", "https://a:1/ http://b:2/")]
    [InlineData("--cacert=ca", "https://127.0.0.1:2379/")]
    public void Plaintext_beside_certificates_must_be_asked_for(string flags, string? expected)
    {
        var (command, options) = (new Command("get"), new ClientOptions());
        options.AddTo(command);
        var parsed = command.Parse(flags.Split(' '));

        if (expected is null)
        {
            var error = Assert.Throws<Kvorum.Commands.UsageException>(() => options.Endpoints(parsed));
            Assert.Contains("--allow-plaintext", error.Message, StringComparison.Ordinal);
        }
        else
        {
            Assert.Equal(expected, string.Join(' ', options.Endpoints(parsed)));
        }
    }

    private static KvorumClientOptions OptionsOf(TcpListener node, params string[] flags)
    {
        var (command, options) = (new Command("get"), new ClientOptions());
        options.AddTo(command);
        var parsed = command.Parse(flags);
        return options.Read(parsed, [new Uri($"https://{node.LocalEndpoint}")], options.Timeout(parsed));
    }
}
