using Kvorum.Protocol.Units;

namespace Kvorum.Commands.Serve;

/// <summary>Thrown for a well-formed number that is outside the range allowed for its setting.</summary>
/// <param name="nearest">
/// The nearest allowed value, formatted as the user would write it; null if the given number is not positive.
/// </param>
internal sealed class OutOfRangeException(string expected, string? nearest) : FormatException(expected)
{
    public string? Nearest { get; } = nearest;
}

/// <summary>
/// Parses counts, sizes and durations, and checks that they are within limits. For bad input, it throws a
/// <see cref="FormatException"/> whose message describes what is valid.
/// </summary>
internal static class Amount
{
    private const decimal RetentionMax = 10 * 366 * Quantity.Day;

    public static long Count(string text, long min, long max) =>
        (long)Within(Quantity.Count(text), min, max, $"a whole number from {min} to {max}");

    public static long Bytes(string text, long bytesMin, long bytesMax) => (long)Within(
        Quantity.Bytes(text), bytesMin, bytesMax,
        $"bytes from {bytesMin} to {bytesMax}, or with a unit such as 512KiB or 64MiB");

    /// <summary>
    /// Parses a quota as etcd does: 0 selects the default (null), and a negative number means unlimited.
    /// </summary>
    public static long? Quota(string text) => Quantity.Bytes(text) switch
    {
        < 0 => long.MaxValue,
        0 => null,
        _ => Bytes(text, 0, 1L << 50),
    };

    public static long HistoryLimit(string text) => Quantity.Bytes(text) == 0 ? 0 : (long)Within(
        Quantity.Bytes(text), 4 << 20, 1L << 50, "a size of at least 4MiB, such as 256MiB, or 0 for no limit");

    /// <summary>
    /// Parses a duration. A bare number means milliseconds, as in etcd, unless <paramref name="needsUnit"/> is set.
    /// </summary>
    public static TimeSpan Duration(string text, long millisecondsMin, long millisecondsMax, bool needsUnit = false) =>
        Time(
            text, needsUnit ? null : 1, millisecondsMin, millisecondsMax,
            $"milliseconds from {millisecondsMin} to {millisecondsMax}, or a duration such as 500ms or 5s");

    /// <summary>Parses a duration in a client command's option. A bare number means seconds.</summary>
    public static TimeSpan CommandDuration(string text, long millisecondsMin, long millisecondsMax) => Time(
        text, Quantity.Second, millisecondsMin, millisecondsMax,
        FormattableString.Invariant(
            $"seconds from {millisecondsMin / Quantity.Second} to {millisecondsMax / Quantity.Second}")
        + ", or a duration such as 5s or 2m");

    /// <summary>Parses a history retention. A bare number means hours, as in etcd.</summary>
    public static TimeSpan Retention(string text) => Time(
        text, Quantity.Hour, 0, RetentionMax, "hours, or a duration such as 7d, 30m or 1h30m, at most 10 years");

    /// <summary>
    /// Parses a duration, and requires a unit. A bare number would be ambiguous, because it means milliseconds in some
    /// other settings and hours in others.
    /// </summary>
    public static TimeSpan Interval(string text) => Quantity.Milliseconds(text, 1, RetentionMax) is > 0 and var number
        && !char.IsLetter(text.TrimEnd()[^1]) && !text.Contains(':', StringComparison.Ordinal)
        ? throw new FormatException(
            FormattableString.Invariant($"a time with its unit, such as {number}d, {number}h or {number}m"))
        : Time(text, null, 0, RetentionMax, "a duration such as 30m, 24h or 7d, at most 10 years");

    public static TimeSpan ShortInterval(string text) =>
        Time(text, null, 0, RetentionMax, "a duration with its unit, such as 400ms or 5s");

    /// <summary>Parses a duration, or 0. A bare number means nanoseconds, as in etcd's configuration file.</summary>
    public static TimeSpan GoDuration(string text, TimeSpan min)
    {
        const decimal Nanosecond = 0.000_001m;

        // The limit of 30 days is close to the longest wait that a timer supports.
        var (max, range) = min > TimeSpan.Zero
            ? (30 * Quantity.Day, $", from {min.TotalMilliseconds}ms to 720h")
            : (long.MaxValue * Nanosecond, "");
        return Quantity.Milliseconds(text, Nanosecond, max) == 0
            ? TimeSpan.Zero
            : Time(text, Nanosecond, (long)min.TotalMilliseconds, max, $"a duration such as 5s or 1h30m{range}");
    }

    /// <summary>Parses a whole number of seconds, given as a bare number or as a duration such as 5m.</summary>
    public static long Seconds(string text, long min, long max) => Whole(text, Quantity.Second, "seconds", min, max);

    /// <summary>Parses a whole number of minutes, given as a bare number or as a duration such as 2h.</summary>
    public static long Minutes(string text, long min, long max) => Whole(text, Quantity.Minute, "minutes", min, max);

    private static long Whole(string text, decimal unit, string name, long min, long max)
    {
        var count = Quantity.Milliseconds(text, unit, max * unit) / unit;
        return (long)Within(
            count % 1 == 0 ? count : null, min, max,
            $"a whole number of {name} from {min} to {max}, written as a number or like 5m");
    }

    private static TimeSpan Time(string text, decimal? bareUnit, decimal min, decimal max, string expected) => new(
        (long)(Within(Quantity.Milliseconds(text, bareUnit, max), min, max, expected, "ms")
            * TimeSpan.TicksPerMillisecond));

    private static decimal Within(decimal? read, decimal min, decimal max, string expected, string unit = "") =>
        read is not { } value ? throw new FormatException(expected)
        : value >= min && value <= max ? value
        : throw new OutOfRangeException(expected, value > 0 ? $"{Math.Clamp(value, min, max):0}{unit}" : null);
}
