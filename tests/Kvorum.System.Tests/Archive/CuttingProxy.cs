using System.Net;
using System.Net.Sockets;

namespace Kvorum.SystemTests.Archive;

/// <summary>Forwards connections to a local port, and breaks each one that exceeds a shared allowance.</summary>
internal sealed class CuttingProxy : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private long _bytesLeft = long.MaxValue;

    public CuttingProxy(int target)
    {
        _listener.Start();
        _ = AcceptAsync(target);
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    /// <summary>Runs before each received piece is forwarded, in both directions.</summary>
    public Func<ReadOnlyMemory<byte>, Task> BeforeForwarding { get; init; } = _ => Task.CompletedTask;

    /// <summary>Counts both directions.</summary>
    public void CutAfter(long bytes) => Interlocked.Exchange(ref _bytesLeft, bytes);

    public void Dispose() => _listener.Dispose();

    private async Task AcceptAsync(int target)
    {
        while (true)
        {
            _ = ServeAsync(await _listener.AcceptTcpClientAsync(), target); // Disposing ends the loop.
        }
    }

    private async Task ServeAsync(TcpClient accepted, int target)
    {
        using var client = accepted;
        using var server = new TcpClient();
        await server.ConnectAsync(IPAddress.Loopback, target);
        var (near, far) = (client.GetStream(), server.GetStream());
        await Task.WhenAny(CopyAsync(near, far), CopyAsync(far, near));
    }

    private async Task CopyAsync(NetworkStream from, NetworkStream to)
    {
        var buffer = new byte[64 << 10];
        while (await from.ReadAsync(buffer) is > 0 and var count && Interlocked.Add(ref _bytesLeft, -count) >= 0)
        {
            await BeforeForwarding(buffer.AsMemory(0, count));
            await to.WriteAsync(buffer.AsMemory(0, count));
        }
    }
}
