using System.Text;

namespace Kvorum.Server.Settings;

/// <summary>
/// Validates member names. They appear unquoted in file names, member lists and printed commands, so they cannot
/// contain separators or spaces.
/// </summary>
internal static class MemberName
{
    public const string Characters = "letters, digits and the characters -_.:@+";

    private const int BytesMax = 64;

    public static string Expected { get; } = $"1 to {BytesMax} {Characters}, in at most {BytesMax} bytes";

    public static bool IsCharacter(char value) =>
        char.IsLetterOrDigit(value) || value is '-' or '_' or '.' or ':' or '@' or '+';

    public static bool IsValid(string name) =>
        Encoding.UTF8.GetByteCount(name) is > 0 and <= BytesMax && name.All(IsCharacter);
}
