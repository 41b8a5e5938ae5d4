using System.Globalization;
using System.Text.RegularExpressions;

namespace Kvorum.Server.Backup.Replay;

/// <summary>Reads a date and a time of day as people type them, and as 'date' and logs print them.</summary>
internal static partial class DateTimeParser
{
    private const string Months = "janfebmaraprmayjunjulaugsepoctnovdec";

    /// <param name="zoneVariable">The value of TZ, from which the clock's zone should have been loaded.</param>
    /// <returns>Null if the text has another form.</returns>
    /// <exception cref="FormatException">
    /// The time is invalid or ambiguous. The message names the expected input.
    /// </exception>
    public static DateTimeOffset? Read(string text, TimeProvider clock, string? zoneVariable)
    {
        if (Form().Match(text) is not { Success: true, Groups: var parts } || parts["year"].Captures.Count > 1)
        {
            return null;
        }

        var sign = parts["sign"].Value == "-" ? -1 : 1;
        TimeSpan? offset = parts["offset"].Success
            ? sign * new TimeSpan(Number(parts["zh"]), Number(parts["zm"]), 0)
            : null;
        if (offset is null && !IsLoaded(clock.LocalTimeZone, zoneVariable))
        {
            throw new FormatException(
                $"an offset such as +01:00, because TZ={zoneVariable} names no installed zone such as Europe/Paris");
        }

        var today = (offset is { } given ? clock.GetUtcNow().ToOffset(given) : clock.GetLocalNow()).Date;
        var time = Day(parts, today) + TimeOfDay(parts);
        return offset is { } known ? new(time, known) : InZone(time, clock.LocalTimeZone, parts["zone"].Value);
    }

    /// <summary>
    /// Whether the zone named by TZ was loaded. On Unix, .NET silently falls back to UTC if TZ names no zone file, as
    /// with the POSIX rule EST5.
    /// </summary>
    public static bool IsLoaded(TimeZoneInfo zone, string? zoneVariable) =>
        OperatingSystem.IsWindows() || zone.Id != TimeZoneInfo.Utc.Id || UtcName().IsMatch(zoneVariable ?? "");

    private static DateTime Day(GroupCollection parts, DateTime today)
    {
        if (!parts["day"].Success)
        {
            return parts["yesterday"].Success ? today.AddDays(-1) : today;
        }

        var month = parts["month"].Success
            ? Number(parts["month"])
            : (Months.IndexOf(parts["name"].Value, StringComparison.OrdinalIgnoreCase) / 3) + 1;
        var day = new DateTime(parts["year"].Success ? Number(parts["year"]) : today.Year, month, Number(parts["day"]));
        return day.DayOfWeek.ToString().StartsWith(parts["weekday"].Value, StringComparison.OrdinalIgnoreCase)
            ? day
            : throw new FormatException($"the weekday of that date, {day.DayOfWeek}");
    }

    private static TimeSpan TimeOfDay(GroupCollection parts)
    {
        var hour = Number(parts["hour"]);
        hour = !parts["half"].Success ? hour
            : hour is >= 1 and <= 12 ? (hour % 12) + (parts["half"].Value is "p" or "P" ? 12 : 0)
            : throw new FormatException(PointInTime.Forms);
        var milliseconds = int.Parse(parts["fraction"].Value.PadRight(3, '0')[..3], CultureInfo.InvariantCulture);
        return new TimeOnly(hour, Number(parts["minute"]), Number(parts["second"]), milliseconds).ToTimeSpan();
    }

    /// <param name="abbreviation">
    /// The typed zone abbreviation, or empty. Only the local zone's abbreviation at that time is accepted, because
    /// abbreviations such as CST are ambiguous.
    /// </param>
    private static DateTimeOffset InZone(DateTime time, TimeZoneInfo zone, string abbreviation)
    {
        // Try the UTC offsets of the day before and the day after. At a daylight saving transition, a local time can be
        // valid with both offsets or with neither.
        DateTimeOffset[] instants =
        [
            .. ((int[])[-1, 1]).Select(days => zone.GetUtcOffset(new DateTimeOffset(time.AddDays(days), default)))
                .Distinct().Select(offset => new DateTimeOffset(time, offset))
                .Where(instant => zone.GetUtcOffset(instant) == instant.Offset),
        ];
        return instants.Where(IsNamed).ToArray() is [var only] ? only : throw new FormatException(
            "an offset such as +01:00, because " + (instants.Length == 1
                ? $"the local zone {zone.Id} is not on {abbreviation} then"
                : $"the clocks of {zone.Id} change then"));

        bool IsNamed(DateTimeOffset instant) => abbreviation.Length == 0 || abbreviation.Equals(
            zone.IsDaylightSavingTime(instant) ? zone.DaylightName : zone.StandardName,
            StringComparison.OrdinalIgnoreCase);
    }

    private static int Number(Group digits) =>
        digits.Success ? int.Parse(digits.Value, CultureInfo.InvariantCulture) : 0;

    [GeneratedRegex(
        "^:?(?:|/etc/localtime|(?:.*/)?(?:UTC|UCT|GMT|Z|Zulu|Universal|Greenwich)(?:[+-]?0+)?)$",
        RegexOptions.IgnoreCase)]
    private static partial Regex UtcName();

    [GeneratedRegex(
        """
        ^(?=.)
        (?:(?:today|(?<yesterday>yesterday))\ (?:at\ )?
          |(?:(?<weekday>mon|tue|wed|thu|fri|sat|sun)[a-z]*,?\ )?
           (?:(?<year>[0-9]{4})-(?<month>[0-9]{1,2})-(?<day>[0-9]{1,2})(?:$|[T\ ])
             |(?:(?<day>[0-9]{1,2})\ )?(?<name>jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*
              (?(day)|\ (?<day>[0-9]{1,2})),?(?:\ (?<year>[0-9]{4}),?)?(?:$|\ )))?
        (?:(?<hour>[0-9]{1,2})
           (?::(?<minute>[0-9]{2})(?::(?<second>[0-9]{2})(?:[.,](?<fraction>[0-9]+))?)?|(?=\ ?[ap]m))
           (?:\ ?(?<half>[ap])m)?
           (?(name)(?:\ (?<year>[0-9]{4}))?)
           (?:\ ?(?<offset>Z|UTC|GMT
               |(?:UTC|GMT)?(?<sign>[+-])(?<zh>[0-9]{1,2})(?::?(?<zm>[0-5][0-9]))?(?:\ [a-z]{3,4})?)
             |\ (?<zone>[a-z]{3,4}))?
           (?(name)(?:\ (?<year>[0-9]{4}))?))?$
        """,
        RegexOptions.IgnoreCase | RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Form();
}
