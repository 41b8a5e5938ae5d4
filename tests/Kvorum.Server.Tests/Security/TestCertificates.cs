using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Kvorum.Server.Tests.Security;

/// <summary>An authority of a test's own, and files with what it issues; they are deleted at the end.</summary>
internal sealed class TestCertificates : IDisposable
{
    public const string ForServers = "1.3.6.1.5.5.7.3.1";
    public const string ForClients = "1.3.6.1.5.5.7.3.2";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-tls-");
    private readonly X509Certificate2 _root;

    /// <param name="parent">Makes this an intermediate CA; <see cref="RootPath"/> then holds it alone.</param>
    /// <param name="change">Alters the CA's extensions: basic constraints first, then key usage.</param>
    public TestCertificates(
        string name = "Test CA", TestCertificates? parent = null, int untilDays = 400,
        Action<IList<X509Extension>>? change = null)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, true));
        change?.Invoke(request.CertificateExtensions);
        var now = DateTimeOffset.UtcNow;
        using var signed = parent?.Sign(request, now.AddDays(-400), now.AddDays(untilDays), [1]);
        _root = signed?.CopyWithPrivateKey(key) ?? request.CreateSelfSigned(now.AddDays(-400), now.AddDays(untilDays));
        RootPath = Write("ca.crt", _root.ExportCertificatePem() + "\n");
    }

    public string RootPath { get; }

    /// <summary>For 127.0.0.1 and localhost, for a year, for servers and clients, unless told otherwise.</summary>
    /// <param name="file">The name of its files; the same name again replaces them.</param>
    /// <param name="name">The common name; or a whole subject, with its parts named.</param>
    /// <param name="address">An IP address; or a DNS name, which comes with 127.0.0.1.</param>
    public TlsFiles Issue(
        string file, string? name = null, string address = "127.0.0.1", int fromDays = -1, int untilDays = 365,
        params string[] purposes)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var subject = name?.Contains('=') == true ? name : $"CN={name ?? file}";
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.TryParse(address, out var literal) ? literal : IPAddress.Loopback);
        if (literal is null || address == "127.0.0.1")
        {
            names.AddDnsName(literal is null ? address : "localhost");
        }

        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(false, false, 0, true));
        OidCollection usages = [];
        foreach (var purpose in purposes is [] ? [ForServers, ForClients] : purposes)
        {
            usages.Add(new Oid(purpose));
        }

        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(usages, critical: false));
        var now = DateTimeOffset.UtcNow;
        var serial = RandomNumberGenerator.GetBytes(16);
        serial[0] &= 0x7F;
        using var certificate = Sign(request, now.AddDays(fromDays), now.AddDays(untilDays), serial);
        var keyPath = Path.Combine(_directory.FullName, $"{file}.key");
        File.WriteAllText(keyPath, key.ExportPkcs8PrivateKeyPem());
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(keyPath, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }

        return new TlsFiles
        {
            CertificatePath = Write($"{file}.crt", certificate.ExportCertificatePem() + "\n"),
            KeyPath = keyPath,
            TrustedCaPath = RootPath,
        };
    }

    /// <summary>Another file beside the certificates.</summary>
    public string Write(string file, string text)
    {
        var path = Path.Combine(_directory.FullName, file);
        File.WriteAllText(path, text);
        return path;
    }

    public void Dispose()
    {
        _root.Dispose();
        _directory.Delete(recursive: true);
    }

    /// <summary>Signs whether or not this authority may.</summary>
    private X509Certificate2 Sign(CertificateRequest request, DateTimeOffset from, DateTimeOffset until, byte[] serial)
    {
        using var key = _root.GetECDsaPrivateKey()!; // The constructor made one.
        return request.Create(_root.SubjectName, X509SignatureGenerator.CreateForECDsa(key), from, until, serial);
    }
}
