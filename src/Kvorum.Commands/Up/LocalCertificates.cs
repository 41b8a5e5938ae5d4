using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Kvorum.Commands.Up;

/// <summary>
/// The certificates of 'up --secure': a CA, and one loopback certificate for both ports of all nodes. The CA's key is
/// discarded, so it can never sign another certificate.
/// </summary>
internal sealed class LocalCertificates(string dataDir)
{
    private const string ServerAuth = "1.3.6.1.5.5.7.3.1";
    private const string ClientAuth = "1.3.6.1.5.5.7.3.2";
    private const int LifetimeDays = 730;
    private const int RenewalDays = 30;
    private const int SerialBytes = 16;

    private readonly string _directory = Path.GetFullPath(Path.Combine(dataDir, "tls"));

    public string CaPath => Path.Combine(_directory, "ca.crt");

    public string[] ServeFlags =>
    [
        "--cert-file", CertificatePath, "--key-file", KeyPath,
        "--peer-cert-file", CertificatePath, "--peer-key-file", KeyPath, "--peer-trusted-ca-file", CaPath,
    ];

    private string CertificatePath => Path.Combine(_directory, "node.crt");

    private string KeyPath => Path.Combine(_directory, "node.key");

    /// <summary>Creates all files if one is missing or damaged, or if the certificate expires soon.</summary>
    /// <returns>Whether it created them.</returns>
    public bool Ensure(DateTimeOffset now)
    {
        if (AreValidAt(now.AddDays(RenewalDays)))
        {
            return false;
        }

        var from = now.AddDays(-1);
        var until = now.AddDays(LifetimeDays);
        using var caKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var ca = Request($"Kvorum local CA {Guid.NewGuid():N}", caKey, isCa: true).CreateSelfSigned(from, until);

        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName("localhost");
        names.AddIpAddress(IPAddress.Loopback);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = Request("Kvorum local node", key, isCa: false);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(
            new X509EnhancedKeyUsageExtension([new Oid(ServerAuth), new Oid(ClientAuth)], critical: false));
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
            ca, includeKeyIdentifier: true, includeIssuerAndSerial: false));
        using var certificate = request.Create(ca, from, until, RandomNumberGenerator.GetBytes(SerialBytes));

        Directory.CreateDirectory(_directory);
        NewFile.Write(KeyPath, $"{key.ExportPkcs8PrivateKeyPem()}\n", NewFile.Private);
        NewFile.Write(CaPath, $"{ca.ExportCertificatePem()}\n", NewFile.Public);

        // Write the certificate last. An interrupted run then leaves a key without a matching certificate, so the next
        // run creates all files again.
        NewFile.Write(CertificatePath, $"{certificate.ExportCertificatePem()}\n", NewFile.Public);
        return true;
    }

    private static CertificateRequest Request(string name, ECDsa key, bool isCa)
    {
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        var usage = isCa ? X509KeyUsageFlags.KeyCertSign : X509KeyUsageFlags.DigitalSignature;
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isCa, isCa, 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(usage, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        return request;
    }

    private bool AreValidAt(DateTimeOffset time)
    {
        try
        {
            using var ca = X509Certificate2.CreateFromPem(File.ReadAllText(CaPath));
            using var certificate = X509Certificate2.CreateFromPemFile(CertificatePath, KeyPath);
            return time < certificate.NotAfter;
        }
        catch (Exception e) when (
            e is FileNotFoundException or DirectoryNotFoundException or CryptographicException or ArgumentException)
        {
            return false;
        }
    }
}
