using System.Net;
using System.Net.Sockets;
using Kvorum.Commands.Up;

namespace Kvorum.Commands.Tests;

/// <summary>How 'up' finds a node that was started by hand on macOS, where it cannot list the listeners.</summary>
public sealed class LocalNodeTests
{
    [Fact]
    public async Task A_port_counts_as_served_only_once_it_listens()
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var port = Assert.IsType<IPEndPoint>(socket.LocalEndPoint).Port;
        Assert.False(LocalNode.AcceptsConnection(port));

        socket.Listen();

        await Wait.UntilAsync("a connection", Wait.Usual, () => LocalNode.AcceptsConnection(port));
    }
}
