using System.Text;
using Kvorum.Server.Backup.Archive;

namespace Kvorum.Commands.Tests.Archive;

/// <summary>
/// Stored archives open only if a file keeps giving the same key. The expected ids are those of release 0.9.
/// </summary>
public sealed class ArchiveKeyTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    [Theory]
    [InlineData("e0e1e2e3e4e5e6e7e8e9eaebecedeeeff0f1f2f3f4f5f6f7f8f9fafbfcfdfeff")]
    [InlineData("E0E1E2E3E4E5E6E7E8E9EAEBECEDEEEF\nF0F1F2F3F4F5F6F7F8F9FAFBFCFDFEFF\n")]
    [InlineData("\"4OHi4+Tl5ufo6err7O3u7/Dx8vP09fb3+Pn6+/z9/v8=\"\n")]
    [InlineData("4OHi4+Tl5ufo6err7O3u7/Dx8vP09fb3+Pn6+/z9/v9=")] // Its last two bits belong to no byte.
    public void Text_gives_the_same_key_however_it_was_saved(string text)
    {
        var bigEndian = new UTF32Encoding(bigEndian: true, byteOrderMark: true);
        Assert.All(
            SavedForms.Of(text).Append([.. bigEndian.Preamble, .. bigEndian.GetBytes(text)]),
            saved => Assert.Equal(0x1dd68aa47d3a97d7UL, Read(saved).Id));
    }

    [Theory]
    [InlineData("80", 0xbe5efa9587b9c997UL)]
    [InlineData("efbb", 0x22593f8a6babd18fUL)]
    [InlineData("efbbbf80", 0x6e7cb227f8f9aa0bUL)]
    [InlineData("fffe00d8", 0x156dd755b387204bUL)]
    [InlineData("feffd800", 0x113288573a7db34bUL)]
    [InlineData("fffe0000", 0xdb8294864b94844bUL)]
    [InlineData("0000feff", 0x10ba85a9fc6dd90fUL)]
    public void A_raw_key_may_begin_like_a_byte_order_mark(string start, ulong id) =>
        Assert.Equal(id, Read(PaddedWithLetters(start)).Id);

    [Theory]
    [InlineData("", 32)]
    [InlineData("efbbbf", 29)]
    [InlineData("fffe", 15)]
    [InlineData("feff", 15)]
    public void Text_of_32_bytes_is_no_key_and_is_not_shown(string mark, int characters) => Assert.EndsWith(
        $"'openssl rand -hex 32' prints, found {characters} other characters.",
        Assert.Throws<ArgumentException>(() => Read(PaddedWithLetters(mark))).Message);

    [Fact]
    public void A_raw_key_with_a_line_feed_is_refused() => Assert.EndsWith(
        "found 33 bytes that are not text.",
        Assert.Throws<ArgumentException>(() => Read([.. PaddedWithLetters("80"), (byte)'\n'])).Message);

    public void Dispose() => _directory.Dispose();

    private static byte[] PaddedWithLetters(string hex) =>
        [.. Convert.FromHexString(hex), .. Enumerable.Repeat((byte)'A', 32 - (hex.Length / 2))];

    private ArchiveKey Read(byte[] content)
    {
        File.WriteAllBytes(_directory.At("key"), content);
        return ArchiveKey.Read(_directory.At("key"));
    }
}
