using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Security;

/// <summary>Any certificate in the trust file is an anchor, for what it has signed and for nothing else.</summary>
public sealed class TrustAnchorTests : IDisposable
{
    private const string AnyUsage = "2.5.29.37.0";

    private readonly TestCertificates _root = new("Root");
    private readonly List<TestCertificates> _others = [];
    private readonly RecordingLoggers _logs = new();

    [Theory]
    [InlineData("issuer alone", null)]
    [InlineData("issuer, full chain shown", null)]
    [InlineData("root, chain shown", null)]
    [InlineData("two levels below the anchor", null)]
    [InlineData("pinned leaf", null)]
    [InlineData("any usage", null)]
    [InlineData("root, no chain shown", "does not trust")]
    [InlineData("sibling CA", "does not trust")]
    [InlineData("sibling CA, anchor appended", "does not trust")]
    [InlineData("issued by the anchor's parent", "does not trust")]
    [InlineData("sibling of a pinned leaf", "does not trust")]
    [InlineData("same CA name and serial, other key", "NotSignatureValid")]
    [InlineData("expired leaf", "(CN=leaf) expired on")]
    [InlineData("expired pinned leaf", "(CN=leaf) expired on")]
    [InlineData("expired anchor", "(CN=Issuer) expired on")]
    [InlineData("wrong usage", "extended key usage lacks")]
    [InlineData("any usage, restricted anchor", "extended key usage lacks")]
    [InlineData("any usage, anchor may not sign", "not a CA")]
    [InlineData("anchor is no CA", "not a CA")]
    [InlineData("anchor without basic constraints", "not a CA")]
    [InlineData("path too long", "InvalidBasicConstraints")]
    public async Task Both_ends_follow_a_chain_up_to_its_first_anchor(string kind, string? reason)
    {
        var shown = Make(kind);
        var subject = shown with { TrustedCaPath = _root.RootPath };
        var verifier = _root.Issue("verifier") with { TrustedCaPath = shown.TrustedCaPath };

        var asServer = await Record.ExceptionAsync(() => EnterAsync(subject with { TrustedCaPath = null }, verifier));
        var asClient = await Record.ExceptionAsync(() => EnterAsync(verifier, subject));

        if (reason is null)
        {
            Assert.Null(asServer ?? asClient);
            return;
        }

        var cause = Assert.IsType<AuthenticationException>(asServer).GetBaseException();
        Assert.Contains(reason, cause.Message, StringComparison.Ordinal);
        Assert.NotNull(asClient);
        await _logs.WaitForAsync(reason);
    }

    [Fact]
    public async Task Names_are_checked_below_an_intermediate_anchor()
    {
        var issuer = Authority();
        var error = await Assert.ThrowsAsync<AuthenticationException>(
            () => EnterAsync(issuer.Issue("node", address: "192.0.2.7"), issuer.Issue("client")));
        Assert.Contains("not for 127.0.0.1", error.GetBaseException().Message, StringComparison.Ordinal);

        await Assert.ThrowsAnyAsync<Exception>(
            () => EnterAsync(issuer.Issue("node") with { AllowedCommonName = "peer" }, issuer.Issue("client")));
        await _logs.WaitForAsync("only the common name peer is allowed");
    }

    public void Dispose()
    {
        _others.ForEach(other => other.Dispose());
        _root.Dispose();
        _logs.Dispose();
    }

    private static TlsFiles Chain(TestCertificates anchor, params TestCertificates[] issuers)
    {
        var files = issuers[0].Issue("leaf");
        File.AppendAllLines(files.CertificatePath!, issuers.Select(issuer => File.ReadAllText(issuer.RootPath)));
        return files with { TrustedCaPath = anchor.RootPath };
    }

    private static TlsFiles Pinned(TlsFiles files) => files with { TrustedCaPath = files.CertificatePath };

    /// <summary>What is shown, and the trust file against which it is verified.</summary>
    private TlsFiles Make(string kind)
    {
        const string CodeSigning = "1.3.6.1.5.5.7.3.3";
        var issuer = Authority(untilDays: kind == "expired anchor" ? -1 : 400, change: kind switch
        {
            "anchor is no CA" => all => all[0] = new X509BasicConstraintsExtension(false, false, 0, true),
            "anchor without basic constraints" => all => all.RemoveAt(0),
            "path too long" => all => all[0] = new X509BasicConstraintsExtension(true, true, 0, true),
            "any usage, anchor may not sign" =>
                all => all[1] = new X509KeyUsageExtension(X509KeyUsageFlags.CrlSign, true),
            "any usage, restricted anchor" =>
                all => all.Add(new X509EnhancedKeyUsageExtension([new(CodeSigning)], false)),
            _ => null,
        });
        return kind switch
        {
            "issuer, full chain shown" => Chain(issuer, issuer, _root),
            "root, chain shown" => Chain(_root, issuer),
            "two levels below the anchor" or "path too long" => Chain(issuer, Authority("Lower", issuer)),
            "pinned leaf" => Pinned(issuer.Issue("leaf")),
            "root, no chain shown" => issuer.Issue("leaf") with { TrustedCaPath = _root.RootPath },
            "sibling CA" => Chain(issuer, Authority("Sibling"), _root),
            "sibling CA, anchor appended" => Chain(issuer, Authority("Sibling"), issuer),
            "issued by the anchor's parent" => Chain(issuer, _root),
            "sibling of a pinned leaf" =>
                issuer.Issue("leaf") with { TrustedCaPath = issuer.Issue("pinned", name: "leaf").CertificatePath },
            "same CA name and serial, other key" => Chain(issuer, Authority()),
            "expired leaf" => issuer.Issue("leaf", fromDays: -9, untilDays: -2),
            "expired pinned leaf" => Pinned(issuer.Issue("leaf", fromDays: -9, untilDays: -2)),
            "wrong usage" => issuer.Issue("leaf", purposes: CodeSigning),
            _ when kind.StartsWith("any usage", StringComparison.Ordinal) => issuer.Issue("leaf", purposes: AnyUsage),
            _ => issuer.Issue("leaf"),
        };
    }

    private TestCertificates Authority(
        string name = "Issuer", TestCertificates? parent = null, int untilDays = 400,
        Action<IList<X509Extension>>? change = null)
    {
        _others.Add(new TestCertificates(name, parent ?? _root, untilDays, change));
        return _others[^1];
    }

    private async Task EnterAsync(TlsFiles server, TlsFiles client)
    {
        using var credentials = new LiveCredentials(server, TlsFlags.Clients, _logs, TimeProvider.System);
        var pair = new TlsPair(TlsPort.Clients, credentials, _logs);
        await using var entered = await pair.EnterAsync(TlsClient.Open(client));
    }
}
