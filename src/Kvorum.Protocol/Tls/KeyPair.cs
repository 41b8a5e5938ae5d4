using System.Net.Security;
using System.Runtime.CompilerServices;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Kvorum.Protocol.Tls;

/// <summary>Loads the certificate that a node or a client presents, with its private key and its chain.</summary>
public static class KeyPair
{
    private const string Rsa = "1.2.840.113549.1.1.1";
    private const string Ecdsa = "1.2.840.10045.2.1";

    /// <summary>
    /// The PEM labels of PKCS#8, PKCS#1 and SEC 1 keys. As in Go, all formats are tried regardless of the label.
    /// </summary>
    private static readonly string[] KeyLabels = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"];

    /// <summary>
    /// The certificates that have a key file. The references are weak, so that the garbage collector still deletes the
    /// file of a certificate that was replaced.
    /// </summary>
    private static readonly ConditionalWeakTable<X509Certificate2, object?> Imported = new();

    /// <param name="certificates">The certificate, followed by its chain.</param>
    /// <param name="key">The private key's file, which may also be the certificates' file.</param>
    /// <exception cref="ArgumentException">
    /// The certificate or key is unusable. The message names the file and the cause.
    /// </exception>
    public static SslStreamCertificateContext Load(PemFile certificates, PemFile key)
    {
        var chain = certificates.Certificates();
        if (WithKey(chain[0], key) is not { } leaf)
        {
            throw Explain(certificates, chain, key);
        }

        chain.RemoveAt(0);
        try
        {
            var context = SslStreamCertificateContext.Create(ForSystemTls(leaf), chain, offline: true);
            BeginHandshake(context);
            return context;
        }
        catch (NotSupportedException)
        {
            throw certificates.Refusal("a certificate whose key may sign", "a key usage without digitalSignature");
        }
        catch (Exception error) when (error is AuthenticationException or CryptographicException)
        {
            throw WithProfileHint(certificates.Refusal(
                "a certificate that this system's TLS library accepts (usually RSA of 2048 bits or more, or P-256, "
                    + "P-384 or P-521, and no SHA-1 signature)",
                $"one that it refuses ({error.GetBaseException().Message.TrimEnd('.')})"));
        }
    }

    /// <summary>
    /// Deletes the files in which Windows keeps the loaded keys, and which .NET leaves in the user's profile at exit.
    /// Call it last: no new connection can use these certificates afterwards. It does nothing on other systems.
    /// </summary>
    public static void DeleteKeyFiles()
    {
        foreach (var (certificate, _) in Imported)
        {
            certificate.Dispose();
        }
    }

    /// <summary>
    /// Reimports the certificate on Windows, where TLS runs in another process that cannot use an ephemeral key.
    /// </summary>
    private static X509Certificate2 ForSystemTls(X509Certificate2 certificate)
    {
        if (!OperatingSystem.IsWindows())
        {
            return certificate;
        }

        var imported = X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), password: null);
        Imported.Add(imported, null);
        return imported;
    }

    /// <summary>Names a cause that Windows reports only as a missing file (dotnet/runtime#59329).</summary>
    private static ArgumentException WithProfileHint(ArgumentException refusal) => OperatingSystem.IsWindows()
        ? new ArgumentException(
            $"{refusal.Message} Windows also refuses a valid key if the account's user profile is not loaded. "
            + "In IIS, turn on 'Load User Profile'.")
        : refusal;

    /// <summary>
    /// Tests the certificate by starting an in-memory handshake. OpenSSL enforces the system's security level only
    /// during a handshake, so loading the certificate would not reveal that it is too weak.
    /// </summary>
    private static void BeginHandshake(SslStreamCertificateContext context)
    {
        if (!OperatingSystem.IsLinux())
        {
            return;
        }

        using var wire = new MemoryStream();
        Run(tls => tls.AuthenticateAsClient(new SslClientAuthenticationOptions { AllowTlsResume = false }));
        wire.Position = 0;
        Run(tls => tls.AuthenticateAsServer(
            new SslServerAuthenticationOptions { ServerCertificateContext = context, AllowTlsResume = false }));

        void Run(Action<SslStream> side)
        {
            try
            {
                using var tls = new SslStream(wire, leaveInnerStreamOpen: true);
                side(tls);
            }
            catch (IOException)
            {
                // Expected: the stream ends after this side has written its hello.
            }
        }
    }

    private static bool CanDecode(byte[] key, string label)
    {
        using var rsa = RSA.Create();
        using var ecdsa = ECDsa.Create();
        return CanImport(rsa) || CanImport(ecdsa);

        bool CanImport(AsymmetricAlgorithm algorithm)
        {
            try
            {
                algorithm.ImportFromPem(PemEncoding.Write(label, key));

                // Export the key as a test, because a multi-prime RSA key imports successfully and fails only on
                // export.
                return algorithm is RSA
                    ? rsa.ExportParameters(includePrivateParameters: true).D is not null
                    : ecdsa.ExportParameters(includePrivateParameters: false).Curve.IsNamed;
            }
            catch (Exception error) when (error is CryptographicException or ArgumentException)
            {
                return false;
            }
        }
    }

    private static IEnumerable<PemBlock> KeysOf(PemFile file) =>
        file.Blocks().Where(block => block.IsEncrypted || KeyLabels.Contains(block.Label));

    private static X509Certificate2? WithKey(X509Certificate2 certificate, PemFile key)
    {
        if (certificate.GetKeyAlgorithm() is not (Rsa or Ecdsa))
        {
            return null;
        }

        foreach (var bytes in KeysOf(key).Select(block => block.Bytes).OfType<byte[]>())
        {
            foreach (var label in KeyLabels)
            {
                try
                {
                    return X509Certificate2.CreateFromPem(
                        certificate.ExportCertificatePem(), PemEncoding.Write(label, bytes));
                }
                catch (Exception error) when (error is CryptographicException or ArgumentException)
                {
                    // The format is wrong, or the key does not match the certificate. Try the next format or key.
                }
            }
        }

        return null;
    }

    private static ArgumentException Explain(PemFile certificates, X509Certificate2Collection chain, PemFile key)
    {
        if (certificates.Blocks().First(block => block.IsCertificate).Bytes is null)
        {
            return certificates.Refusal("a certificate in PEM form", certificates.Describe());
        }

        if (chain[0].PublicKey.Oid is { Value: not (Rsa or Ecdsa) } algorithm)
        {
            var name = algorithm.Value == "1.3.101.112" ? "Ed25519" : algorithm.FriendlyName ?? algorithm.Value;
            return certificates.Refusal(
                "a certificate with an RSA or ECDSA key", $"the key type {name}, which .NET does not support for TLS,");
        }

        if (KeysOf(key).Any(block => block.IsEncrypted))
        {
            return key.Refusal("a private key without a password", "an encrypted one");
        }

        if (!KeysOf(key).Any(block => block.Bytes is not null))
        {
            return key.Refusal("a private key in PEM form", key.Describe());
        }

        if (!KeysOf(key).Any(block => block.Bytes is { } bytes && KeyLabels.Any(label => CanDecode(bytes, label))))
        {
            return WithProfileHint(key.Refusal(
                "an RSA key with two primes, or an ECDSA key with a named curve and an uncompressed point",
                "a key of another form, or a damaged one,"));
        }

        return chain.Skip(1).Any(other => WithKey(other, key) is not null)
            ? certificates.Refusal("the key's certificate first and its issuers after it", "another order")
            : key.Refusal(
                $"the private key of the first certificate in {certificates.ShownPath} ({certificates.Setting})",
                "a key that does not match it");
    }
}
