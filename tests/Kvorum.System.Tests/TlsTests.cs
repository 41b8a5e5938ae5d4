using System.Net;
using System.Net.Sockets;
using Kvorum.Client;
using Kvorum.Server;
using Kvorum.Server.Security;
using Kvorum.Server.Tests.Security;

namespace Kvorum.SystemTests;

/// <summary>'serve' and the client commands over TLS, as real processes.</summary>
[Trait("Campaign", "sample")]
public sealed class TlsTests
{
    [Fact]
    public async Task A_node_serves_its_client_commands_over_tls_and_says_what_is_missing()
    {
        using var directory = new TemporaryDirectory();
        using var root = new TestCertificates("Root");
        using var ours = new TestCertificates(parent: root); // The trust files hold the intermediate CA alone.
        var (files, client) = (ours.Issue("node"), ours.Issue("client"));
        var port = FreePorts.Block(2);
        var url = $"https://127.0.0.1:{port}";
        using var node = KvorumProcess.Start(
            "serve", "--data-dir", directory.At("data"), "--listen-client-urls", url,
            "--listen-peer-urls", $"https://127.0.0.1:{port + 1}",
            "--cert-file", files.CertificatePath!, "--key-file", files.KeyPath!,
            "--trusted-ca-file", ours.RootPath, "--client-cert-auth",
            "--peer-cert-file", files.CertificatePath!, "--peer-key-file", files.KeyPath!,
            "--peer-trusted-ca-file", ours.RootPath, "--peer-client-cert-auth");

        string[] tls = ["--endpoints", url, "--cacert", ours.RootPath];
        string[] mutual = [.. tls, "--cert", client.CertificatePath!, "--key", client.KeyPath!, "--timeout", "30s"];
        using var put = await KvorumProcess.RunAsync(["put", "a", "b", .. mutual]);
        Assert.Equal((0, "OK"), (put.ExitCode, put.Output));
        using var status = await KvorumProcess.RunAsync(["status", .. mutual]);
        Assert.Equal(0, status.ExitCode);
        Assert.Equal("b", await GetWithLibraryTlsAsync(url, client));
        var refused = await Assert.ThrowsAsync<HttpRequestException>(
            () => GetWithLibraryTlsAsync(url, client with { TrustedCaPath = root.RootPath }));
        Assert.Contains("was issued by CN=Test CA", refused.GetBaseException().Message, StringComparison.Ordinal);

        using var unshown = await KvorumProcess.RunAsync(["get", "a", .. tls]);
        Assert.Equal(4, unshown.ExitCode);
        using var trusting = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [new Uri(url)],
            Tls = TlsClient.Open(new TlsFiles { TrustedCaPath = ours.RootPath }),
        });
        var attempt = await trusting.SendToAsync(
            new Uri(url), RestRequest.Get("/"), Wait.Usual, CancellationToken.None);
        Assert.Contains("client certificate (KvorumClientOptions.Tls)", attempt.Problem, StringComparison.Ordinal);
        using var untrusting = await KvorumProcess.RunAsync(["put", "a", "c", "--endpoints", url]);
        Assert.Equal(4, untrusting.ExitCode); // Refused before anything was sent.
        Assert.Contains("which this system does not trust", untrusting.Errors, StringComparison.Ordinal);
        Assert.Contains("--cacert FILE", untrusting.Errors, StringComparison.Ordinal);
        using var migration = await KvorumProcess.RunAsync(["migrate", "--from", url, .. mutual[..^1], "5s"]);
        Assert.Equal(4, migration.ExitCode);
        Assert.Contains("--from-cacert FILE", migration.Errors, StringComparison.Ordinal);

        node.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await node.WaitForExitAsync(Wait.Usual));
        Assert.Contains("no certificate, and --client-cert-auth requires one", node.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_open_watch_says_that_its_certificate_is_no_longer_accepted()
    {
        using var directory = new TemporaryDirectory();
        using var ours = new TestCertificates();
        using var others = new TestCertificates("Other");
        var (files, client) = (ours.Issue("node"), ours.Issue("client"));
        var (port, trusted) = (FreePorts.Block(2), directory.At("trusted.crt"));
        var url = $"https://127.0.0.1:{port}";
        File.Copy(ours.RootPath, trusted);
        using var node = KvorumProcess.Start(
            "serve", "--data-dir", directory.At("data"), "--listen-client-urls", url,
            "--listen-peer-urls", $"http://127.0.0.1:{port + 1}",
            "--cert-file", files.CertificatePath!, "--key-file", files.KeyPath!, "--trusted-ca-file", trusted);
        using var watch = KvorumProcess.Start(
            "watch", "a", "--endpoints", url, "--timeout", "30s",
            "--cacert", ours.RootPath, "--cert", client.CertificatePath!, "--key", client.KeyPath!);
        await SaysAsync("Watching from revision");

        File.Copy(others.RootPath, trusted, overwrite: true);
        await SaysAsync($"{url}: the node rejected the client certificate");
        File.Copy(ours.RootPath, trusted, overwrite: true);
        await SaysAsync("Watch reconnected");

        Task SaysAsync(string text) =>
            Wait.UntilAsync(text, Wait.Usual, () => watch.Errors.Contains(text, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_write_whose_handshake_does_not_end_was_surely_not_applied()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        var url = new Uri($"https://127.0.0.1:{((IPEndPoint)silent.LocalEndpoint).Port}");
        using var client = new KvorumClient(url.ToString());

        var attempt = await client.SendToAsync(
            url, RestRequest.Write(HttpMethod.Put, "/v1/kv/a", null), TimeSpan.FromSeconds(1), CancellationToken.None);

        Assert.Equal(AttemptOutcome.NoEffect, attempt.Outcome);
        Assert.Equal("no connection within 1.0 s", attempt.Problem);
    }

    [Fact]
    public async Task Clear_text_for_the_network_is_refused_unless_it_is_allowed_and_then_told()
    {
        using var directory = new TemporaryDirectory();
        var port = FreePorts.Block(2);
        string[] serve =
        [
            "serve", "--data-dir", directory.At("data"), "--listen-client-urls", $"http://0.0.0.0:{port}",
            "--advertise-client-urls", $"http://127.0.0.1:{port}", "--listen-peer-urls", $"http://127.0.0.1:{port + 1}",
        ];
        using var refused = await KvorumProcess.RunAsync(serve);
        Assert.Equal(2, refused.ExitCode);
        Assert.Contains("with a certificate, or set --allow-insecure", refused.Errors, StringComparison.Ordinal);

        using var allowed = KvorumProcess.Start([.. serve, "--allow-insecure"]);
        using var put = await KvorumProcess.RunAsync(
            ["put", "a", "b", "--endpoints", $"http://127.0.0.1:{port}", "--timeout", "30s"]);
        Assert.Equal(0, put.ExitCode);
        allowed.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await allowed.WaitForExitAsync(Wait.Usual));
        Assert.Contains("is unencrypted, as permitted by --allow-insecure", allowed.Errors, StringComparison.Ordinal);
    }

    private static async Task<string> GetWithLibraryTlsAsync(string url, TlsFiles files)
    {
        using var http = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            SslOptions = KvorumTls.FromFiles(files.TrustedCaPath, files.CertificatePath, files.KeyPath),
        });
        return await http.GetStringAsync(new Uri($"{url}/v1/kv/a"), TestContext.Current.CancellationToken);
    }
}
