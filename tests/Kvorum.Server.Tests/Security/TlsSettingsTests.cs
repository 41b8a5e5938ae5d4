using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Security;

#pragma warning disable CA5398 // The versions are what is tested.

/// <summary>The TLS settings that etcd's flags describe.</summary>
public sealed class TlsSettingsTests : IDisposable
{
    private readonly TestCertificates _certificates = new();
    private readonly RecordingLoggers _logs = new();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_revoked_certificate_is_refused_in_both_directions(bool isPem)
    {
        var (revoked, valid) = (_certificates.Issue("revoked"), _certificates.Issue("valid"));
        var path = WriteRevocations(isPem, revoked);
        Assert.True(await EntersAsync(valid with { RevocationsPath = path }, valid));
        Assert.False(await EntersAsync(valid with { RevocationsPath = path }, revoked));
        Assert.False(await EntersAsync(revoked, valid with { RevocationsPath = path }));
        Assert.True(await EntersAsync(valid with { RevocationsPath = WriteRevocations(isPem) }, revoked));
    }

    [Fact]
    public async Task Checks_that_cannot_take_effect_are_refused()
    {
        var files = _certificates.Issue("node");
        await Assert.ThrowsAsync<ArgumentException>(
            () => EntersAsync(files with { RevocationsPath = files.CertificatePath }, files));
        var open = files with { TrustedCaPath = null };
        TlsFiles[] wrong =
        [
            open with { RevocationsPath = "crl" }, open with { AllowedHostnames = ["a"] },
            files with { AllowedHostnames = ["a b"] }, files with { ClientCertificatePath = "a" },
            new() { IsSelfSigned = true, TrustedCaPath = "ca" },
        ];
        Assert.All(wrong, one => Assert.Throws<ArgumentException>(() => OptionCheck.ValidateTls(one, TlsFlags.Peers)));
    }

    [Theory]
    [InlineData("a,b", null, "b", true)]
    [InlineData("a,b", null, "c", false)]
    [InlineData("a, Inc", null, "a", false)]
    [InlineData(null, "other,localhost", "a", true)]
    [InlineData(null, "127.0.0.1", "a", true)]
    [InlineData(null, "a", "a", false)]
    public async Task Only_allowed_names_enter(string? names, string? hosts, string name, bool enters)
    {
        var server =
            _certificates.Issue("node") with { AllowedCommonName = names, AllowedHostnames = hosts?.Split(',') ?? [] };
        Assert.Equal(enters, await EntersAsync(server, _certificates.Issue(name)));
    }

    [Fact]
    public async Task A_node_connects_with_its_client_certificate()
    {
        var server = _certificates.Issue("server", purposes: TestCertificates.ForServers);
        var client = _certificates.Issue("client", purposes: TestCertificates.ForClients);
        Assert.False(await EntersAsync(server, server));
        Assert.True(await EntersAsync(
            server, server with { ClientCertificatePath = client.CertificatePath, ClientKeyPath = client.KeyPath }));
    }

    [Fact]
    public async Task Versions_and_cipher_suites_are_enforced()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Windows cannot choose cipher suites, and macOS lacks TLS 1.3.");
        var any = _certificates.Issue("node");
        var old = any with { Versions = SslProtocols.Tls12 };
        var aes128 = old with { CipherSuites = [TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256] };
        var aes256 = any with { CipherSuites = [TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384] };
        Assert.False(await EntersAsync(any with { Versions = SslProtocols.Tls13 }, old));
        Assert.True(await EntersAsync(aes256, old));
        Assert.False(await EntersAsync(aes256, aes128));
        Assert.True(await EntersAsync(aes256, any with { Versions = SslProtocols.Tls13 }));
    }

    [Fact]
    public async Task Nodes_with_generated_certificates_form_a_cluster_and_keep_them()
    {
        await using var cluster = new TestCluster(2, _certificates);
        var auto = new TlsFiles { IsSelfSigned = true };
        var options = cluster.Options(1) with { ClientTls = auto, PeerTls = auto };
        await (await cluster.StartAsync(options)).StopAsync();
        var pinned = TlsClient.Open(new TlsFiles { TrustedCaPath = $"{options.DataPath}/fixtures/client/cert.pem" });
        await cluster.StartAsync(options);
        await cluster.StartAsync(cluster.Options(2) with { PeerTls = auto });
        await cluster.GetUntilAsync(2, "/readyz", 200);
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = pinned, UseProxy = false });
        Assert.Equal(
            "ok\n", await http.GetStringAsync(cluster.Url(1, "/livez"), TestContext.Current.CancellationToken));
    }

    public void Dispose()
    {
        _certificates.Dispose();
        _logs.Dispose();
    }

    private async Task<bool> EntersAsync(TlsFiles server, TlsFiles client)
    {
        using var listening = new LiveCredentials(server, TlsFlags.Peers, _logs, TimeProvider.System);
        using var dialing = new LiveCredentials(client, TlsFlags.Peers, _logs, TimeProvider.System);
        try
        {
            await using var tls = await new TlsPair(TlsPort.Peers, listening, _logs)
                .EnterAsync(TlsClient.OptionsFor(dialing));
            return true;
        }
        catch (Exception error) when (error is IOException or AuthenticationException)
        {
            return false;
        }
    }

    private string WriteRevocations(bool isPem, params TlsFiles[] revoked)
    {
        var list = new CertificateRevocationListBuilder();
        foreach (var files in revoked)
        {
            using var certificate = X509CertificateLoader.LoadCertificateFromFile(files.CertificatePath ?? "");
            list.AddEntry(certificate);
        }

        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var der = list.Build(
            new X500DistinguishedName("CN=Test CA"), X509SignatureGenerator.CreateForECDsa(key), 1,
            DateTimeOffset.UtcNow.AddDays(1), HashAlgorithmName.SHA256,
            X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier([1]));
        var path = _certificates.Write("revoked.crl", PemEncoding.WriteString("X509 CRL", der));
        if (!isPem)
        {
            File.WriteAllBytes(path, der);
        }

        return path;
    }
}
