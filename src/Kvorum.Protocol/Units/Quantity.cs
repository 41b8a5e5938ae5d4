using System.Globalization;
using System.Text.RegularExpressions;

namespace Kvorum.Protocol.Units;

/// <summary>Parses the numbers, sizes and durations that users enter (docs/guide/server.md).</summary>
/// <remarks>
/// Each method returns null for invalid text. For ambiguous text it throws a <see cref="FormatException"/> whose
/// message lists the possible meanings. The message is a phrase that callers put after the word "expected".
/// </remarks>
public static partial class Quantity
{
    public const decimal Second = 1_000;
    public const decimal Minute = 60 * Second;
    public const decimal Hour = 60 * Minute;
    public const decimal Day = 24 * Hour;

    private const int LengthMax = 64;

    /// <summary>
    /// Numbers are clamped to this value, which exceeds every limit but cannot overflow with any time unit.
    /// </summary>
    private const decimal NumberMax = 1e19m;

    /// <summary>
    /// The number in a size is clamped to this value before its unit is applied. It is lower than
    /// <see cref="NumberMax"/>, because size units are larger than time units and would overflow.
    /// </summary>
    private const decimal UnitsMax = 1e13m;

    private const string Digits = "[0-9]+(?:_[0-9]+)*";

    /// <summary>
    /// The pattern of a number. Commas are accepted as thousands separators only if there are at least two, because a
    /// single one could be a decimal comma.
    /// </summary>
    private const string Number =
        $@"(?>(?:[0-9]{{1,3}}(?:,[0-9]{{3}}){{2,}}|{Digits}(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]+)?)";

    [GeneratedRegex($@"\A(?<sign>[+-])?(?:(?<number>{Number})\s*(?<unit>\p{{L}}+|\z)\s*)+\z")]
    private static partial Regex Terms();

    [GeneratedRegex(@"\A0(?:[xX][0-9a-fA-F]{1,15}|[oO][0-7]{1,20}|[bB][01]{1,62})\z")]
    private static partial Regex Radix();

    [GeneratedRegex(@"\A(?:([0-9]+),([0-9]+)([\s\p{L}]*)|([1-9][0-9]{0,2})\.([0-9]{3})())\z")]
    private static partial Regex Separated();

    /// <summary>Parses a whole number, such as 10000, 10_000, 1e4 or 0x2710.</summary>
    public static decimal? Count(string text)
    {
        RefuseSeparator(text, mayBePoint: true);
        return TermsOf(text) is [(var number, "")] && decimal.IsInteger(number) ? number : null;
    }

    /// <summary>
    /// Parses a size: a whole number of bytes, or any number with a binary unit, such as 8Gi or 1.5 GiB. The result is
    /// rounded to whole bytes.
    /// </summary>
    public static decimal? Bytes(string text)
    {
        RefuseSeparator(text, mayBePoint: true);
        if (TermsOf(text) is not [var (number, typed)])
        {
            return null;
        }

        var unit = typed.ToUpperInvariant();
        if (unit is "" or "B" or "BYTE" or "BYTES")
        {
            return decimal.IsInteger(number) ? number : null;
        }

        var power = "KMGTP".IndexOf(unit[0], StringComparison.Ordinal) + 1;
        number = Math.Clamp(number, -UnitsMax, UnitsMax);
        return (power, unit[1..]) switch
        {
            ( > 0, "I" or "IB") => decimal.Round(number * (1L << (10 * power))),
            ( > 0, "" or "B") => throw Ambiguous(
                $"{number}{unit[0]}iB (powers of 1024) or {number * (long)Math.Pow(1000, power):0} (powers of 1000)"),
            _ => null,
        };
    }

    /// <summary>Parses a duration, such as 500ms, 1.5s, 1h30m, 7 days or 00:01:30, into milliseconds.</summary>
    /// <param name="bareUnit">The milliseconds per unit of a bare number; null if a unit is required.</param>
    /// <param name="max">
    /// The caller's upper limit, in milliseconds. If it allows a month, the unit M is rejected as ambiguous between
    /// minutes and months.
    /// </param>
    public static decimal? Milliseconds(string text, decimal? bareUnit, decimal max)
    {
        RefuseSeparator(text, mayBePoint: false);
        if (text.Contains(':', StringComparison.Ordinal))
        {
            return Clock(text);
        }

        return TermsOf(text) switch
        {
            null => null,
            [(0, "")] => 0,
            [(var number, "")] => number * bareUnit
                ?? throw Ambiguous($"a time with its unit, such as {number}s or {number}ms"),
            [(var number, "M")] when max >= 28 * Day =>
                throw Ambiguous($"{number}m (minutes) or {30 * number}d (months of 30 days)"),
            var terms => terms.Aggregate((decimal?)0, (sum, term) => sum + (term.Number * UnitOf(term.Unit))),
        };
    }

    private static decimal? UnitOf(string unit) => unit.ToLowerInvariant() switch
    {
        "ns" => 0.000_001m,
        "us" or "\u00b5s" or "\u03bcs" => 0.001m,
        "ms" or "msec" or "millisecond" or "milliseconds" => 1,
        "s" or "sec" or "secs" or "second" or "seconds" => Second,
        "m" or "min" or "mins" or "minute" or "minutes" => Minute,
        "h" or "hr" or "hrs" or "hour" or "hours" => Hour,
        "d" or "day" or "days" => Day,
        "w" or "week" or "weeks" => 7 * Day,
        _ => null,
    };

    private static decimal? Clock(string text) => text.Split(':') switch
    {
        [var first, var second] when byte.TryParse(first, out _) && byte.TryParse(second, out _) =>
            throw Ambiguous($"{first}h{second}m or {first}m{second}s"),

        // Handle 24 hours or more here, because TimeSpan.TryParse would read 48:00:00 as 48 days.
        [var hours, var minutes, var seconds] when int.TryParse(hours, out var count) && count > 23 =>
            (count * Hour) + Clock($"0:{minutes}:{seconds}"),
        [_, _, _] when TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out var time) =>
            (decimal)time.Ticks / TimeSpan.TicksPerMillisecond,
        _ => null,
    };

    /// <summary>Splits the text into pairs of number and unit. Only the last number may lack a unit.</summary>
    private static (decimal Number, string Unit)[]? TermsOf(string text)
    {
        text = text.Length <= LengthMax ? text.Trim() : "";
        if (Radix().IsMatch(text))
        {
            return [(Convert.ToInt64(text[2..], text[1] switch { 'x' or 'X' => 16, 'o' or 'O' => 8, _ => 2 }), "")];
        }

        var match = Terms().Match(text);
        var sign = match.Groups["sign"].Value == "-" ? -1 : 1;
        return match.Success
            ? [.. match.Groups["number"].Captures.Zip(
                match.Groups["unit"].Captures, (number, unit) => (sign * ValueOf(number.Value), unit.Value))]
            : null;
    }

    private static decimal ValueOf(string number) => decimal.TryParse(
        number.Replace("_", "", StringComparison.Ordinal), NumberStyles.Float | NumberStyles.AllowThousands,
        CultureInfo.InvariantCulture, out var value) ? Math.Min(value, NumberMax) : NumberMax;

    /// <summary>Rejects text such as 1,5GiB and 10.000, whose meaning depends on the locale.</summary>
    private static void RefuseSeparator(string text, bool mayBePoint)
    {
        var parts = Separated().Match(text.Trim()).Groups.Values.Skip(1).Where(group => group.Success);
        if (parts.Select(group => group.Value).ToArray() is [var whole, var rest, var unit]
            && (mayBePoint || text.Contains(',', StringComparison.Ordinal)))
        {
            var fraction = $"{whole}.{rest}".TrimEnd('0').TrimEnd('.');
            throw Ambiguous($"{fraction}{unit} or {whole}{rest}{unit}");
        }
    }

    private static FormatException Ambiguous(FormattableString choices) => new(FormattableString.Invariant(choices));
}
