using System.Globalization;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace Kvorum.Protocol.Tls;

/// <summary>Decides whether the other end's certificate is trusted, for nodes and clients alike.</summary>
/// <remarks>
/// As in Go, every certificate in the trust file is a trust anchor: a root, an intermediate CA, or the presented
/// certificate itself. .NET accepts only self-signed anchors, but it still verifies each link of an incomplete chain.
/// This class therefore uses .NET's results for the certificates up to the first anchor, and ignores the rest.
/// Revocation is not checked.
/// </remarks>
public static class CertificateTrust
{
    private const int NameCharactersMax = 200;

    private const X509ChainStatusFlags NoAnchor =
        X509ChainStatusFlags.UntrustedRoot | X509ChainStatusFlags.PartialChain;

    /// <param name="anchors">The trust anchors; null for the system's trust store.</param>
    public static X509ChainPolicy PolicyOf(X509Certificate2Collection? anchors)
    {
        var policy = new X509ChainPolicy
        {
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        if (anchors is not null)
        {
            policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            policy.CustomTrustStore.AddRange(anchors);
        }

        return policy;
    }

    /// <summary>
    /// Decides whether to accept a certificate, given the arguments of a TLS validation callback. The chain must have
    /// been built with a policy from <see cref="PolicyOf"/>.
    /// </summary>
    /// <param name="trustSetting">
    /// The name of the setting that specifies the trusted CA file, for error messages.
    /// </param>
    /// <returns>The reason to refuse the certificate; null if it is accepted.</returns>
    public static string? WhyRefused(
        object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors, string trustSetting)
    {
        if (certificate is not X509Certificate2 shown || chain is null
            || errors.HasFlag(SslPolicyErrors.RemoteCertificateNotAvailable))
        {
            return "it presented no certificate";
        }

        var stream = sender as SslStream;
        if (errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors)
            && WhyNoChain(shown, chain, stream?.IsServer == true ? "client" : "server", trustSetting) is { } reason)
        {
            return reason;
        }

        return errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch)
            ? $"its certificate is for {NamesOf(shown)}, not for {stream?.TargetHostName}"
            : null;
    }

    /// <summary>Whether a certificate is not self-signed, and its chain ends at no trusted root.</summary>
    public static bool HasUnknownIssuer(X509Certificate? certificate, X509Chain? chain) =>
        certificate?.Subject != certificate?.Issuer && (FlagsOf(chain?.ChainStatus ?? []) & NoAnchor) != 0;

    /// <summary>The subject, shortened and on one line.</summary>
    public static string NameOf(X509Certificate2 certificate) => Plain(certificate.Subject);

    public static string TimeText(DateTime time) =>
        time.ToUniversalTime().ToString("yyyy-MM-dd HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    private static string? WhyNoChain(X509Certificate2 shown, X509Chain chain, string role, string trustSetting)
    {
        var subject = $"its certificate ({NameOf(shown)})";
        var elements = chain.ChainElements.ToArray();

        // Find the first trust anchor in the chain. Compare the raw bytes, because Equals compares only the issuer and
        // serial number.
        var anchor = Array.FindIndex(elements, element => chain.ChainPolicy.CustomTrustStore.Any(
            trusted => trusted.RawDataMemory.Span.SequenceEqual(element.Certificate.RawDataMemory.Span)));
        var path = anchor < 0 ? elements : elements[..(anchor + 1)];
        var found = FlagsOf(chain.ChainStatus);
        if (anchor >= 0)
        {
            var above = FlagsOf(elements[path.Length..].SelectMany(element => element.ChainElementStatus));
            found = ((found & ~above) | FlagsOf(path.SelectMany(element => element.ChainElementStatus))) & ~NoAnchor;
        }

        if ((found & NoAnchor) != 0)
        {
            return shown.Subject == shown.Issuer
                ? $"{subject} is self-signed or has the same subject as its CA, and {trustSetting} does not list it"
                : $"{subject} was issued by {Plain(shown.Issuer)}, which {trustSetting} does not trust";
        }

        // Check the validity dates and CA flags here. For the last certificate in a partial chain, OpenSSL does not
        // check the dates, and does not check the CA flag strictly.
        if (path.Select(element => WhyNotNow(element.Certificate)).FirstOrDefault(why => why is not null) is { } dates)
        {
            return dates;
        }

        if (path.Skip(1).FirstOrDefault(element => !IsAuthority(element.Certificate)) is { } issuer)
        {
            return $"{subject} was issued by {NameOf(issuer.Certificate)}, which is not a CA that may sign it";
        }

        return found switch
        {
            X509ChainStatusFlags.NoError when anchor >= 0 => null,
            X509ChainStatusFlags.NotValidForUsage when anchor >= 0 && IsAllowedByAnyUsage(path, role) => null,
            X509ChainStatusFlags.NotValidForUsage => $"{subject} is not valid for a {role}: its extended key usage "
                + $"lacks {role}Auth, or that of its CA does",
            _ => $"{subject} is not valid: {found}",
        };
    }

    private static X509ChainStatusFlags FlagsOf(IEnumerable<X509ChainStatus> statuses) =>
        statuses.Aggregate(X509ChainStatusFlags.NoError, (all, one) => all | one.Status);

    /// <summary>
    /// Whether a certificate may sign others. An X.509 version 1 certificate always passes, because it has no
    /// extensions to check, and .NET accepts it as an issuer only if it is a root.
    /// </summary>
    private static bool IsAuthority(X509Certificate2 certificate) => certificate.Version == 1
        || (certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(one => one.CertificateAuthority)
            && certificate.Extensions.OfType<X509KeyUsageExtension>()
                .All(one => one.KeyUsages.HasFlag(X509KeyUsageFlags.KeyCertSign)));

    /// <summary>
    /// Whether the chain may be used in this role ("client" or "server") because of the anyExtendedKeyUsage value (RFC
    /// 5280 §4.2.1.12). Go honours that value, but .NET does not.
    /// </summary>
    private static bool IsAllowedByAnyUsage(X509ChainElement[] path, string role)
    {
        const string Any = "2.5.29.37.0";
        var needed = role == "server" ? "1.3.6.1.5.5.7.3.1" : "1.3.6.1.5.5.7.3.2";
        var lists = path.SelectMany(element => element.Certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>())
            .Select(extension => extension.EnhancedKeyUsages).ToArray();
        return lists.Any(usages => usages[Any] is not null)
            && lists.All(usages => (usages[Any] ?? usages[needed]) is not null);
    }

    private static string? WhyNotNow(X509Certificate2 certificate) =>
        certificate.NotBefore.ToUniversalTime() > DateTime.UtcNow
            ? $"its certificate ({NameOf(certificate)}) is not valid before {TimeText(certificate.NotBefore)}"
            : certificate.NotAfter.ToUniversalTime() < DateTime.UtcNow
                ? $"its certificate ({NameOf(certificate)}) expired on {TimeText(certificate.NotAfter)}"
                : null;

    private static string NamesOf(X509Certificate2 certificate)
    {
        var names = certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>()
            .SelectMany(extension => extension.EnumerateDnsNames()
                .Concat(extension.EnumerateIPAddresses().Select(address => address.ToString())));
        return Plain(string.Join(", ", names.DefaultIfEmpty(certificate.Subject)));
    }

    private static string Plain(string foreign)
    {
        var text = string.Concat(foreign.Take(NameCharactersMax).Where(letter => !char.IsControl(letter)));
        return text.Length > 0 ? text : "(no name)";
    }
}
