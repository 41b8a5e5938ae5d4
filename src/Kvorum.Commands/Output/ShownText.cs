using System.Buffers;
using System.Globalization;
using System.Text;
using Spectre.Console.Rendering;

namespace Kvorum.Commands;

/// <summary>Keys and values on a terminal: any bytes, and none of them may act on it.</summary>
internal static class ShownText
{
    private const string Cut = "…";

    /// <summary>Text as it is; control characters and bytes that are no UTF-8 as \n, \u001b, \xff.</summary>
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
                shown.Append(rune.ToString());
            }

            bytes = bytes[length..];
        }

        return shown.ToString();
    }

    /// <summary>The beginning of a text that fits into so many cells of a terminal.</summary>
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

    /// <summary>How many cells of a terminal a text takes: none for an accent of its own, two for 漢.</summary>
    public static int CellsOf(string text) => new Segment(text).CellCount();

    /// <summary>Controls move the cursor or worse, and formats turn the direction of writing.</summary>
    private static bool IsActive(Rune rune) => Rune.GetUnicodeCategory(rune)
        is UnicodeCategory.Control or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator
        || rune.Value is (>= 0x202A and <= 0x202E) or (>= 0x2066 and <= 0x2069);
}
