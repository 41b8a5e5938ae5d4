using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Protocol.Tls;

namespace Kvorum.Client;

/// <summary>Loads a client's TLS settings from PEM files.</summary>
public static class KvorumTls
{
    /// <summary>Loads the trusted CAs and the client certificate. Later changes to the files are ignored.</summary>
    /// <param name="trustedCaPath">
    /// Trust anchors: root CAs, intermediate CAs or the nodes' own certificates. Null for the system's CAs.
    /// </param>
    /// <param name="certificatePath">The client certificate with its chain; null for none.</param>
    /// <param name="keyPath">Its private key; null if that is in the certificate's file.</param>
    /// <exception cref="ArgumentException">A file is missing or invalid; the message names it.</exception>
    public static SslClientAuthenticationOptions FromFiles(
        string? trustedCaPath = null, string? certificatePath = null, string? keyPath = null) =>
        Read(
            (nameof(trustedCaPath), trustedCaPath), (nameof(certificatePath), certificatePath),
            (nameof(keyPath), keyPath));

    /// <summary>Loads the TLS files. Each path comes with the name of its setting, for error messages.</summary>
    internal static SslClientAuthenticationOptions Read(
        (string Name, string? Path) trustedCa, (string Name, string? Path) own, (string Name, string? Path) key)
    {
        var options = new SslClientAuthenticationOptions
        {
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck, // Private CAs rarely publish CRLs.
        };
        if (trustedCa.Path is { } trustedCaPath)
        {
            var anchors = PemFile.Read(trustedCa.Name, trustedCaPath).Certificates();
            options.CertificateChainPolicy = CertificateTrust.PolicyOf(anchors);

            // Download missing intermediate certificates only if all trusted certificates are self-signed roots. If a
            // trusted certificate is not a root, downloading its issuers would only delay the handshake.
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
