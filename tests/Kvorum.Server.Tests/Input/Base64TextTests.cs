using Kvorum.Server.Input;

namespace Kvorum.Server.Tests.Input;

public sealed class Base64TextTests
{
    [Theory]
    [InlineData("QR==", "QQ==")]
    [InlineData("QUJ=", "QUI=")]
    [InlineData("QUJD//==", "QUJD/w==")]
    [InlineData("QR\r\n= =\n", "QQ\r\n= =\n")]
    public void Unused_bits_are_cleared(string text, string expected) =>
        Assert.Equal(expected, Base64Text.ClearUnusedBits(text));

    [Theory]
    [InlineData("")]
    [InlineData("==")]
    [InlineData("QQ==")]
    [InlineData("QUJD")]
    [InlineData("QR")]
    [InlineData("Q?==")]
    [InlineData("R===")]
    public void Other_text_is_unchanged(string text) => Assert.Equal(text, Base64Text.ClearUnusedBits(text));
}
