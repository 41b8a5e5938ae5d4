using System.Buffers;
using System.Globalization;
using Kvorum.Server;
using Kvorum.Server.Mirror;
using Microsoft.Extensions.Logging;

namespace Kvorum.Cli.Serve;

/// <summary>From the text of a setting to its value; a <see cref="FormatException"/> names what was expected.</summary>
internal static class SettingText
{
    private static readonly SearchValues<char> NumberCharacters = SearchValues.Create("0123456789.");

    /// <summary>The most URLs or members in one setting.</summary>
    public const int ListMax = 64;

    private const int NameLengthMax = 64;

    private const long RetentionMillisecondsMax = 10L * 366 * 24 * 3_600_000;

    public static string NotEmpty(string text, string what) =>
        string.IsNullOrWhiteSpace(text) ? throw new FormatException($"{what}, not empty") : text;

    public static string File(string text) => Path.GetFullPath(TypedPath.Resolve(NotEmpty(text, "a file")));

    public static string DataDirectory(string text) =>
        TypedPath.Resolve(NotEmpty(text, "a directory"), DataPathCheck.HoldsNode);

    /// <summary>Names stand in lists of members and in log lines: no separators, no spaces.</summary>
    public static string Name(string text) =>
        text.Length is > 0 and <= NameLengthMax
        && text.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.')
            ? text
            : throw new FormatException($"1 to {NameLengthMax} letters, digits, '-', '_' or '.'");

    public static IReadOnlyList<Uri> Urls(string text)
    {
        var parts = Split(text, "a comma-separated list of URLs such as http://127.0.0.1:2379");
        return [.. parts.Select(Url)];
    }

    /// <summary>A node's own URLs, which may also be Unix sockets or have port 0.</summary>
    public static IReadOnlyList<Uri> OwnUrls(string text) =>
        [.. Split(text, "a comma-separated list of URLs such as http://127.0.0.1:2379").Select(OwnUrl)];

    public static IReadOnlyList<string> Words(string text) => Split(text, "a comma-separated list");

    /// <summary>URLs to connect to; HOST:PORT means https if <paramref name="usesTls"/>, else http.</summary>
    public static IReadOnlyList<Uri> Endpoints(string text, bool usesTls)
    {
        var parts = Split(text, "a comma-separated list of endpoints such as 127.0.0.1:2379");
        return [.. parts.Select(part => Url(TypedText.WithScheme(part, usesTls)))];
    }

    /// <summary>A value for a message, without what a URL has before its host: that may be a password.</summary>
    public static string Shown(string text)
    {
        var (begin, end) = (text.IndexOf("://", StringComparison.Ordinal), text.LastIndexOf('@'));
        return TypedText.Quote(begin >= 0 && end > begin ? $"{text[..(begin + 3)]}…{text[end..]}" : text);
    }

    /// <summary>As given: the server reads it.</summary>
    public static string Mirror(string text) =>
        MirrorTarget.Parse(text) is not null ? text : throw new FormatException(MirrorTarget.Expected);

    /// <summary>What an origin is, the server checks.</summary>
    public static IReadOnlyList<string> Origins(string text) =>
        Split(text, "* or a comma-separated list of origins such as https://ops.example");

    public static IReadOnlyList<ClusterMember> Members(string text)
    {
        const string Expected = "NAME=URL,NAME=URL,… such as n1=http://127.0.0.1:2380";
        var members = new List<ClusterMember>();
        foreach (var part in Split(text, Expected))
        {
            var equals = part.IndexOf('=', StringComparison.Ordinal);
            if (equals <= 0)
            {
                throw new FormatException($"{Expected} ({Shown(part)} has no name)");
            }

            var member = new ClusterMember(
                Name(TypedText.Clean(part[..equals])), OwnUrl(TypedText.Clean(part[(equals + 1)..])));
            if (members.Any(other => other.Name == member.Name))
            {
                throw new FormatException($"each name once ('{member.Name}' appears twice)");
            }

            if (members.Any(other => other.PeerUrl == member.PeerUrl))
            {
                throw new FormatException($"each URL once ({ServeSettings.UrlText(member.PeerUrl)} appears twice)");
            }

            members.Add(member);
        }

        return members;
    }

    /// <summary>Milliseconds as a bare number (etcd's form), or with a unit: 500ms, 5s, 2m.</summary>
    public static TimeSpan Duration(string text, long millisecondsMin, long millisecondsMax)
    {
        var expected = $"milliseconds from {millisecondsMin} to {millisecondsMax}, or a duration such as 500ms or 5s";
        var (digits, factor) = text switch
        {
            _ when text.EndsWith("ms", StringComparison.Ordinal) => (text[..^2], 1L),
            _ when text.EndsWith('s') => (text[..^1], 1_000L),
            _ when text.EndsWith('m') => (text[..^1], 60_000L),
            _ => (text, 1L),
        };
        return TimeSpan.FromMilliseconds(Scaled(digits, factor, millisecondsMin, millisecondsMax, expected));
    }

    /// <summary>How much history is kept, as etcd reads it: hours as a bare number, or 72h, 30m, 1h30m.</summary>
    public static TimeSpan Retention(string text)
    {
        const string Expected = "hours, or a duration such as 72h, 30m or 1h30m, at most 10 years";
        if (long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var hours))
        {
            text = $"{hours}h";
        }

        var total = 0m;
        var rest = text.AsSpan();
        while (!rest.IsEmpty)
        {
            var digits = rest.IndexOfAnyExcept(NumberCharacters);
            var unit = digits < 0 ? rest : rest[digits..];
            var (letters, milliseconds) = unit switch
            {
                ['n', 's', ..] => (2, 0.000_001m),
                ['u' or 'µ', 's', ..] => (2, 0.001m),
                ['m', 's', ..] => (2, 1m),
                ['s', ..] => (1, 1_000m),
                ['m', ..] => (1, 60_000m),
                ['h', ..] => (1, 3_600_000m),
                _ => throw new FormatException(Expected),
            };
            if (!decimal.TryParse(
                rest[..digits], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number)
                || number > RetentionMillisecondsMax)
            {
                throw new FormatException(Expected);
            }

            total += number * milliseconds;
            rest = unit[letters..];
        }

        return text.Length > 0 && total <= RetentionMillisecondsMax
            ? TimeSpan.FromMilliseconds((long)total)
            : throw new FormatException(Expected);
    }

    /// <summary>Requires a unit: a bare number means milliseconds in some settings and hours in another.</summary>
    public static TimeSpan Interval(string text) => text is [.., 's' or 'm' or 'h']
        ? Retention(text)
        : throw new FormatException("a duration in s, m or h, such as 30m or 24h");

    /// <summary>A duration as Go writes it, or 0. A bare number counts nanoseconds, as in etcd's file.</summary>
    public static TimeSpan GoDuration(string text, TimeSpan min)
    {
        // Timers cannot wait much longer.
        var (max, range) = min > TimeSpan.Zero
            ? (TimeSpan.FromDays(30), $", from {min.TotalMilliseconds}ms to 720h")
            : (TimeSpan.MaxValue, "");
        try
        {
            var isBare = long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var nanoseconds);
            var duration = isBare ? TimeSpan.FromTicks(nanoseconds / TimeSpan.NanosecondsPerTick) : Retention(text);
            return (duration >= min && duration <= max) || text is "0" or "0s"
                ? duration
                : throw new FormatException();
        }
        catch (FormatException)
        {
            throw new FormatException($"a duration such as 5s or 1h30m{range}");
        }
    }

    public static long Bytes(string text, long bytesMin, long bytesMax)
    {
        var expected = $"bytes from {bytesMin} to {bytesMax}, or with a unit such as 512KiB or 64MiB";
        var (digits, factor) = text switch
        {
            _ when text.EndsWith("KiB", StringComparison.Ordinal) => (text[..^3], 1L << 10),
            _ when text.EndsWith("MiB", StringComparison.Ordinal) => (text[..^3], 1L << 20),
            _ when text.EndsWith("GiB", StringComparison.Ordinal) => (text[..^3], 1L << 30),
            _ => (text, 1L),
        };
        return Scaled(digits, factor, bytesMin, bytesMax, expected);
    }

    /// <summary>As etcd reads it: 0 is the default (null here), a negative number means any size.</summary>
    public static long? Quota(string text) =>
        text.Length > 1 && text[0] == '-' && text.AsSpan(1).Trim("0123456789").IsEmpty ? long.MaxValue
        : Bytes(text, 0, 1L << 50) is > 0 and var bytes ? bytes
        : null;

    public static long Count(string text, long min, long max) =>
        Scaled(text, 1, min, max, $"a whole number from {min} to {max}");

    public static bool Boolean(string text) => text.ToLowerInvariant() switch
    {
        "true" or "t" or "1" => true,
        "false" or "f" or "0" => false,
        _ => throw new FormatException("true or false"),
    };

    public static T OneOf<T>(string text)
        where T : struct, Enum
    {
        foreach (var value in Enum.GetValues<T>())
        {
            if (value.ToString().Equals(text, StringComparison.OrdinalIgnoreCase))
            {
                return value;
            }
        }

        var names = Enum.GetNames<T>().Select(name => name.ToLowerInvariant());
        throw new FormatException(string.Join(" or ", names));
    }

    public static LogLevel Level(string text) => text.ToLowerInvariant() switch
    {
        "trace" => LogLevel.Trace,
        "debug" => LogLevel.Debug,
        "info" => LogLevel.Information,
        "warn" or "warning" => LogLevel.Warning,
        "error" => LogLevel.Error,
        "dpanic" or "panic" or "fatal" => LogLevel.Critical,
        "none" => LogLevel.None,
        _ => throw new FormatException("trace, debug, info, warn, error or none"),
    };

    private static string[] Split(string text, string expected)
    {
        var parts = TypedText.Clean(text).TrimEnd(',').Split(',').Select(TypedText.Clean).ToArray();
        if (parts.Length > ListMax)
        {
            throw new FormatException($"at most {ListMax} items");
        }

        return parts.All(part => part.Length > 0) ? parts : throw new FormatException(expected);
    }

    private static Uri Url(string text) => TcpUrl(text, portMin: 1);

    private static Uri OwnUrl(string text) =>
        text.StartsWith("unix://", StringComparison.Ordinal) || text.StartsWith("unixs://", StringComparison.Ordinal)
            ? SocketUrl.ParseUnix(text)
            : TcpUrl(text, portMin: 0);

    private static Uri TcpUrl(string text, int portMin)
    {
        const string Expected = "http://HOST:PORT or https://HOST:PORT";
        if (!Uri.TryCreate(text, UriKind.Absolute, out var url))
        {
            throw new FormatException($"{Expected} ({Shown(text)} is not a URL)");
        }

        if (url.Scheme != Uri.UriSchemeHttp && url.Scheme != Uri.UriSchemeHttps)
        {
            throw new FormatException($"{Expected} ({Shown(text)} has neither scheme)");
        }

        if (url.PathAndQuery != "/" || url.Fragment.Length > 0 || url.UserInfo.Length > 0)
        {
            throw new FormatException($"{Expected} and nothing more ({Shown(text)} has a path, query or user)");
        }

        // Uri fills in port 80 or 443 silently; a forgotten port is nearly always a mistake.
        var hasPort = text.TrimEnd('/').EndsWith($":{url.Port}", StringComparison.Ordinal);
        return hasPort && url.Port >= portMin
            ? url
            : throw new FormatException($"{Expected} ({Shown(text)} has no port)");
    }

    private static long Scaled(string digits, long factor, long min, long max, string expected) =>
        long.TryParse(digits, NumberStyles.AllowTrailingWhite, CultureInfo.InvariantCulture, out var number)
        && number <= max / factor
        && number * factor >= min
            ? number * factor
            : throw new FormatException(expected);
}
