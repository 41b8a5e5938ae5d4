using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Kvorum.Node;

namespace Kvorum.Server.Security;

/// <summary>
/// Implements --auto-tls and --peer-auto-tls with a self-signed certificate, stored in the data directory at the same
/// path as in etcd.
/// </summary>
internal static class SelfSignedCertificate
{
    /// <summary>
    /// Generates a certificate and key, unless the existing ones cover the URLs' hosts and are valid for over a month.
    /// </summary>
    /// <param name="port">"client" or "peer".</param>
    public static TlsFiles Provide(
        TlsFiles files, string dataPath, string port, IEnumerable<Uri> urls, TimeProvider time)
    {
        if (!files.IsSelfSigned || files.CertificatePath is not null)
        {
            return files with { IsSelfSigned = false };
        }

        var directory = Path.Combine(dataPath, "fixtures", port);
        var certificatePath = Path.Combine(directory, "cert.pem");
        var keyPath = Path.Combine(directory, "key.pem");
        string[] hosts =
            [.. urls.Select(url => url.IdnHost).Where(host => host.Length > 0).Append("localhost").Distinct()];
        var now = time.GetUtcNow();
        if (!IsUsable(certificatePath, keyPath, hosts, now))
        {
            using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            using var certificate = RequestFor(key, hosts)
                .CreateSelfSigned(now.AddHours(-1), now.AddYears(files.SelfSignedYears));
            DirectoryNote.Save(directory, "key.pem", Encoding.ASCII.GetBytes(key.ExportECPrivateKeyPem()));
            DirectoryNote.Save(directory, "cert.pem", Encoding.ASCII.GetBytes(certificate.ExportCertificatePem()));
        }

        return files with { CertificatePath = certificatePath, KeyPath = keyPath };
    }

    private static bool IsUsable(string certificatePath, string keyPath, string[] hosts, DateTimeOffset now)
    {
        try
        {
            using var certificate = X509Certificate2.CreateFromPemFile(certificatePath, keyPath);
            return certificate.NotAfter > now.AddMonths(1) && hosts.All(host => certificate.MatchesHostname(host));
        }
        catch (Exception error) when (error is IOException or CryptographicException or ArgumentException)
        {
            return false;
        }
    }

    private static CertificateRequest RequestFor(ECDsa key, string[] hosts)
    {
        var names = new SubjectAlternativeNameBuilder();
        foreach (var host in hosts)
        {
            if (IPAddress.TryParse(host, out var address))
            {
                names.AddIpAddress(address);
            }
            else
            {
                names.AddDnsName(host);
            }
        }

        // Omit the common name, which would be interpreted as a user name.
        var request = new CertificateRequest("O=Kvorum", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true));
        request.CertificateExtensions.Add(
            new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.1"), new Oid("1.3.6.1.5.5.7.3.2")], false));
        return request;
    }
}
