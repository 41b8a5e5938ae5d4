using System.Net.Sockets;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace Kvorum.Server.Peers;

/// <summary>Configures peer sockets: TCP_NODELAY, and two timeouts that detect a half-open connection.</summary>
internal static class PeerSocketOptions
{
    private const int TcpLevel = 6;
    private const int LinuxTcpUserTimeout = 18;

    public static void Apply(ConnectionContext connection)
    {
        if (connection.Features.Get<IConnectionSocketFeature>()?.Socket is { } socket)
        {
            Apply(socket);
        }
    }

    public static void Apply(Socket socket)
    {
        if (socket.AddressFamily is AddressFamily.Unix)
        {
            return;
        }

        SocketTuning.Try(() => socket.NoDelay = true);
        SocketTuning.EnableKeepAlive(socket, PeerLimits.KeepAliveSeconds, 1, PeerLimits.KeepAliveProbesMax);
        if (OperatingSystem.IsLinux())
        {
            // TCP sends no keep-alive probes while data is unacknowledged, so also set TCP_USER_TIMEOUT to detect a
            // dead peer in that case.
            var milliseconds = BitConverter.GetBytes(PeerLimits.UnacknowledgedMillisecondsMax);
            SocketTuning.Try(() => socket.SetRawSocketOption(TcpLevel, LinuxTcpUserTimeout, milliseconds));
        }
    }
}
