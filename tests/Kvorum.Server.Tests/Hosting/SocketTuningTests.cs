using System.Net.Sockets;
using Kvorum.Server.Peers;

namespace Kvorum.Server.Tests.Hosting;

public sealed class SocketTuningTests
{
    [Fact]
    public void Options_that_a_socket_refuses_are_not_fatal_and_the_others_are_set()
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        Assert.Throws<SocketException>(() => socket.NoDelay = true);
        PeerSocketOptions.Apply(socket);
        if (!OperatingSystem.IsWindows())
        {
            Assert.NotEqual(0, socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive));
        }
    }
}
