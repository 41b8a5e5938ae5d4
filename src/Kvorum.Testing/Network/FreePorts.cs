using System.Net;
using System.Net.Sockets;

namespace Kvorum.Testing;

/// <summary>Finds unused loopback ports.</summary>
internal static class FreePorts
{
    /// <summary>
    /// The first port to try. The search stays below the ephemeral port range. In that range, an outgoing connection
    /// could take a port after it was found to be free and before it is used.
    /// </summary>
    private const int First = 20_000;

    private const int Count = 10_000;

    /// <summary>
    /// Returns distinct free ports. It starts at a random offset, so that concurrent searches rarely collide.
    /// </summary>
    /// <exception cref="IOException">Too few ports are free.</exception>
    public static int[] Take(int count)
    {
        var start = Random.Shared.Next(Count);
        int[] ports =
        [
            .. Enumerable.Range(0, Count).Select(i => First + ((start + i) % Count)).Where(IsFree).Take(count),
        ];
        return ports.Length == count
            ? ports
            : throw new IOException(
                $"Expected {count} free ports from {First} to {First + Count - 1}, found {ports.Length}.");
    }

    public static bool IsFree(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
