using System.Net.Security;
using System.Security.Authentication;

namespace Kvorum.Server;

/// <summary>The PEM files for TLS. A running server reloads them when they change.</summary>
public sealed record TlsFiles
{
    /// <summary>This side's certificate, followed by its intermediates. Null for none.</summary>
    public string? CertificatePath { get; init; }

    /// <summary>The certificate's unencrypted private key.</summary>
    public string? KeyPath { get; init; }

    /// <summary>
    /// The CA certificates that the other side's certificate must chain to. Setting it on a port makes client
    /// certificates mandatory, as in etcd. Null trusts the system's CAs.
    /// </summary>
    public string? TrustedCaPath { get; init; }

    /// <summary>Requires a certificate from everybody who connects. Needs <see cref="TrustedCaPath"/>.</summary>
    public bool DemandsCertificate { get; init; }

    /// <summary>
    /// The common names allowed in the other side's certificate, separated by commas without spaces. Needs
    /// <see cref="TrustedCaPath"/>. Null allows any.
    /// </summary>
    public string? AllowedCommonName { get; init; }

    /// <summary>The other end's certificate must be valid for one of these hosts. Empty: any.</summary>
    internal IReadOnlyList<string> AllowedHostnames { get; init; } = [];

    /// <summary>The file of certificate revocation lists; null for none.</summary>
    internal string? RevocationsPath { get; init; }

    /// <summary>The certificate for outgoing connections; null to use <see cref="CertificatePath"/>.</summary>
    internal string? ClientCertificatePath { get; init; }

    internal string? ClientKeyPath { get; init; }

    /// <summary>
    /// Whether to generate a self-signed certificate if <see cref="CertificatePath"/> is not set. Other members'
    /// certificates are then not verified, unless a CA file is set.
    /// </summary>
    internal bool IsSelfSigned { get; init; }

    internal int SelfSignedYears { get; init; } = 1;

#pragma warning disable CA5398 // Older versions must stay off, whatever the system allows.
    internal SslProtocols Versions { get; init; } = SslProtocols.Tls12 | SslProtocols.Tls13;
#pragma warning restore CA5398

    /// <summary>The cipher suites allowed for TLS 1.2; empty for the system's default.</summary>
    internal IReadOnlyList<TlsCipherSuite> CipherSuites { get; init; } = [];
}
