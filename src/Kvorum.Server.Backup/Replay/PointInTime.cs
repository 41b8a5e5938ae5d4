using System.Globalization;
using System.Text.RegularExpressions;
using Kvorum.Protocol.Units;
using Kvorum.Server.Input;

namespace Kvorum.Server.Backup.Replay;

/// <summary>
/// A point in time, given by the user as a revision or a time. With neither, it means the latest state.
/// </summary>
/// <param name="Time">Unix milliseconds.</param>
internal sealed partial record PointInTime(long? Revision = null, long? Time = null)
{
    public const string Forms = "a revision, or a time such as '10m ago', '14:30', '2030-01-02 14:30:05+01:00' or "
        + "@UNIX-SECONDS";

    /// <summary>
    /// The largest number after '@' that is read as Unix seconds; it is a time in the year 9999. Larger numbers are
    /// read as milliseconds.
    /// </summary>
    private const long SecondsMax = 253_402_000_000;

    private static readonly string[] FileNameFormats = ["yyyyMMdd'T'HHmmss'Z'", "yyyyMMdd'T'HHmmssfff'Z'"];

    public bool IsLatest => Revision is null && Time is null;

    /// <param name="zoneVariable">The value of the TZ environment variable.</param>
    /// <exception cref="FormatException">The text is not a revision or a time, or is ambiguous.</exception>
    public static PointInTime OfOption(string option, string text, TimeProvider clock, string? zoneVariable)
    {
        try
        {
            return Read(Blanks().Replace(UserInputText.Clean(text), " "), clock, zoneVariable)
                ?? throw new FormatException(Forms);
        }
        catch (Exception e) when (e is FormatException or OverflowException or ArgumentException)
        {
            throw new FormatException(
                $"{option}: expected {(e is FormatException ? e.Message : Forms)}, found {UserInputText.Quote(text)}.");
        }
    }

    /// <summary>
    /// Formats a time in the local zone, in a form that commands accept and that needs no shell quoting.
    /// </summary>
    public static string Text(long time) => TimeZoneInfo
        .ConvertTime(DateTimeOffset.FromUnixTimeMilliseconds(time), TimeZoneInfo.Local)
        .ToString("yyyy-MM-dd'T'HH:mm:ss.fffzzz", CultureInfo.InvariantCulture);

    public static string Text(long revision, long time) => $"revision {revision} at {Text(time)}";

    public override string ToString() =>
        Revision is { } revision ? $"revision {revision}" : Time is { } time ? Text(time) : "the latest moment";

    private static PointInTime? Read(string text, TimeProvider clock, string? zoneVariable)
    {
        if (text.ToUpperInvariant() is "NOW" or "LATEST")
        {
            return new PointInTime();
        }

        if (RevisionForm().Match(text) is { Success: true } revision)
        {
            var digits = string.Concat(revision.Groups[1].Value.Where(char.IsAsciiDigit));
            var number = long.Parse(digits, CultureInfo.InvariantCulture);
            return number > 0 ? new PointInTime(number) : null;
        }

        if (text is ['@', .. var count])
        {
            return !decimal.TryParse(count, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var unix)
                ? null
                : At(DateTimeOffset.FromUnixTimeMilliseconds((long)(unix < SecondsMax ? unix * 1_000 : unix)));
        }

        if (DateTimeParser.Read(text, clock, zoneVariable) is { } onClock)
        {
            return At(onClock);
        }

        if (DateTimeOffset.TryParseExact(
            text, FileNameFormats, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var exact))
        {
            return At(exact);
        }

        var duration = AgoForm().Match(text).Groups[1].Value;
        return Quantity.Milliseconds(duration, bareUnit: null, max: 3_660 * Quantity.Day) is >= 0 and var age
            ? At(clock.GetUtcNow().AddMilliseconds(-(double)age))
            : null;
    }

    private static PointInTime At(DateTimeOffset time) => time.UtcDateTime.Year is >= 1970 and < 9999
        ? new(Time: time.ToUnixTimeMilliseconds())
        : throw new FormatException(Forms);

    [GeneratedRegex(@"\s+")]
    private static partial Regex Blanks();

    [GeneratedRegex(@"^(?:r|rev |revision )?([0-9]+|[0-9]{1,3}(?:[,_][0-9]{3})+)$", RegexOptions.IgnoreCase)]
    private static partial Regex RevisionForm();

    [GeneratedRegex(@"^(?:now ?- ?|-)?(.*?)(?: ago)?$", RegexOptions.IgnoreCase)]
    private static partial Regex AgoForm();
}
