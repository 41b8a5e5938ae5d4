using System.Net;
using System.Net.Sockets;
using Kvorum.Protocol.Sockets;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.Hosting;

/// <summary>Resolves listen URLs to IP endpoints.</summary>
internal static class ListenAddresses
{
    /// <summary>
    /// Returns the endpoints to bind for a listen URL. As in etcd, 0.0.0.0 and [::] both mean all of the machine's IPv4
    /// and IPv6 addresses.
    /// </summary>
    /// <param name="all">
    /// All URLs of the listener. If one binds the same port on a specific IPv6 address, 0.0.0.0 binds only IPv4.
    /// </param>
    public static IEnumerable<IPEndPoint> Of(Uri url, IReadOnlyList<Uri> all)
    {
        if (!IsWildcard(url))
        {
            return Resolve(url);
        }

        var isIPv6Taken = url.Host is "0.0.0.0" && url.Port != 0 && all
            .Where(other => other.Port == url.Port && !SocketUrl.IsUnix(other) && !IsWildcard(other))
            .SelectMany(Resolve)
            .Any(endpoint => endpoint.AddressFamily is AddressFamily.InterNetworkV6);
        return [new IPEndPoint(Socket.OSSupportsIPv6 && !isIPv6Taken ? IPAddress.IPv6Any : IPAddress.Any, url.Port)];
    }

    /// <summary>The URL of a bound socket. A wildcard host stays as configured (0.0.0.0 or [::]).</summary>
    public static Uri UrlOf(Uri url, IPEndPoint bound) =>
        new(IsWildcard(url) ? $"{url.Scheme}://{url.Host}:{bound.Port}" : $"{url.Scheme}://{bound}");

    /// <summary>
    /// Connection middleware that runs first, and converts the IPv4-mapped addresses of a dual-stack socket
    /// (::ffff:10.0.0.1) to plain IPv4 (10.0.0.1).
    /// </summary>
    public static ConnectionDelegate Unmap(ConnectionDelegate next) => connection =>
    {
        connection.LocalEndPoint = Unmapped(connection.LocalEndPoint);
        connection.RemoteEndPoint = Unmapped(connection.RemoteEndPoint);
        return next(connection);
    };

    /// <summary>
    /// Filters out IPv6 link-local addresses, unless there are no others. A host name resolves to such addresses only
    /// on the host itself, and they cannot be bound for a second or two after the network comes up.
    /// </summary>
    public static IReadOnlyList<IPAddress> Reachable(IEnumerable<IPAddress> addresses)
    {
        var all = addresses.Distinct().ToArray();
        var reachable = all.Where(address => !address.IsIPv6LinkLocal).ToArray();
        return reachable.Length > 0 ? reachable : all;
    }

    private static bool IsWildcard(Uri url) => url.Host is "0.0.0.0" or "[::]";

    private static EndPoint? Unmapped(EndPoint? endpoint) =>
        endpoint is IPEndPoint { Address.IsIPv4MappedToIPv6: true } mapped
            ? new IPEndPoint(mapped.Address.MapToIPv4(), mapped.Port)
            : endpoint;

    /// <summary>
    /// Resolves a URL's host: an IP literal to itself, localhost to the IPv4 and IPv6 loopback addresses (IPv4 only for
    /// port 0 or without IPv6), and any other name through DNS.
    /// </summary>
    private static IEnumerable<IPEndPoint> Resolve(Uri url)
    {
        if (IPAddress.TryParse(url.IdnHost, out var literal))
        {
            return [new IPEndPoint(literal, url.Port)];
        }

        if (string.Equals(url.IdnHost, "localhost", StringComparison.OrdinalIgnoreCase))
        {
            var loopback = new IPEndPoint(IPAddress.Loopback, url.Port);
            return url.Port == 0 || !HasLoopbackV6()
                ? [loopback]
                : [loopback, new IPEndPoint(IPAddress.IPv6Loopback, url.Port)];
        }

        try
        {
            var addresses = Reachable(Dns.GetHostAddresses(url.IdnHost));
            return [.. addresses.Select(address => new IPEndPoint(address, url.Port))];
        }
        catch (SocketException error)
        {
            throw new IOException($"Cannot find the address to listen on for {url}: {SocketText.Of(error)}.", error);
        }
    }

    private static bool HasLoopbackV6()
    {
        try
        {
            using var socket = new Socket(AddressFamily.InterNetworkV6, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(new IPEndPoint(IPAddress.IPv6Loopback, 0));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
