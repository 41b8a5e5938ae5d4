using Kvorum.Server.Input;

namespace Kvorum.Commands;

/// <summary>Limits messages that quote input, so that a wrong file cannot flood a terminal or a log.</summary>
internal static class MessageLimits
{
    public const int LinesMax = 40;

    /// <summary>A line has room for the longest quoted value, and for the text around it.</summary>
    public const int LineLengthMax = UserInputText.QuotedLengthMax + 1_000;

    /// <summary>Shortens a message. Its last line is kept, because that often has the advice.</summary>
    public static string Apply(string message)
    {
        var lines = message.Split('\n');
        if (lines.Length > LinesMax)
        {
            lines = [.. lines[..(LinesMax - 2)], $"[{lines.Length - LinesMax + 1} lines omitted]", lines[^1]];
        }

        return string.Join('\n', lines.Select(line => UserInputText.Shorten(line, LineLengthMax)));
    }
}
