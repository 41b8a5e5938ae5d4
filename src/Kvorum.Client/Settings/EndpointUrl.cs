using System.Net;

namespace Kvorum.Client;

/// <summary>Interprets endpoint URLs, including the <c>dns+</c> prefix.</summary>
internal static class EndpointUrl
{
    private const string ByName = "dns+";

    /// <summary>Returns "http" or "https" without any <c>dns+</c> prefix; null for another scheme.</summary>
    public static string? SchemeOf(Uri url)
    {
        var scheme = IsByName(url) ? url.Scheme[ByName.Length..] : url.Scheme;
        return scheme is "http" or "https" ? scheme : null;
    }

    /// <summary>
    /// Whether the URL's scheme has the <c>dns+</c> prefix, which means that each IP address of the host is used as a
    /// separate endpoint.
    /// </summary>
    public static bool IsByName(Uri url) => url.Scheme.StartsWith(ByName, StringComparison.Ordinal);

    /// <summary>Whether the host is a loopback or wildcard address, and so refers to this machine.</summary>
    public static bool IsLocal(Uri url) => url.IsLoopback || url.Host is "0.0.0.0" or "[::]";

    /// <summary>The loopback address that a wildcard host stands for, as in Go; null for any other host.</summary>
    public static IPAddress? LoopbackFor(Uri url) => url.Host switch
    {
        "0.0.0.0" => IPAddress.Loopback,
        "[::]" => IPAddress.IPv6Loopback,
        _ => null,
    };

    /// <summary>
    /// If the URL specifies no port, returns a warning that names the port that will be used; otherwise null.
    /// </summary>
    public static string? GuessedPortNote(Uri url) =>
        url.IsDefaultPort && !url.OriginalString.Contains($":{url.Port}", StringComparison.Ordinal)
        && url != KvorumClientOptions.InProcessUrl
            ? $"The endpoint {url.Host} names no port, so it means port {Plain(url).Port}. A node's default is 2379."
            : null;

    /// <summary>Returns only the scheme, host and port, without any <c>dns+</c> prefix.</summary>
    public static Uri Plain(Uri url)
    {
        const int HttpPort = 80;
        const int HttpsPort = 443;
        var scheme = SchemeOf(url);
        // A dns+ scheme has no default port.
        var port = url.Port >= 0 ? url.Port : scheme == "https" ? HttpsPort : HttpPort;
        return new Uri($"{scheme}://{url.Authority[..^PortTextLength(url)]}:{port}");
    }

    /// <summary>Resolves the URL's host to its distinct IP addresses.</summary>
    /// <exception cref="System.Net.Sockets.SocketException">The host cannot be resolved.</exception>
    public static async Task<IEnumerable<IPAddress>> ResolveAsync(Uri url, CancellationToken cancellationToken)
    {
        var addresses = await Dns.GetHostAddressesAsync(url.IdnHost, cancellationToken).ConfigureAwait(false);
        return addresses.Distinct();
    }

    private static int PortTextLength(Uri url)
    {
        var colon = url.Authority.LastIndexOf(':');
        return colon > url.Authority.LastIndexOf(']') ? url.Authority.Length - colon : 0;
    }
}
