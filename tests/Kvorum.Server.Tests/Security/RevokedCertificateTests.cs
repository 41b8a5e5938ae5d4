using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Lab;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Security;

/// <summary>Which certificates a revocation list names, and what happens to their open connections.</summary>
public sealed class RevokedCertificateTests : IDisposable
{
    private readonly TestCertificates _certificates = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("CN=Issuer", true)] // A client of the intermediate CA with the CA's own serial number.
    [InlineData("CN=Test CA", false)] // The intermediate CA itself.
    [InlineData("CN=test  ca", false)]
    public async Task A_serial_number_counts_only_with_its_issuer(string issuer, bool enters)
    {
        using var intermediate = new TestCertificates("Issuer", _certificates); // Its serial number is 1.
        var both = _certificates.Write("both.crt", Text(intermediate.RootPath) + Text(_certificates.RootPath));
        var files = intermediate.Issue("node") with
        {
            TrustedCaPath = both,
            RevocationsPath = _certificates.Write("crl", Pem(ListOf(issuer, [1]))),
        };
        using var logs = new RecordingLoggers();
        using var credentials = new LiveCredentials(files, TlsFlags.Clients, logs, TimeProvider.System);
        var entering = new TlsPair(TlsPort.Clients, credentials, logs)
            .EnterAsync(TlsClient.Open(intermediate.Issue("bob")));
        var error = await Record.ExceptionAsync(async () => await (await entering).DisposeAsync());
        Assert.Equal(enters, error is null);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_file_holds_the_lists_of_several_issuers(bool isPem)
    {
        byte[][] lists = [ListOf("CN=A", [1]), ListOf("CN=Empty"), ListOf("CN=B", [2])];
        var path = _certificates.Write("crl", string.Concat(lists.Select(Pem)));
        if (!isPem)
        {
            File.WriteAllBytes(path, [.. lists.SelectMany(list => list)]);
        }

        var entries = RevocationList.Read("crl", path).Entries();
        Assert.Equal(["CN=A 1", "CN=B 2"], entries.Select(entry => $"{entry.Issuer} {entry.Serial}").Order());
    }

    [Theory]
    [InlineData("revoked")]
    [InlineData("revoked, with a bad key file")]
    [InlineData("CA removed")]
    public async Task An_open_watch_ends_with_its_certificate_and_others_go_on(string how)
    {
        using var other = new TestCertificates("Other CA");
        await using var cluster = new TestCluster(1, _certificates);
        var trust = _certificates.Write("trust.crt", Text(_certificates.RootPath) + Text(other.RootPath));
        var list = _certificates.Write("crl", Pem(ListOf("CN=Other CA")));
        var options = cluster.Options(1);
        await cluster.StartAsync(
            options with { ClientTls = options.ClientTls with { TrustedCaPath = trust, RevocationsPath = list } });
        await cluster.GetUntilAsync(1, "/readyz", 200);
        var alice = other.Issue("alice") with { TrustedCaPath = _certificates.RootPath };
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = TlsClient.Open(alice) });
        using var ended = await WatchAsync(cluster, http);
        using var kept = await WatchAsync(cluster, cluster.Http);

        if (how.EndsWith("key file", StringComparison.Ordinal))
        {
            _certificates.Write("n1.key", "no key");
        }

        Replace(how == "CA removed" ? (trust, Text(_certificates.RootPath)) : (list, Revoking("CN=Other CA", alice)));
        await Assert.ThrowsAnyAsync<IOException>(
            () => ended.ReadToEndAsync(Cancel).WaitAsync(TestNode.Patience, Cancel));
        await Assert.ThrowsAsync<HttpRequestException>(() => http.GetAsync(cluster.Url(1, "/"), Cancel));
        using var value = new StringContent("after");
        using var put = await cluster.Http.PutAsync(cluster.Url(1, "/v1/kv/k"), value, Cancel);
        Assert.Contains("YWZ0ZXI=", await kept.ReadLineAsync(Cancel), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Both_connections_with_a_revoked_peer_end()
    {
        await using var cluster = new TestCluster(2, _certificates);
        var list = _certificates.Write("crl", Pem(ListOf("CN=Test CA")));
        var (first, second) = (cluster.Options(1), cluster.Options(2));
        var server = await cluster.StartAsync(first with { PeerTls = first.PeerTls with { RevocationsPath = list } });
        await cluster.StartAsync(second);
        await cluster.GetUntilAsync(1, "/readyz", 200);

        Replace((list, Revoking("CN=Test CA", second.PeerTls)));
        await cluster.Logs.WaitForAsync("Closed the connection with a peer at");
        await cluster.Logs.WaitForAsync("Closed the connection with the peer at https://");
        await cluster.Logs.WaitForAsync("Refused a peer at");
        await cluster.Logs.WaitForAsync("is revoked by --peer-crl-file. Retrying");
        await LabCluster.WaitAsync("no leader", () => server.Node.Status.Leader is null);
    }

    public void Dispose() => _certificates.Dispose();

    private static async Task<StreamReader> WatchAsync(TestCluster cluster, HttpClient http)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, cluster.Url(1, "/v3/watch"));
        request.Content = new StringContent("""{"create_request":{"key":"aw=="}}""");
        var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancel);
        var lines = new StreamReader(await response.Content.ReadAsStreamAsync(Cancel));
        Assert.Contains("created", await lines.ReadLineAsync(Cancel), StringComparison.Ordinal);
        return lines;
    }

    private static void Replace((string Path, string Text) file)
    {
        File.WriteAllText($"{file.Path}.new", file.Text);
        File.Move($"{file.Path}.new", file.Path, overwrite: true);
    }

    private static string Text(string path) => File.ReadAllText(path);

    private static string Pem(byte[] list) => $"{PemEncoding.WriteString("X509 CRL", list)}\n";

    private static string Revoking(string issuer, TlsFiles files)
    {
        using var certificate = X509CertificateLoader.LoadCertificateFromFile(files.CertificatePath ?? "");
        return Pem(ListOf(issuer, certificate.SerialNumberBytes.ToArray()));
    }

    private static byte[] ListOf(string issuer, byte[]? serial = null)
    {
        var list = new CertificateRevocationListBuilder();
        if (serial is not null)
        {
            list.AddEntry(serial);
        }

        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return list.Build(
            new X500DistinguishedName(issuer), X509SignatureGenerator.CreateForECDsa(key), 1,
            DateTimeOffset.UtcNow.AddDays(1), HashAlgorithmName.SHA256,
            X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier([1]));
    }
}
