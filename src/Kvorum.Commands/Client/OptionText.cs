using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Client;

/// <summary>Parses option values; an invalid one is a <see cref="UsageException"/> that names the option.</summary>
internal static class OptionText
{
    public static T Read<T>(string name, string text, Func<string, T> read, string? source = null)
    {
        try
        {
            return read(text);
        }
        catch (FormatException e)
        {
            var end = source is null ? "." : $" ({source})";
            throw new UsageException($"{name}: expected {e.Message}, found {SettingText.Shown(text)}{end}", e);
        }
    }

    /// <summary>Parses a duration. A number without a unit means seconds.</summary>
    public static TimeSpan Duration(string name, string text, long millisecondsMin, long millisecondsMax) =>
        Read(name, text, _ => Amount.CommandDuration(text, millisecondsMin, millisecondsMax));
}
