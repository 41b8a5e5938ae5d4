using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Protocol.Tls;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Security;

/// <summary>The parsed content of the <see cref="TlsFiles"/> at one point in time.</summary>
/// <param name="Own">This side's certificate, with its key and intermediates; null if there is none.</param>
/// <param name="Roots">The trusted CAs; null for the system's.</param>
internal sealed record TlsCredentials(SslStreamCertificateContext? Own, X509Certificate2Collection? Roots)
{
    /// <summary>The certificate for outgoing connections; null to use <see cref="Own"/>.</summary>
    public SslStreamCertificateContext? Client { get; init; }

    public HashSet<IssuerAndSerial> Revoked { get; init; } = [];

    /// <exception cref="ArgumentException">A file's content is invalid; the message names the file.</exception>
    public static TlsCredentials Parse(PemTexts texts) => new(
        texts.Certificate is { } certificate ? KeyPair.Load(certificate, texts.Key ?? certificate) : null,
        texts.TrustedCa?.Certificates())
    {
        Client = texts is { ClientCertificate: { } client, ClientKey: { } key } ? KeyPair.Load(client, key) : null,
        Revoked = texts.Revocations?.Entries() ?? [],
    };
}

/// <summary>The contents of the TLS files; null for those that are not configured.</summary>
internal sealed record PemTexts(
    PemFile? Certificate, PemFile? Key, PemFile? TrustedCa, PemFile? ClientCertificate, PemFile? ClientKey,
    RevocationList? Revocations)
{
    /// <exception cref="ArgumentException">A file cannot be read; the message names the flag and the file.</exception>
    public static PemTexts Read(TlsFiles files, TlsFlags flags) => Parts(files, flags)
        .Aggregate(new PemTexts(null, null, null, null, null, null), (texts, read) => read(texts));

    /// <summary>
    /// Returns functions that each reload one group of TLS files. Files that must be reloaded together, such as a
    /// certificate and its key, are in the same group.
    /// </summary>
    public static Func<PemTexts, PemTexts>[] Parts(TlsFiles files, TlsFlags flags) =>
    [
        texts => texts with
        {
            Certificate = Read(flags.Certificate, files.CertificatePath),
            Key = Read(flags.Key, files.KeyPath),
        },
        texts => texts with { TrustedCa = Read(flags.TrustedCa, files.TrustedCaPath) },
        texts => texts with
        {
            ClientCertificate = Read(flags.ClientCertificate, files.ClientCertificatePath),
            ClientKey = Read(flags.ClientKey, files.ClientKeyPath),
        },
        texts => texts with
        {
            Revocations = files.RevocationsPath is { } path ? RevocationList.Read(flags.Revocations, path) : null,
        },
    ];

    private static PemFile? Read(string flag, string? path) => path is null ? null : PemFile.Read($"--{flag}", path);
}
