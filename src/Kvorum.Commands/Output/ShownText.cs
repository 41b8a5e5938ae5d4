using System.Buffers;
using System.Globalization;
using System.Text;
using Spectre.Console.Rendering;

namespace Kvorum.Commands;

/// <summary>Escapes and truncates arbitrary bytes, so that they are safe to print on a terminal.</summary>
internal static class ShownText
{
    private const string Cut = "…";

    /// <summary>Decodes UTF-8, and escapes control characters and invalid bytes, as in \n, \u001b and \xff.</summary>
    public static string Of(ReadOnlySpan<byte> bytes)
    {
        var shown = new StringBuilder(bytes.Length);
        while (!bytes.IsEmpty)
        {
            var isText = Rune.DecodeFromUtf8(bytes, out var rune, out var length) is OperationStatus.Done;
            if (!isText)
            {
                foreach (var one in bytes[..length])
                {
                    shown.Append(CultureInfo.InvariantCulture, $@"\x{one:x2}");
                }
            }
            else if (IsActive(rune))
            {
                shown.Append(rune.Value switch
                {
                    '\n' => @"\n",
                    '\r' => @"\r",
                    '\t' => @"\t",
                    var other => string.Create(CultureInfo.InvariantCulture, $@"\u{other:x4}"),
                });
            }
            else
            {
                shown.Append(rune);
            }

            bytes = bytes[length..];
        }

        return shown.ToString();
    }

    /// <summary>Truncates a text, with an ellipsis, to the given number of terminal cells.</summary>
    public static string Fit(string text, int cellsMax)
    {
        if (text.Length <= cellsMax && CellsOf(text) <= cellsMax)
        {
            return text;
        }

        var cells = 0;
        var length = 0;
        while (length < text.Length)
        {
            var next = StringInfo.GetNextTextElementLength(text.AsSpan(length));
            cells += CellsOf(text.Substring(length, next));
            if (cells > cellsMax - 1)
            {
                break;
            }

            length += next;
        }

        return text[..length] + Cut;
    }

    /// <summary>A text's width in terminal cells. A combining accent takes none, and 漢 takes two.</summary>
    public static int CellsOf(string text) => new Segment(text).CellCount();

    /// <summary>
    /// Whether a character affects the terminal: a control character, a line separator or a bidirectional control.
    /// </summary>
    private static bool IsActive(Rune rune) => Rune.GetUnicodeCategory(rune)
        is UnicodeCategory.Control or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator
        || rune.Value is (>= 0x202A and <= 0x202E) or (>= 0x2066 and <= 0x2069);
}
