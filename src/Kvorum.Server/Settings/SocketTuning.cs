using System.Net.Sockets;

namespace Kvorum.Server.Settings;

/// <summary>
/// Sets optional socket options. Support varies by platform, so each is tried separately and failures are ignored.
/// </summary>
internal static class SocketTuning
{
    public static void EnableKeepAlive(Socket socket, int idleSeconds, int intervalSeconds, int probesMax)
    {
        const SocketOptionLevel Tcp = SocketOptionLevel.Tcp;
        Try(() => socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true));
        Try(() => socket.SetSocketOption(Tcp, SocketOptionName.TcpKeepAliveTime, idleSeconds));
        Try(() => socket.SetSocketOption(Tcp, SocketOptionName.TcpKeepAliveInterval, intervalSeconds));
        Try(() => socket.SetSocketOption(Tcp, SocketOptionName.TcpKeepAliveRetryCount, probesMax));
    }

    public static void Try(Action setOption)
    {
        try
        {
            setOption();
        }
        catch (Exception error) when (error is SocketException or NotSupportedException or ObjectDisposedException)
        {
            // Ignore the error. Either the option is unsupported, or the connection is closed and the first read will
            // report that.
        }
    }
}
