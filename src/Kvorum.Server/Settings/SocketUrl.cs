using System.Net;
using System.Net.Sockets;

namespace Kvorum.Server.Settings;

/// <summary>The URL schemes of etcd: http and https over TCP, unix and unixs over a Unix socket.</summary>
internal static class SocketUrl
{
    public static bool IsUnix(Uri url) => url.Scheme is "unix" or "unixs";

    public static bool IsSecure(Uri url) => url.Scheme is "https" or "unixs";

    /// <summary>
    /// Returns a Unix socket's path. As in etcd, it is everything after the scheme, so unix://localhost:2379 is a
    /// relative path.
    /// </summary>
    public static string PathOf(Uri url) => Uri.UnescapeDataString(url.AbsoluteUri.Split("://", 2)[^1]).TrimEnd('/');

    /// <exception cref="FormatException">
    /// The text is not a valid Unix socket URL. The message says what was expected.
    /// </exception>
    public static Uri ParseUnix(string text)
    {
        const int PathBytesMax = 103; // The limit of sun_path on macOS; Linux allows 107.
        return Uri.TryCreate(text, UriKind.Absolute, out var url) && PathOf(url) == text.Split("://", 2)[^1]
            && System.Text.Encoding.UTF8.GetByteCount(PathOf(url)) is > 0 and <= PathBytesMax
                ? url
                : throw new FormatException(
                    $"unix:///PATH or unix://name:NUMBER, with a plain path of at most {PathBytesMax} bytes");
    }

    /// <summary>Returns an unconnected socket for the URL, and the endpoint to connect it to.</summary>
    public static (Socket Socket, EndPoint Address) ForDialing(Uri url) => IsUnix(url)
        ? (new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified),
            new UnixDomainSocketEndPoint(PathOf(url)))
        : (new(SocketType.Stream, ProtocolType.Tcp), new DnsEndPoint(url.IdnHost, url.Port));
}
