using System.Net;

namespace Kvorum.Client;

/// <summary>An address of an instance.</summary>
/// <param name="Scheme"><c>http</c> or <c>https</c>; null if the entry has only a host and a port.</param>
/// <param name="Host">A name in lower case, an IPv4 address, or an IPv6 address in brackets.</param>
/// <param name="Port">0 only in the options of a registration, where it stands for a listener's port.</param>
internal sealed record ServiceUrl(string? Scheme, string Host, int Port)
{
    public string Authority => FormattableString.Invariant($"{Host}:{Port}");

    /// <summary>What identifies a listener, whichever scheme an entry gives it.</summary>
    public (string Host, int Port) Listener => (Host, Port);

    public bool IsLoopback => Host == "localhost" || Host.EndsWith(".localhost", StringComparison.Ordinal)
        || (IPAddress.TryParse(Host, out var address) && IPAddress.IsLoopback(address));

    /// <returns>
    /// Null unless the text is an HTTP or HTTPS URL whose host can be dialled, without a user, path, query or fragment.
    /// </returns>
    public static ServiceUrl? Parse(string? text)
    {
        if (!Uri.TryCreate(text, UriKind.Absolute, out var url)
            || url is not { Scheme: "http" or "https", UserInfo: "", PathAndQuery: "/", Fragment: "" }
            || url.HostNameType is not (UriHostNameType.Dns or UriHostNameType.IPv4 or UriHostNameType.IPv6)
            || url.Host is "0.0.0.0" or "[::]" or "[::ffff:0:0]" or "[::ffff:0.0.0.0]" or "unix"
            || !url.Host.All(char.IsAscii))
        {
            return null;
        }

        // Use the constants, so that thousands of entries share two strings.
        return new ServiceUrl(url.Scheme is "http" ? "http" : "https", url.Host, url.Port);
    }

    /// <returns>Null unless the text is <c>HOST:PORT</c>, with a host that can be dialled.</returns>
    public static ServiceUrl? ParseAuthority(string text) =>
        text.Split(':') is [_, .., [_, ..] port] && port.All(char.IsAsciiDigit) && Parse($"http://{text}") is { } url
            ? url with { Scheme = null }
            : null;

    public override string ToString() => Scheme is null ? Authority : $"{Scheme}://{Authority}";
}
