using System.Text;

namespace Kvorum.TestSupport;

/// <summary>The ways in which editors and shells save the same text.</summary>
public static class SavedForms
{
    public static IEnumerable<byte[]> Of(string text) =>
        from ending in (string[])["\n", "\r\n", "\r"]
        from encoding in (Encoding[])
            [new UTF8Encoding(false), Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode, Encoding.UTF32]
        select (byte[])[.. encoding.Preamble, .. encoding.GetBytes(text.ReplaceLineEndings(ending))];
}
