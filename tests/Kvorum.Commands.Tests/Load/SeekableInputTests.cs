using System.Text;
using Kvorum.Commands.Load;

namespace Kvorum.Commands.Tests.Load;

/// <summary>How much of a pipe is copied to the disk.</summary>
public sealed class SeekableInputTests
{
    private const int Length = 3 * SeekableInput.HeadBytes;

    public static TheoryData<string, string, int> Exports => new MatrixTheoryData<string, string, int>(
        ["utf-8", "utf-16", "utf-16BE", "utf-32"], ["{}", "\r\n\t[]", "// Keys\n[]"], [0, 2 * SeekableInput.HeadBytes]);

    [Theory]
    [MemberData(nameof(Exports))]
    public void An_export_is_copied_whole(string encodingName, string start, int spaces)
    {
        var encoding = Encoding.GetEncoding(encodingName);
        var text = $"{new string(' ', spaces)}{start}".PadRight(Length);
        using var input = new MemoryStream([.. encoding.Preamble, .. encoding.GetBytes(text)]);

        using var copy = SeekableInput.CopyToTemporaryFile(input);

        Assert.Equal(input.Length, copy.Length);
    }

    [Theory]
    [InlineData('\0')]
    [InlineData('<')]
    [InlineData('7')]
    public void Other_input_is_refused_after_its_first_bytes(char letter)
    {
        using var input = new MemoryStream(Encoding.UTF8.GetBytes(new string(letter, Length)));

        using var copy = SeekableInput.CopyToTemporaryFile(input);

        Assert.Equal(SeekableInput.HeadBytes, input.Position);
        Assert.Throws<BadExportException>(() => new ExportReader(copy).Read().ToList());
    }
}
