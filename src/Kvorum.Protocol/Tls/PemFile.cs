using System.Buffers.Text;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Kvorum.Protocol.Tls;

/// <summary>The content of a file of certificates or keys. Errors name the setting, the file and the cause.</summary>
/// <remarks>
/// The parser tolerates text around the blocks, any line endings and indentation. A file without a byte order mark is
/// read as Latin-1, so that neither a comment in another encoding nor DER data fails to decode.
/// </remarks>
public sealed record PemFile
{
    public const int BytesMax = 1024 * 1024;

    private const string Dashes = "-----";
    private const string Begin = "-----BEGIN ";
    private const int LabelCharactersMax = 40;

    private readonly string _text;

    private PemFile(string setting, string shownPath, string text)
    {
        Setting = setting;
        ShownPath = shownPath;
        _text = text;
    }

    internal string Setting { get; }

    internal string ShownPath { get; }

    /// <param name="setting">The flag or parameter that names the file.</param>
    /// <param name="path">A file, or a pipe as in <c>--cacert &lt;(command)</c>.</param>
    /// <exception cref="ArgumentException">
    /// The file cannot be read, or is larger than <see cref="BytesMax"/>.
    /// </exception>
    public static PemFile Read(string setting, string path)
    {
        var shown = $"'{Escape(path)}'";
        if (path.Length == 0 || path.Contains(Begin, StringComparison.Ordinal) || Directory.Exists(path))
        {
            // If the argument is PEM text instead of a path, do not quote it in the error, because it may be a private
            // key.
            var found = path.Length == 0 ? shown : Directory.Exists(path) ? $"the directory {shown}" : "PEM text";
            throw new ArgumentException($"{setting}: expected the path of a file, found {found}.");
        }

        try
        {
            using var file = new FileStream(
                path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            var bytes = new byte[(file.CanSeek ? Math.Min(file.Length, BytesMax) : BytesMax) + 1];
            var count = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
            using var reader = new StreamReader(new MemoryStream(bytes, 0, count), Encoding.Latin1);
            return count <= BytesMax
                ? new PemFile(setting, shown, reader.ReadToEnd())
                : throw new ArgumentException($"{setting}: expected at most {BytesMax} bytes, found "
                    + $"{(file.CanSeek ? file.Length : "more")} in {shown}.");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new ArgumentException($"{setting}: cannot read {shown}: {Escape(error.Message)}", error);
        }
    }

    /// <summary>The certificates, in order. As in Go, blocks that are cut off or not base64 are skipped.</summary>
    /// <exception cref="ArgumentException">The file has no certificate, or one cannot be parsed.</exception>
    public X509Certificate2Collection Certificates()
    {
        const string Expected = "a certificate in PEM form";
        try
        {
            X509Certificate2Collection found =
            [
                .. Blocks().Where(block => block.IsCertificate).Select(block => block.Bytes).OfType<byte[]>()
                    .Select(bytes => X509Certificate2.CreateFromPem(PemEncoding.Write("CERTIFICATE", bytes))),
            ];
            return found.Count > 0 ? found : throw Refusal(Expected, Describe());
        }
        catch (CryptographicException error)
        {
            throw Refusal(Expected, $"a damaged one ({error.Message.TrimEnd('.')})");
        }
    }

    internal IEnumerable<PemBlock> Blocks()
    {
        foreach (var part in _text.Split(Begin).Skip(1))
        {
            if (part.Split(Dashes, 3) is [{ Length: <= LabelCharactersMax } label, var body, ..] pieces)
            {
                // Lines with a colon are headers (RFC 1421 §4.4).
                var data = string.Concat(body.Split('\r', '\n').Where(line => !line.Contains(':')));
                var isIntact = pieces is [_, _, ['E', 'N', 'D', ..]] && Base64.IsValid(data);
                yield return new PemBlock(
                    label, isIntact ? Convert.FromBase64String(data) : null,
                    label == "ENCRYPTED PRIVATE KEY" || body.Contains("4,ENCRYPTED", StringComparison.Ordinal));
            }
        }
    }

    /// <summary>Describes the file's actual content, for an error about a missing certificate or key.</summary>
    internal string Describe()
    {
        var blocks = Blocks()
            .Select(block => $"a {(block.Bytes is null ? "damaged or truncated " : "")}block {Escape(block.Label)}")
            .Distinct().Take(3).ToArray();
        return _text.Trim() switch
        {
            "" => "nothing",
            var text when text.Contains(@"-----\n", StringComparison.Ordinal) => @"\n in place of line breaks",
            _ when blocks.Length > 0 => string.Join(" and ", blocks),
            ['0', ..] text when !Ascii.IsValid(text) => "binary DER or PKCS#12 data (openssl converts it to PEM)",
            ['L', 'S', '0', 't', ..] => "PEM that is base64-encoded once more (decode it with base64 -d)",
            _ => "no BEGIN line",
        };
    }

    internal ArgumentException Refusal(string expected, string found) =>
        new($"{Setting}: expected {expected}, found {found} in {ShownPath}.");

    private static string Escape(string text) => string.Concat(text.Select(one => one switch
    {
        '\r' => @"\r",
        '\n' => @"\n",
        _ => char.IsControl(one) ? $@"\x{(int)one:x2}" : one.ToString(),
    }));
}

/// <param name="Bytes">Null if the block is damaged.</param>
internal sealed record PemBlock(string Label, byte[]? Bytes, bool IsEncrypted)
{
    public bool IsCertificate => Label is "CERTIFICATE" or "X509 CERTIFICATE";
}
