using System.Net;
using System.Net.Sockets;

namespace Kvorum.TestSupport;

/// <summary>Ports nobody listens on, from a range outside the one the system gives to clients.</summary>
public static class FreePorts
{
    private const int RangePorts = 2_000;

    /// <summary>Its UDP port claims a range for this process: test projects run side by side.</summary>
    private static readonly UdpClient Claim = ClaimRange();

    private static readonly int First = ((IPEndPoint)Claim.Client.LocalEndPoint!).Port;
    private static readonly int Last = First + RangePorts - 1;
    private static readonly Lock Guard = new();
    private static int _next = First;

    /// <summary><paramref name="count"/> ports in a row; no two calls of a process give the same soon.</summary>
    public static int Block(int count)
    {
        lock (Guard)
        {
            for (var tried = 0; tried <= Last - First; tried++)
            {
                var start = _next + count > Last ? First : _next;
                if (Enumerable.Range(start, count).All(IsFree))
                {
                    _next = start + count;
                    return start;
                }

                _next = start + 1;
            }
        }

        throw new InvalidOperationException($"No {count} free ports in a row from {First} to {Last}.");
    }

    /// <summary>Tries 20,000 to 29,999 last, because KvorumTestCluster picks its ports there at random.</summary>
    private static UdpClient ClaimRange(int first = 30_000)
    {
        try
        {
            return new UdpClient(new IPEndPoint(IPAddress.Loopback, first));
        }
        catch (SocketException) when (first + RangePorts != 30_000)
        {
            return ClaimRange(first + RangePorts == 32_000 ? 10_000 : first + RangePorts);
        }
    }

    private static bool IsFree(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            // It must not listen: a child process that starts now keeps the socket open until its exec.
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
