using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Protocol.Tls;

namespace Kvorum.Server.Settings;

/// <summary>Detects that the peer port accepts clients' certificates, which is a way around authentication.</summary>
internal static class SharedAuthority
{
    public const string Remedy = "set --peer-cert-allowed-cn, or give the peers a certificate authority of their own";

    /// <summary>Refuses settings that turn authentication on while every client could act as a peer.</summary>
    /// <exception cref="ArgumentException">The settings are refused, or a CA file is invalid.</exception>
    public static void Check(ServerOptions options)
    {
        // A restore may run before the certificates are installed. No node starts without them.
        if (options is { IsStartedAsEtcd: false, ClientTls.TrustedCaPath: { } clients }
            && options.PeerTls.TrustedCaPath is { } peers && File.Exists(clients) && File.Exists(peers)
            && options.Auth is { IsRequired: true } or { IsAwaited: true } or { RootPassword: not null }
            && AdmitsClients(options.PeerTls, Read(TlsFlags.Clients, clients), Read(TlsFlags.Peers, peers)))
        {
            throw new ArgumentException(
                "--peer-trusted-ca-file: expected no authority of --trusted-ca-file, because any client could then act "
                + $"as a peer and bypass authentication; {Remedy}.");
        }

        static X509Certificate2Collection Read(TlsFlags flags, string path) =>
            PemFile.Read($"--{flags.TrustedCa}", path).Certificates();
    }

    /// <summary>Whether the peer port has no allowed names, and trusts one of the client port's CAs.</summary>
    public static bool AdmitsClients(
        TlsFiles peerFiles, X509Certificate2Collection? clients, X509Certificate2Collection? peers) =>
        peerFiles is { AllowedCommonName: null, AllowedHostnames: [] } && clients is not null && peers is not null
        && clients.Any(authority => IsTrusted(authority, clients, peers));

    /// <summary>Whether a CA, or one that issued it, has the key of one of the peers' CAs.</summary>
    private static bool IsTrusted(
        X509Certificate2 authority, X509Certificate2Collection clients, X509Certificate2Collection peers)
    {
        if (IsOfPeers(authority) || authority.Subject == authority.Issuer)
        {
            return IsOfPeers(authority);
        }

        using var chain = new X509Chain { ChainPolicy = CertificateTrust.PolicyOf(peers) };
        chain.ChainPolicy.ExtraStore.AddRange(clients);
        try
        {
            _ = chain.Build(authority); // It also fails if the peers' CA is an intermediate one.
        }
        catch (CryptographicException)
        {
            return false; // A handshake could not verify it either.
        }

        // Chains are built by name, so two unrelated CAs with the same name differ only in the signature.
        return chain.ChainElements.Any(element => IsOfPeers(element.Certificate))
            && chain.ChainStatus.All(status => !status.Status.HasFlag(X509ChainStatusFlags.NotSignatureValid));

        bool IsOfPeers(X509Certificate2 one) =>
            peers.Any(peer => peer.GetPublicKey().AsSpan().SequenceEqual(one.GetPublicKey()));
    }
}
