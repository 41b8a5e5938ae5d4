using System.Formats.Asn1;
using System.Numerics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Kvorum.Server.Input;

namespace Kvorum.Server.Security;

/// <summary>Identifies a certificate. A serial number is unique only per issuer (RFC 5280 §4.1.2.2).</summary>
internal readonly record struct IssuerAndSerial(string Issuer, BigInteger Serial)
{
    public static IssuerAndSerial Of(X509Certificate2 certificate) =>
        new(KeyOf(certificate.IssuerName), new BigInteger(certificate.SerialNumberBytes.Span, isBigEndian: true));

    /// <summary>
    /// Normalizes a name, so that string types, case and spacing do not affect comparisons (RFC 5280 §7.1).
    /// </summary>
    public static string KeyOf(X500DistinguishedName name) =>
        string.Join(' ', name.Name.Split(' ', StringSplitOptions.RemoveEmptyEntries)).ToUpperInvariant();
}

/// <summary>The content of a file of certificate revocation lists (RFC 5280 §5.1), in PEM or DER.</summary>
/// <remarks>As in etcd, the file is trusted like the CA file: signatures and dates are not checked.</remarks>
internal sealed record RevocationList(string Flag, string Path, string Content)
{
    private const int BytesMax = 4 << 20;

    /// <exception cref="ArgumentException">The file cannot be read.</exception>
    public static RevocationList Read(string flag, string path)
    {
        try
        {
            using var file = new FileStream(
                path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            var bytes = new byte[file.Length <= BytesMax ? file.Length : throw new IOException("It exceeds 4 MiB.")];
            file.ReadExactly(bytes);
            using var reader = new StreamReader(new MemoryStream(bytes), Encoding.Latin1); // Latin-1 preserves DER.
            return new(flag, path, reader.ReadToEnd());
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or NotSupportedException)
        {
            throw new ArgumentException($"--{flag}: cannot read {UserInputText.Quote(path)}: {error.Message}", error);
        }
    }

    /// <exception cref="ArgumentException">The file holds no list, or a damaged one.</exception>
    public HashSet<IssuerAndSerial> Entries()
    {
        try
        {
            var blocks = Content.Split("-----BEGIN X509 CRL-----")[1..];
            var lists = blocks.Length == 0
                ? Split(Encoding.Latin1.GetBytes(Content))
                : blocks.Select(block => Convert.FromBase64String(block.Split("-----")[0]));
            return [.. lists.SelectMany(EntriesOf)];
        }
        catch (Exception error) when (error is AsnContentException or FormatException or CryptographicException)
        {
            throw new ArgumentException(
                $"--{Flag}: expected a certificate revocation list in PEM or DER, found something else in "
                + $"{UserInputText.Quote(Path)}.", error);
        }
    }

    private static IEnumerable<byte[]> Split(byte[] concatenated)
    {
        var reader = new AsnReader(concatenated, AsnEncodingRules.DER);
        do
        {
            yield return reader.ReadEncodedValue().ToArray();
        }
        while (reader.HasData && reader.PeekTag() == Asn1Tag.Sequence); // Stop at trailing data, such as a line feed.
    }

    private static IEnumerable<IssuerAndSerial> EntriesOf(byte[] der)
    {
        // Call Load only to validate the list. CertificateRevocationListBuilder cannot enumerate the entries, so they
        // are parsed below.
        _ = CertificateRevocationListBuilder.Load(der, out _, out _);

        // The sequences are the signature algorithm, the issuer and, unless the list is empty, the entries.
        var sequences = new List<ReadOnlyMemory<byte>>();
        for (var fields = new AsnReader(der, AsnEncodingRules.DER).ReadSequence().ReadSequence(); fields.HasData;)
        {
            var tag = fields.PeekTag();
            var field = fields.ReadEncodedValue();
            if (tag == Asn1Tag.Sequence)
            {
                sequences.Add(field);
            }
        }

        if (sequences is [_, var name, var revoked])
        {
            var issuer = IssuerAndSerial.KeyOf(new X500DistinguishedName(name.Span));
            for (var entries = new AsnReader(revoked, AsnEncodingRules.DER).ReadSequence(); entries.HasData;)
            {
                yield return new(issuer, entries.ReadSequence().ReadInteger());
            }
        }
    }
}
