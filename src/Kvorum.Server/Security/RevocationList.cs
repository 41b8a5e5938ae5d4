using System.Formats.Asn1;
using System.Numerics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Kvorum.Server;

/// <summary>The content of a file of certificate revocation lists (RFC 5280 §5.1), in PEM or DER.</summary>
/// <remarks>As in etcd, the file is trusted like the CA file: only its serial numbers count.</remarks>
internal sealed record RevocationList(string Flag, string Path, string Content)
{
    private const int BytesMax = 4 << 20;

    /// <exception cref="ArgumentException">It cannot be read.</exception>
    public static RevocationList Read(string flag, string path)
    {
        try
        {
            using var file = File.OpenRead(path);
            var bytes = new byte[file.Length <= BytesMax ? file.Length : throw new IOException("It exceeds 4 MiB.")];
            file.ReadExactly(bytes);
            return new(flag, path, Encoding.Latin1.GetString(SavedText.ToUtf8(bytes).Span));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or NotSupportedException)
        {
            throw new ArgumentException($"--{flag}: cannot read {TypedText.Quote(path)}: {error.Message}", error);
        }
    }

    public static BigInteger SerialOf(X509Certificate2 certificate) =>
        new(certificate.SerialNumberBytes.Span, isBigEndian: true);

    /// <exception cref="ArgumentException">The file holds no list, or a damaged one.</exception>
    public HashSet<BigInteger> Serials()
    {
        try
        {
            var blocks = Content.Split("-----BEGIN X509 CRL-----")[1..];
            IEnumerable<byte[]> lists = blocks.Length == 0
                ? [Encoding.Latin1.GetBytes(Content)]
                : blocks.Select(block => Convert.FromBase64String(block.Split("-----")[0]));
            return [.. lists.SelectMany(SerialsOf)];
        }
        catch (Exception error) when (error is AsnContentException or FormatException or CryptographicException)
        {
            throw new ArgumentException(
                $"--{Flag}: expected a certificate revocation list in PEM or DER, found something else in "
                + $"{TypedText.Quote(Path)}.", error);
        }
    }

    private static IEnumerable<BigInteger> SerialsOf(byte[] der)
    {
        _ = CertificateRevocationListBuilder.Load(der, out _, out _); // Validates, but cannot list the entries.

        // The third sequence, after the signature algorithm and the issuer; an empty list has none.
        var fields = new AsnReader(der, AsnEncodingRules.DER).ReadSequence().ReadSequence();
        for (var sequences = 0; fields.HasData; fields.ReadEncodedValue())
        {
            if (fields.PeekTag() == Asn1Tag.Sequence && ++sequences == 3)
            {
                for (var entries = fields.ReadSequence(); entries.HasData;)
                {
                    yield return entries.ReadSequence().ReadInteger();
                }

                yield break;
            }
        }
    }
}
