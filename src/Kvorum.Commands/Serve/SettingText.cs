using Kvorum.Server.Input;
using Kvorum.Server.Mirror;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Serve;

/// <summary>
/// Thrown for a URL that has a path, query or user name, where only a scheme, host and port are allowed.
/// </summary>
internal sealed class UrlPathException(string expected) : FormatException(expected);

/// <summary>Parses the values of settings. A <see cref="FormatException"/> names the expected input.</summary>
internal static class SettingText
{
    /// <summary>The maximum number of items, such as URLs or members, in one setting.</summary>
    public const int ListMax = 64;

    public static string NotEmpty(string text, string what) =>
        string.IsNullOrWhiteSpace(text) ? throw new FormatException($"{what}, not empty") : text;

    public static string File(string text) => Path.GetFullPath(UserInputPath.Resolve(NotEmpty(text, "a file")));

    public static string DataDirectory(string text) =>
        UserInputPath.Resolve(NotEmpty(text, "a directory"), DataPathCheck.HoldsNode);

    public static string Name(string text) =>
        MemberName.IsValid(text) ? text : throw new FormatException(MemberName.Expected);

    public static IReadOnlyList<Uri> Urls(string text)
    {
        var parts = Split(text, "a comma-separated list of URLs such as http://127.0.0.1:2379");
        return [.. parts.Select(Url)];
    }

    /// <summary>
    /// Parses the URLs that a node listens on or advertises. They may also be Unix sockets or have port 0.
    /// </summary>
    public static IReadOnlyList<Uri> OwnUrls(string text) =>
        [.. Split(text, "a comma-separated list of URLs such as http://127.0.0.1:2379").Select(OwnUrl)];

    public static IReadOnlyList<string> Words(string text) => Split(text, "a comma-separated list");

    /// <summary>
    /// Parses URLs to connect to. A bare HOST:PORT gets https if <paramref name="usesTls"/> is set, and http otherwise.
    /// </summary>
    public static IReadOnlyList<Uri> Endpoints(string text, bool usesTls)
    {
        var parts = Split(text, "a comma-separated list of endpoints such as 127.0.0.1:2379");
        return [.. parts.Select(part => Url(UserInputText.WithScheme(part, usesTls)))];
    }

    /// <summary>Quotes a value for a message, hiding a URL's user information, which may contain a password.</summary>
    public static string Shown(string text)
    {
        var begin = text.IndexOf("://", StringComparison.Ordinal);
        var end = text.LastIndexOf('@');
        return UserInputText.Quote(begin >= 0 && end > begin ? $"{text[..(begin + 3)]}…{text[end..]}" : text);
    }

    /// <summary>Validates a mirror URL, and returns it unchanged for the server to parse.</summary>
    public static string Mirror(string text) =>
        MirrorTarget.Parse(text) is not null ? text : throw new FormatException(MirrorTarget.Expected);

    /// <summary>Splits a list of origins, which the server validates later.</summary>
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
                Name(UserInputText.Clean(part[..equals])), OwnUrl(UserInputText.Clean(part[(equals + 1)..])));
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
        var parts = UserInputText.Clean(text).TrimEnd(',').Split(',').Select(UserInputText.Clean).ToArray();
        if (parts.Length > ListMax)
        {
            throw new FormatException($"at most {ListMax} items");
        }

        return parts.All(part => part.Length > 0) ? parts : throw new FormatException(expected);
    }

    private static Uri Url(string text) => TcpUrl(text, portMin: 1);

    /// <summary>Parses a TCP or Unix socket URL. As in etcd, unix:PATH works without the two slashes.</summary>
    private static Uri OwnUrl(string text) => text.Split(':', 2) is [var scheme and ("unix" or "unixs"), var path]
        ? SocketUrl.ParseUnix(path is ['/', '/', ..] ? text : $"{scheme}://{path}")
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
            throw new UrlPathException($"{Expected} and nothing more ({Shown(text)} has a path, query or user)");
        }

        // Require an explicit port. Uri would silently use 80 or 443, which is almost never intended.
        var hasPort = text.TrimEnd('/').EndsWith($":{url.Port}", StringComparison.Ordinal);
        return hasPort && url.Port >= portMin
            ? url
            : throw new FormatException($"{Expected} ({Shown(text)} has no port)");
    }
}
