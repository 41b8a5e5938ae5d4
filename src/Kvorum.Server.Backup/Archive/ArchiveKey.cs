using System.Buffers.Binary;
using System.Security.Cryptography;
using Kvorum.Server.Input;

namespace Kvorum.Server.Backup.Archive;

/// <summary>The key that encrypts an archive.</summary>
internal sealed class ArchiveKey(byte[] secret)
{
    public const int TagBytes = 16;

    private const int KeyBytes = 32;
    private const int FileBytesMax = 4_096;

    /// <summary>
    /// A fingerprint that distinguishes a wrong key from corruption, without revealing the key. Never 0.
    /// </summary>
    public ulong Id { get; } = BinaryPrimitives.ReadUInt64LittleEndian(HMACSHA256.HashData(secret, "key id"u8)) | 1;

    /// <summary>Reads a 32-byte key in hexadecimal, base64 or raw form.</summary>
    /// <exception cref="ArgumentException">The file holds no such key; the message never shows its content.</exception>
    public static ArchiveKey Read(string path)
    {
        path = UserInputPath.ResolveOption("--archive-key-file", path);
        try
        {
            return new ArchiveKey(Parse(SavedText.ReadBytes(path, FileBytesMax)));
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
        {
            throw new ArgumentException(
                $"--archive-key-file {UserInputText.Quote(path)}: {e.Message.TrimEnd('.')}.", e);
        }
    }

    /// <summary>
    /// Creates the cipher for one file. Its key is derived from the secret and the file's header, which contains a
    /// random salt.
    /// </summary>
    public AesGcm CipherFor(ReadOnlySpan<byte> header) =>
        new(HKDF.Expand(HashAlgorithmName.SHA256, secret, KeyBytes, header.ToArray()), TagBytes);

    private static byte[] Parse(byte[] content)
    {
        string saved;
        try
        {
            saved = SavedText.Decode(content);
        }
        catch (FormatException)
        {
            // Only a file that is not text is a raw key. Random bytes are almost never valid text, so 32 bytes of text
            // are probably a password or half of a hexadecimal key.
            return content.Length == KeyBytes ? content : throw NoKey($"{content.Length} bytes that are not text");
        }

        var text = string.Concat(UserInputText.Clean(saved).Where(letter => !char.IsWhiteSpace(letter)));
        var key = new byte[KeyBytes];
        return text.Length == 2 * KeyBytes && text.All(char.IsAsciiHexDigit) ? Convert.FromHexString(text)
            : Convert.TryFromBase64String(Base64Text.ClearUnusedBits(text), key, out var length) && length == KeyBytes
            ? key
            : throw NoKey(text.Length == 0 ? "an empty file" : $"{text.Length} other characters");

        static FormatException NoKey(string found) => new(
            $"expected a key of 32 bytes in hexadecimal or base64, as 'openssl rand -hex 32' prints, found {found}");
    }
}
