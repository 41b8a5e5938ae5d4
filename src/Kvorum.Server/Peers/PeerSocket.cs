using System.Net;
using System.Net.Sockets;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>Opens a socket to a peer URL.</summary>
internal static class PeerSocket
{
    /// <summary>
    /// Resolves the URL's host, and tries its addresses in order. It can be cancelled during the lookup, which .NET
    /// cannot interrupt on Unix.
    /// </summary>
    /// <param name="deadline">
    /// Is set to <paramref name="limit"/> after the lookup, so that a slow name server does not use it up.
    /// </param>
    public static async Task<Socket> ConnectAsync(Uri url, CancellationTokenSource deadline, TimeSpan limit)
    {
        var addresses = SocketUrl.IsUnix(url)
            ? []
            : await ResolveAsync(url.IdnHost, deadline.Token).ConfigureAwait(false);
        deadline.CancelAfter(limit);
        foreach (var address in addresses.SkipLast(1))
        {
            try
            {
                return await ConnectAsync(url, address, deadline.Token).ConfigureAwait(false);
            }
            catch (SocketException)
            {
                // Try the next address. .NET does not do that for a socket with a raw option.
            }
        }

        return await ConnectAsync(url, addresses.LastOrDefault(), deadline.Token).ConfigureAwait(false);
    }

    /// <param name="address">Null for a Unix socket.</param>
    private static async Task<Socket> ConnectAsync(Uri url, IPAddress? address, CancellationToken cancel)
    {
        if (address?.AddressFamily is AddressFamily.InterNetworkV6 && !Socket.OSSupportsIPv6)
        {
            throw new SocketException((int)SocketError.AddressFamilyNotSupported);
        }

        var (socket, path) = SocketUrl.ForDialing(url);
        try
        {
            PeerSocketOptions.Apply(socket);
            await socket.ConnectAsync(address is null ? path : new IPEndPoint(address, url.Port), cancel)
                .ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancel)
    {
        if (host is "0.0.0.0" or "::")
        {
            throw new IOException($"{host} names no machine; set the member's peer URL with 'kvorum member update', "
                + "or with --initial-cluster before the first start");
        }

        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        deadline.CancelAfter(PeerLimits.LookupTimeout);
        try
        {
            var found = await Dns.GetHostAddressesAsync(host, deadline.Token).WaitAsync(deadline.Token)
                .ConfigureAwait(false);
            return found.Length > 0 ? found : throw new SocketException((int)SocketError.NoData);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            throw new IOException($"no response within {PeerLimits.LookupTimeout.TotalSeconds} s from a name server");
        }
    }
}
