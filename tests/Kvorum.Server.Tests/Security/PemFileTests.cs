using System.Diagnostics;
using Kvorum.Protocol.Tls;

namespace Kvorum.Server.Tests.Security;

/// <summary>Files as openssl and editors write them. Each script changes the certificate c or its key k.</summary>
public sealed class PemFileTests : IDisposable
{
    private const string New = "openssl req -x509 -subj /CN=node -nodes -keyout k -out c -newkey ";

    private readonly TestCertificates _ours = new();

    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData("(openssl ecparam -name prime256v1; openssl ec -in node.key) >k")]
    [InlineData("openssl ec -in node.key -no_public >k")]
    [InlineData("sed -i 's/PRIVATE/RSA PRIVATE/' k")]
    [InlineData(New + "rsa:2048 && openssl rsa -in k -traditional -out k")]
    [InlineData(New + "ec -pkeyopt ec_paramgen_curve:P-521")]
    [InlineData("cat node.key node.crt ca.crt | tee c >k")]
    [InlineData("sed -i '1i UNENCRYPTED' k; openssl x509 -in node.crt -text >c")]
    [InlineData("sed -i '1a Comment: a header' c k")]
    [InlineData(@"sed -i '1s/^/\xef\xbb\xbf/; s/$/ \r/' c k")]
    [InlineData("sed -i 's/^/    /' c k")]
    [InlineData("iconv -t UTF-16 node.crt >c; iconv -t UTF-32 node.key >k")]
    [InlineData(@"sed -i '1s/^/Gr\xf6\xdfe\n/' c k")]
    [InlineData("rm k; mkfifo k; timeout 60 cp node.key k >/dev/null 2>&1 &")]
    public async Task A_usable_pair_is_loaded(string script)
    {
        var load = await PrepareAsync(script);
        Assert.Equal("CN=node", load());
    }

    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData(New + "ed25519", "cert: .* Ed25519, which .NET does not support")]
    [InlineData(New + "ec -pkeyopt ec_paramgen_curve:P-256 -addext keyUsage=keyAgreement", "without digitalSignature")]
    [InlineData(New + "rsa:512", "cert: .*key too small")]
    [InlineData(New + "rsa:2048 -pkeyopt rsa_keygen_primes:3", "key: .* two primes")]
    [InlineData(New + "ec -pkeyopt ec_paramgen_curve:P-224", "cert: .* P-256, P-384 or P-521")]
    [InlineData("openssl ec -in node.key -conv_form compressed >k", "key: .* an uncompressed point")]
    [InlineData("openssl ec -in node.key -aes128 -passout pass:word >k", "key: .* an encrypted one")]
    [InlineData("openssl pkcs8 -topk8 -in node.key -passout pass:word >k", "key: .* an encrypted one")]
    [InlineData("openssl x509 -in node.crt -outform DER >c", "cert: .* binary DER")]
    [InlineData("openssl pkcs12 -export -in c -inkey node.key -passout pass: >k", "key: .* PKCS#12")]
    [InlineData("openssl req -new -key k -subj /CN=node >c", "cert: .* a block CERTIFICATE REQUEST")]
    [InlineData("openssl ec -in node.key -pubout >k", "key: .* a block PUBLIC KEY")]
    [InlineData("openssl ecparam -name prime256v1 -genkey >k", "key: .* does not match")]
    [InlineData("cat ca.crt node.crt >c", "cert: .* another order")]
    [InlineData("head -3 node.crt | cat - ca.crt >c", "cert: .* truncated block CERTIFICATE")]
    [InlineData("sed -i 3d c", "cert: .* a damaged one")]
    [InlineData("base64 node.crt >c", "cert: .* base64 -d")]
    [InlineData(@"sed -zi 's/\n/\\n/g' k", "key: .* in place of line breaks")]
    [InlineData(": >k", "key: .* found nothing")]
    [InlineData("rm c; mkdir c", "cert: .* the directory")]
    public async Task An_unusable_pair_is_refused_with_the_cause(string script, string message)
    {
        var load = await PrepareAsync(script);
        Assert.Matches(message, Assert.Throws<ArgumentException>(load).Message);
    }

    [Theory]
    [InlineData("ca.crt\r", @"cannot read 'ca.crt\r'")]
    [InlineData("-----BEGIN PRIVATE KEY-----\nsecret", "expected the path of a file, found PEM text.")]
    public void A_wrong_path_is_shown_unambiguously_unless_it_may_be_a_key(string path, string message) =>
        Assert.Contains(
            message, Assert.Throws<ArgumentException>(() => PemFile.Read("key", path)).Message,
            StringComparison.Ordinal);

    public void Dispose() => _ours.Dispose();

    /// <returns>What loads the pair and returns its subject.</returns>
    private async Task<Func<string>> PrepareAsync(string script)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Tool.Find("openssl") is not null, "Needs Linux and openssl.");
        var directory = Path.GetDirectoryName(_ours.Issue("node").KeyPath);
        using var shell = new Process();
        shell.StartInfo = new ProcessStartInfo("sh", ["-ec", $"cp node.crt c; cp node.key k; {script}"])
        {
            WorkingDirectory = directory,
            RedirectStandardError = true,
        };
        shell.Start();
        var errors = await shell.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        await shell.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.True(shell.ExitCode == 0, errors);
        return () => KeyPair.Load(PemFile.Read("cert", $"{directory}/c"), PemFile.Read("key", $"{directory}/k"))
            .TargetCertificate.Subject;
    }
}
