using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace Kvorum.SystemTests.Running;

/// <summary>A TCP proxy that delays data and the end of a connection in each direction.</summary>
internal static class DelayProxy
{
    /// <summary>Listens before it returns; completes when stopped and all connections are closed.</summary>
    public static async Task RunAsync(IPEndPoint listen, IPEndPoint target, TimeSpan delay, CancellationToken stop)
    {
        using var listener = new TcpListener(listen);
        listener.Start();
        var connections = new List<Task>();
        await UntilClosedAsync(async () =>
        {
            while (true)
            {
                var accepted = await listener.AcceptSocketAsync(stop);
                connections.Add(UntilClosedAsync(() => RelayAsync(accepted, target, delay, stop)));
            }
        });
        await Task.WhenAll(connections);
    }

    private static async Task RelayAsync(Socket accepted, IPEndPoint target, TimeSpan delay, CancellationToken stop)
    {
        using var near = accepted;
        using var far = new Socket(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        near.NoDelay = far.NoDelay = true;
        await Task.Delay(2 * delay, stop); // The TCP handshake.
        await far.ConnectAsync(target, stop);
        await Task.WhenAny(CopyAsync(near, far, delay, stop), CopyAsync(far, near, delay, stop));
    }

    private static async Task CopyAsync(Socket from, Socket to, TimeSpan delay, CancellationToken stop)
    {
        var inFlight = Channel.CreateBounded<(Task Due, byte[] Data)>(1024);
        var sending = UntilClosedAsync(async () =>
        {
            await foreach (var (due, data) in inFlight.Reader.ReadAllAsync(stop))
            {
                await due;
                await to.SendAsync(data, stop);
            }
        });
        await UntilClosedAsync(async () =>
        {
            var buffer = new byte[64 * 1024];
            while (await from.ReceiveAsync(buffer, stop) is > 0 and var count)
            {
                await inFlight.Writer.WriteAsync((Task.Delay(delay, stop), buffer[..count]), stop);
            }
        });
        inFlight.Writer.Complete();
        await Task.WhenAll(sending, Task.Delay(delay, stop));
    }

    private static async Task UntilClosedAsync(Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException or OperationCanceledException)
        {
            // A node was killed, or the test is over.
        }
    }
}
