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
    /// The only common name that the other end's certificate may have; needs <see cref="TrustedCaPath"/>. Null: any.
    /// </summary>
    public string? AllowedCommonName { get; init; }
}
