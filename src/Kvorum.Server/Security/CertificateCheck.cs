using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Protocol.Tls;

namespace Kvorum.Server;

/// <summary>Judges the other end's certificate in one handshake, and says why when it is refused.</summary>
/// <remarks>
/// Checked are: who vouches for it, its time, its purpose, on the dialling end the name or address that was dialled,
/// the allowed names, and the revocation list. Nothing of this asks the network.
/// </remarks>
internal sealed class CertificateCheck(LiveCredentials own, bool isOfClient)
{
    /// <summary>What the handshake's chain is built against, or an earlier state.</summary>
    private readonly TlsCredentials _before = own.Now;

    /// <summary>The accepted certificate, then its issuers. Encoded, because the handshake disposes its own.</summary>
    private byte[][] _path = [];

    public bool HasAccepted => _path.Length > 0;

    /// <summary>Why the certificate was refused; null when it was not.</summary>
    public string? Reason { get; private set; }

    /// <summary>The other end is a client URL, whose certificate need not have a name that is allowed here.</summary>
    public bool IsOfClientUrl { get; init; }

    /// <summary>What the handshake calls with the result of the framework's own checks.</summary>
    public bool Judge(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        if (!isOfClient && own.Files is { IsSelfSigned: true, TrustedCaPath: null })
        {
            return true; // Nobody vouches for generated certificates: they give encryption only.
        }

        var trusted = own.Files.TrustedCaPath is null ? "this system" : $"--{own.Flags.TrustedCa}";
        Reason = certificate is null && isOfClient
            ? $"it presented no certificate, and {DemandText()} requires one"
            : CertificateTrust.WhyRefused(sender, certificate, chain, errors, trusted);
        if (Reason is null && certificate is X509Certificate2 shown)
        {
            X509Certificate2[] path = [shown, .. chain?.ChainElements.Skip(1).Select(one => one.Certificate) ?? []];
            Reason = WhyRevoked(path) ?? WhyNotAllowed(shown);
            _path = Reason is null ? [.. path.Select(one => one.RawData)] : [];
        }

        return Reason is null;
    }

    /// <summary>Judges the accepted certificate by the current revocation lists and trust file.</summary>
    public string? WhyNoLongerTrusted()
    {
        var now = own.Now;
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

    /// <summary>A CA's certificate may have been renewed with the same key, so the chain is built again.</summary>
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

    /// <summary>A root cannot revoke itself; it is distrusted by removing it from the trust file.</summary>
    private string? WhyRevoked(X509Certificate2[] path) => own.Now.Revoked is { Count: > 0 } revoked
        && path.Where((one, i) => i == 0 || one.Subject != one.Issuer)
            .FirstOrDefault(one => revoked.Contains(IssuerAndSerial.Of(one))) is { } found
        ? $"its certificate ({CertificateTrust.NameOf(found)}) is revoked by --{own.Flags.Revocations}"
        : null;

    private string? WhyNotAllowed(X509Certificate2 shown)
    {
        var subject = $"its certificate is for {CertificateTrust.NameOf(shown)}";
        if (own.Files.AllowedCommonName is { } allowed && (!IsOfClientUrl || own.Flags.IsOfPeers)
            && !IsAmong(CommonNameOf(shown), allowed))
        {
            return $"{subject}, and only the common name {allowed} is allowed";
        }

        var hosts = IsOfClientUrl ? [] : own.Files.AllowedHostnames;
        return hosts.Count == 0 || hosts.Any(host => shown.MatchesHostname(host, allowCommonName: false))
            ? null
            : $"{subject}, and is not valid for a host in --{own.Flags.AllowedHostname}";
    }

    /// <summary>A comma before a space is part of one name, as in "Example, Inc.".</summary>
    private static bool IsAmong(string? name, string allowed) => name is [_, ..]
        && (name == allowed
            || (!allowed.Contains(", ", StringComparison.Ordinal) && allowed.Split(',').Contains(name)));

    /// <summary>
    /// The common name; null when there is none, or more than one. What the framework calls a simple name may be
    /// another part of the subject, or an address.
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
