using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Protocol.Tls;

namespace Kvorum.Server;

/// <summary>What the files of <see cref="TlsFiles"/> held when they were read.</summary>
/// <param name="Own">The own certificate with its key and those between it and its root; null: there is none.</param>
/// <param name="Roots">Who may vouch for the other end; null: whom the system trusts.</param>
internal sealed record TlsCredentials(SslStreamCertificateContext? Own, X509Certificate2Collection? Roots)
{
    /// <summary>What to present when connecting, if not <see cref="Own"/>.</summary>
    public SslStreamCertificateContext? Client { get; init; }

    public HashSet<IssuerAndSerial> Revoked { get; init; } = [];

    /// <summary>Makes credentials of what was read.</summary>
    /// <exception cref="ArgumentException">A file does not hold what it should; the message names it.</exception>
    public static TlsCredentials Parse(PemTexts texts) => new(
        texts.Certificate is { } certificate ? KeyPair.Load(certificate, texts.Key ?? certificate) : null,
        texts.TrustedCa?.Certificates())
    {
        Client = texts is { ClientCertificate: { } client, ClientKey: { } key } ? KeyPair.Load(client, key) : null,
        Revoked = texts.Revocations?.Entries() ?? [],
    };
}

/// <summary>The texts of the files; null where none is named.</summary>
internal sealed record PemTexts(
    PemFile? Certificate, PemFile? Key, PemFile? TrustedCa, PemFile? ClientCertificate, PemFile? ClientKey,
    RevocationList? Revocations)
{
    /// <exception cref="ArgumentException">A file cannot be read; the message names flag and file.</exception>
    public static PemTexts Read(TlsFiles files, TlsFlags flags) => Parts(files, flags)
        .Aggregate(new PemTexts(null, null, null, null, null, null), (texts, read) => read(texts));

    /// <summary>Each reads again the files that must change together.</summary>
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
