using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Health;

public sealed class CertificateExpiryTests
{
    private static readonly DateTimeOffset Now = new(2030, 6, 1, 0, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData(365, 40, null)]
    [InlineData(365, 27, "certificate-expiring")]
    [InlineData(365, -1, "certificate-expired")]
    [InlineData(1, 0.3, null)]
    [InlineData(1, 0.1, "certificate-expiring")]
    public void The_notice_fits_the_lifetime(double lifetimeDays, double daysLeft, string? code)
    {
        using var certificate = Certificate(lifetimeDays, daysLeft);
        var own = new TlsCredentials(SslStreamCertificateContext.Create(certificate, null, offline: true), null);
        Assert.Equal(code, Find(own).SingleOrDefault()?.Code);
    }

    [Fact]
    public void A_trust_file_expires_with_its_last_authority()
    {
        using X509Certificate2 old = Certificate(3650, -5), next = Certificate(3650, 3000);
        Assert.Empty(Find(new TlsCredentials(null, [old, next])));
        Assert.Contains("--peer-trusted-ca-file", Assert.Single(Find(new TlsCredentials(null, [old]))).What);
    }

    private static Finding[] Find(TlsCredentials credentials)
    {
        using var port = new LiveCredentials(new TlsFiles(), TlsFlags.Peers, credentials);
        return [.. CertificateExpiry.Of(port, "n1", Now)];
    }

    private static X509Certificate2 Certificate(double lifetimeDays, double daysLeft)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new CertificateRequest("CN=n1", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(Now.AddDays(daysLeft - lifetimeDays), Now.AddDays(daysLeft));
    }
}
