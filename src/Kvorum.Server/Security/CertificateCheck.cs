using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Protocol.Tls;

namespace Kvorum.Server.Security;

/// <summary>Validates the remote certificate of one TLS handshake, and records the reason for a rejection.</summary>
/// <remarks>
/// It checks the issuer, validity period, key usage, allowed names and revocation list, and for outgoing connections
/// the host name. An outgoing connection with automatic certificates and no CA file skips these checks. No check uses
/// the network.
/// </remarks>
internal sealed class CertificateCheck(LiveCredentials own, bool isOfClient)
{
    /// <summary>
    /// The TLS credentials at the time this object was created. They are later compared with the current credentials to
    /// detect a reload. No reload is missed, because the handshake uses these credentials or newer ones.
    /// </summary>
    private readonly TlsCredentials _before = own.Current;

    /// <summary>
    /// The accepted certificate and its issuers. They are kept as raw bytes, because the TLS handshake disposes the
    /// certificate objects.
    /// </summary>
    private byte[][] _path = [];

    public bool HasAccepted => _path.Length > 0;

    /// <summary>Why the certificate was refused; null when it was not.</summary>
    public string? Reason { get; private set; }

    /// <summary>
    /// Whether this is an outgoing connection to another member's client port. That member's certificate is not checked
    /// against the list of names allowed for clients.
    /// </summary>
    public bool IsOfClientUrl { get; init; }

    /// <summary>The certificate validation callback, which receives the result of the framework's own checks.</summary>
    public bool Validate(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        if (!isOfClient && own.Files is { IsSelfSigned: true, TrustedCaPath: null })
        {
            return true; // Generated certificates have no CA to check; they provide only encryption.
        }

        var trusted = own.Files.TrustedCaPath is null ? "this system" : $"--{own.Flags.TrustedCa}";
        Reason = certificate is null && isOfClient
            ? $"it presented no certificate, and {DemandText()} requires one"
            : CertificateTrust.WhyRefused(sender, certificate, chain, errors, trusted);
        if (Reason is null && certificate is X509Certificate2 presented)
        {
            X509Certificate2[] path = [presented, .. chain?.ChainElements.Skip(1).Select(one => one.Certificate) ?? []];
            Reason = WhyRevoked(path) ?? WhyNotAllowed(presented);
            _path = Reason is null ? [.. path.Select(one => one.RawData)] : [];
        }

        return Reason is null;
    }

    /// <summary>
    /// Rechecks the accepted certificate against the current CA file and revocation lists. Returns the reason to
    /// distrust it, or null if it is still trusted.
    /// </summary>
    public string? WhyNoLongerTrusted()
    {
        var now = own.Current;
        var hasAnchor = now.Roots?.Any(root => _path.Any(one => root.RawDataMemory.Span.SequenceEqual(one))) != false;
        if (ReferenceEquals(now, _before) || (hasAnchor && now.Revoked.Count == 0))
        {
            return null;
        }

        var path = Array.ConvertAll(_path, X509CertificateLoader.LoadCertificate);
        try
        {
            return WhyRevoked(path) ?? (hasAnchor ? null : WhyNoAnchor(path, now));
        }
        finally
        {
            Array.ForEach(path, one => one.Dispose());
        }
    }

    /// <summary>
    /// Validates the chain again after its root has been removed from the CA file. The chain may still be valid,
    /// because the CA's certificate may have been renewed with the same key. Returns the reason for a failure, or null.
    /// </summary>
    private string? WhyNoAnchor(X509Certificate2[] path, TlsCredentials now)
    {
        using var chain = new X509Chain { ChainPolicy = CertificateTrust.PolicyOf(now.Roots) };
        chain.ChainPolicy.ExtraStore.AddRange(path[1..].Where(one => one.Subject != one.Issuer).ToArray());
        try
        {
            var errors = chain.Build(path[0]) ? SslPolicyErrors.None : SslPolicyErrors.RemoteCertificateChainErrors;
            return CertificateTrust.WhyRefused(this, path[0], chain, errors, $"--{own.Flags.TrustedCa}");
        }
        catch (CryptographicException error)
        {
            return $"its certificate cannot be verified: {error.Message.TrimEnd('.')}";
        }
    }

    /// <summary>
    /// Checks a chain against the revocation lists. Roots are skipped: they are distrusted by removing them from the CA
    /// file.
    /// </summary>
    private string? WhyRevoked(X509Certificate2[] path) => own.Current.Revoked is { Count: > 0 } revoked
        && path.Where((one, i) => i == 0 || one.Subject != one.Issuer)
            .FirstOrDefault(one => revoked.Contains(IssuerAndSerial.Of(one))) is { } found
        ? $"its certificate ({CertificateTrust.NameOf(found)}) is revoked by --{own.Flags.Revocations}"
        : null;

    private string? WhyNotAllowed(X509Certificate2 presented)
    {
        var subject = $"its certificate is for {CertificateTrust.NameOf(presented)}";
        if (own.Files.AllowedCommonName is { } allowed && (!IsOfClientUrl || own.Flags.IsOfPeers)
            && !IsAmong(CommonNameOf(presented), allowed))
        {
            return $"{subject}, and only the common name {allowed} is allowed";
        }

        var hosts = IsOfClientUrl ? [] : own.Files.AllowedHostnames;
        return hosts.Count == 0 || hosts.Any(host => presented.MatchesHostname(host, allowCommonName: false))
            ? null
            : $"{subject}, and is not valid for a host in --{own.Flags.AllowedHostname}";
    }

    /// <summary>
    /// Whether a name is in the comma-separated list <c>allowed</c>. If the list contains a comma followed by a space,
    /// as in "Example, Inc.", it is treated as a single name.
    /// </summary>
    private static bool IsAmong(string? name, string allowed) => name is [_, ..]
        && (name == allowed
            || (!allowed.Contains(", ", StringComparison.Ordinal) && allowed.Split(',').Contains(name)));

    /// <summary>
    /// Returns the subject's common name; null unless there is exactly one. The framework's "simple name" is
    /// unsuitable, because it may fall back on other fields.
    /// </summary>
    private static string? CommonNameOf(X509Certificate2 certificate)
    {
        const string CommonName = "2.5.4.3";
        var names = certificate.SubjectName.EnumerateRelativeDistinguishedNames()
            .Where(part => !part.HasMultipleElements && part.GetSingleElementType().Value == CommonName)
            .Select(part => part.GetSingleElementValue())
            .ToArray();
        return names is [var name] ? name : null;
    }

    private string DemandText() => own.Files.DemandsCertificate ? $"--{own.Flags.Demand}" : $"--{own.Flags.TrustedCa}";
}
