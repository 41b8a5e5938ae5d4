using System.Net;

namespace Kvorum.Client;

/// <summary>What an endpoint's URL asks for.</summary>
internal static class EndpointUrl
{
    private const string ByName = "dns+";

    /// <summary>http or https; null for anything else.</summary>
    public static string? SchemeOf(Uri url)
    {
        var scheme = IsByName(url) ? url.Scheme[ByName.Length..] : url.Scheme;
        return scheme is "http" or "https" ? scheme : null;
    }

    /// <summary>Every address of its host is an endpoint.</summary>
    public static bool IsByName(Uri url) => url.Scheme.StartsWith(ByName, StringComparison.Ordinal);

    /// <summary>A loopback or wildcard address, which means this machine.</summary>
    public static bool IsLocal(Uri url) => url.IsLoopback || url.Host is "0.0.0.0" or "[::]";

    /// <summary>Says which port is used, if the URL names none; otherwise null.</summary>
    public static string? GuessedPortNote(Uri url) =>
        url.IsDefaultPort && !url.OriginalString.Contains($":{url.Port}", StringComparison.Ordinal)
        && url != KvorumClientOptions.InProcessUrl
            ? $"The endpoint {url.Host} names no port, so it means port {Plain(url).Port}. A node's default is 2379."
            : null;

    /// <summary>Scheme, host and port, as HTTP knows them.</summary>
    public static Uri Plain(Uri url)
    {
        const int HttpPort = 80;
        const int HttpsPort = 443;
        var scheme = SchemeOf(url);
        var port = url.Port >= 0 ? url.Port : scheme == "https" ? HttpsPort : HttpPort; // Unknown schemes have none.
        return new Uri($"{scheme}://{url.Authority[..^PortTextLength(url)]}:{port}");
    }

    /// <summary>The addresses a name has now.</summary>
    /// <exception cref="System.Net.Sockets.SocketException">It has none.</exception>
    public static async Task<IEnumerable<IPAddress>> ResolveAsync(Uri url, CancellationToken cancel)
    {
        var addresses = await Dns.GetHostAddressesAsync(url.IdnHost, cancel).ConfigureAwait(false);
        return addresses.Distinct();
    }

    private static int PortTextLength(Uri url)
    {
        var colon = url.Authority.LastIndexOf(':');
        return colon > url.Authority.LastIndexOf(']') ? url.Authority.Length - colon : 0;
    }
}
