using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Protocol.Tls;

namespace Kvorum.Client;

/// <summary>TLS from PEM files, as other clients of a cluster have them.</summary>
public static class KvorumTls
{
    /// <summary>Reads whom to trust and what to show; later changes of the files are not seen.</summary>
    /// <param name="trustedCaPath">
    /// Trust anchors: root CAs, intermediate CAs or the nodes' own certificates. Null for those of the machine.
    /// </param>
    /// <param name="certificatePath">The certificate to show, with its chain; null for none.</param>
    /// <param name="keyPath">Its private key; null when it is in the same file.</param>
    /// <exception cref="ArgumentException">A file is missing or holds something else; the message names it.</exception>
    public static SslClientAuthenticationOptions FromFiles(
        string? trustedCaPath = null, string? certificatePath = null, string? keyPath = null) =>
        Read(
            (nameof(trustedCaPath), trustedCaPath), (nameof(certificatePath), certificatePath),
            (nameof(keyPath), keyPath));

    /// <summary>Each file comes with the name of its setting, for error messages.</summary>
    internal static SslClientAuthenticationOptions Read(
        (string Name, string? Path) trustedCa, (string Name, string? Path) own, (string Name, string? Path) key)
    {
        var options = new SslClientAuthenticationOptions
        {
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck, // Private authorities seldom have lists.
        };
        if (trustedCa.Path is { } trustedCaPath)
        {
            var anchors = PemFile.Read(trustedCa.Name, trustedCaPath).Certificates();
            options.CertificateChainPolicy = CertificateTrust.PolicyOf(anchors);

            // A download may complete a chain to a root; above any other anchor it would only delay the handshake.
            options.CertificateChainPolicy.DisableCertificateDownloads = anchors.Any(one => one.Subject != one.Issuer);
            options.RemoteCertificateValidationCallback = (sender, certificate, chain, errors) =>
                CertificateTrust.WhyRefused(sender, certificate, chain, errors, $"'{trustedCaPath}'") is { } reason
                    ? throw new AuthenticationException(reason) // Returning false would lose the reason.
                    : true;
        }

        if (own.Path is not null)
        {
            var chain = PemFile.Read(own.Name, own.Path);
            options.ClientCertificateContext =
                KeyPair.Load(chain, key.Path is null ? chain : PemFile.Read(key.Name, key.Path));
        }

        return options;
    }
}
