using System.Net.Security;
using System.Security.Authentication;

namespace Kvorum.Server;

/// <summary>The files that make TLS, in PEM form. A running server follows them when they change.</summary>
public sealed record TlsFiles
{
    /// <summary>The own certificate, followed by those between it and its root. Null: there is none.</summary>
    public string? CertificatePath { get; init; }

    /// <summary>The private key of the certificate, without a password.</summary>
    public string? KeyPath { get; init; }

    /// <summary>
    /// The certificates that may vouch for the other end. A port with such a file demands a certificate of everybody,
    /// as etcd does. Null: whom the system trusts vouches.
    /// </summary>
    public string? TrustedCaPath { get; init; }

    /// <summary>Everybody who connects must show a certificate; needs <see cref="TrustedCaPath"/>.</summary>
    public bool DemandsCertificate { get; init; }

    /// <summary>
    /// The common name that the other end's certificate must have, or several separated by commas without spaces; needs
    /// <see cref="TrustedCaPath"/>. Null: any.
    /// </summary>
    public string? AllowedCommonName { get; init; }

    /// <summary>The other end's certificate must be valid for one of these hosts. Empty: any.</summary>
    internal IReadOnlyList<string> AllowedHostnames { get; init; } = [];

    /// <summary>A certificate revocation list.</summary>
    internal string? RevocationsPath { get; init; }

    /// <summary>What this node presents when it connects. Null: <see cref="CertificatePath"/>.</summary>
    internal string? ClientCertificatePath { get; init; }

    internal string? ClientKeyPath { get; init; }

    /// <summary>
    /// Without <see cref="CertificatePath"/>, a certificate is generated, and those of other members are not verified.
    /// </summary>
    internal bool IsSelfSigned { get; init; }

    internal int SelfSignedYears { get; init; } = 1;

#pragma warning disable CA5398 // Older versions must stay off, whatever the system allows.
    internal SslProtocols Versions { get; init; } = SslProtocols.Tls12 | SslProtocols.Tls13;
#pragma warning restore CA5398

    /// <summary>The suites of TLS 1.2. Empty: the system's.</summary>
    internal IReadOnlyList<TlsCipherSuite> CipherSuites { get; init; } = [];
}
