using System.Security.Cryptography.X509Certificates;
using Kvorum.Protocol.Tls;
using Kvorum.Server.Documents;
using Kvorum.Server.Security;

namespace Kvorum.Server.Health;

/// <summary>Reports certificates that have expired or soon will.</summary>
internal static class CertificateExpiry
{
    /// <summary>
    /// A certificate causes a warning only in the last sixth of its lifetime. An earlier warning would be a false alarm
    /// for short-lived certificates, which are normally renewed when a third or half of their lifetime is left.
    /// </summary>
    private const int LifetimeParts = 6;

    private static readonly TimeSpan NoticeMax = TimeSpan.FromDays(28);

    public static IEnumerable<Finding> Of(LiveCredentials port, string node, DateTimeOffset now)
    {
        var credentials = port.Current;
        var flags = port.Flags;
        var replace = port.Files.IsSelfSigned
            ? "Restart the node, which then creates a new one."
            : "Replace the file; the node reloads it automatically.";
        (string Flag, X509Certificate2? Certificate)[] files =
        [
            (flags.Certificate, credentials.Own?.TargetCertificate),
            (flags.ClientCertificate, credentials.Client?.TargetCertificate),
            // Check only the CA that expires last, because older ones may remain from a rotation.
            (flags.TrustedCa, credentials.Roots?.MaxBy(root => root.NotAfter)),
        ];
        foreach (var (flag, certificate) in files)
        {
            if (certificate is null)
            {
                continue;
            }

            var left = certificate.NotAfter.ToUniversalTime() - now;
            if (left < NoticeMax && left < (certificate.NotAfter - certificate.NotBefore) / LifetimeParts)
            {
                var (severity, code, verb) = left > TimeSpan.Zero
                    ? (Severity.Advice, "certificate-expiring", "expires")
                    : (Severity.Weak, "certificate-expired", "expired");
                yield return new Finding(
                    severity, code,
                    $"The certificate of {node} (--{flag}) {verb} at "
                        + $"{CertificateTrust.TimeText(certificate.NotAfter)}, after which new connections fail.",
                    replace)
                {
                    Nodes = [node],
                };
            }
        }
    }
}
