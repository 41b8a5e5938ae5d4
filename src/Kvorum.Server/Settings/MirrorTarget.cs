using System.Globalization;
using System.Text;

namespace Kvorum.Server.Mirror;

/// <summary>Which Redis server, and what in it, a mirror is kept in.</summary>
internal sealed record MirrorTarget(string Host, int Port, int Database)
{
    public const string Expected =
        "redis://[[USER]:PASSWORD@]HOST[:PORT][/DB][?prefix=TEXT&lists=true&takeover=true]";

    private const int PortDefault = 6379;
    private const int PrefixBytesMax = 1_024;

    public string? User { get; init; }

    public string? Password { get; init; }

    /// <summary>In front of each key; empty: the whole database is the mirror's.</summary>
    public string Prefix { get; init; } = "";

    /// <summary>Lists of strings are kept as Redis lists.</summary>
    public bool HasLists { get; init; }

    /// <summary>Whatever is in the way may be deleted.</summary>
    public bool TakesOver { get; init; }

    /// <summary>Without user and password: for logs and for whoever asks.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"redis://{(Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]" : Host)}:{Port}/{Database}"
            + $"{(Prefix.Length > 0 ? $"?prefix={Uri.EscapeDataString(Prefix)}" : "")}");

    /// <exception cref="FormatException">It is no such URL; the message says what was expected.</exception>
    public static MirrorTarget Parse(string text)
    {
        if (text.StartsWith("rediss:", StringComparison.OrdinalIgnoreCase))
        {
            throw new FormatException($"{Expected} (TLS, as in rediss://, is not spoken)");
        }

        if (!Uri.TryCreate(text, UriKind.Absolute, out var url) || url.Scheme != "redis" || url.Host.Length == 0)
        {
            throw new FormatException(Expected);
        }

        var path = url.AbsolutePath.Trim('/');
        var database = 0;
        if (path.Length > 0
            && !int.TryParse(path, NumberStyles.None, CultureInfo.InvariantCulture, out database))
        {
            throw NotUnderstood(path, "number of a database");
        }

        var (user, password) = Credentials(url.UserInfo);
        var target = new MirrorTarget(url.IdnHost.Trim('[', ']'), url.Port > 0 ? url.Port : PortDefault, database)
        {
            User = user,
            Password = password,
        };
        return url.Query.TrimStart('?').Split('&', StringSplitOptions.RemoveEmptyEntries).Aggregate(target, With);
    }

    private static (string? User, string? Password) Credentials(string text)
    {
        var colon = text.IndexOf(':', StringComparison.Ordinal);
        return text.Length == 0 ? (null, null)
            : colon < 0 ? throw new FormatException($"{Expected} (a user without a password)")
            : (colon == 0 ? null : Uri.UnescapeDataString(text[..colon]), Uri.UnescapeDataString(text[(colon + 1)..]));
    }

    private static MirrorTarget With(MirrorTarget target, string option)
    {
        var equals = option.IndexOf('=', StringComparison.Ordinal);
        var name = equals < 0 ? option : option[..equals];
        var value = equals < 0 ? "" : Uri.UnescapeDataString(option[(equals + 1)..]);
        return name switch
        {
            "prefix" when Encoding.UTF8.GetByteCount(value) is > 0 and <= PrefixBytesMax =>
                target with { Prefix = value },
            "prefix" => throw new FormatException($"{Expected} (a prefix has 1 to {PrefixBytesMax} bytes)"),
            "lists" => target with { HasLists = Flag(name, value) },
            "takeover" => target with { TakesOver = Flag(name, value) },
            _ => throw NotUnderstood(name, "option"),
        };
    }

    /// <summary>A part with an @ is the end of a password that was cut in two, and not shown.</summary>
    private static FormatException NotUnderstood(string part, string expected) => new(
        part.Contains('@', StringComparison.Ordinal)
            ? $"{Expected} (in a password, / ? and @ are written %2F %3F and %40)"
            : $"{Expected} ('{part}' is no {expected})");

    private static bool Flag(string name, string value) => value switch
    {
        "true" => true,
        "false" => false,
        _ => throw new FormatException($"{Expected} ({name} is true or false, not '{value}')"),
    };
}
