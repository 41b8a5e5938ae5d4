using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace Kvorum.Testing;

/// <summary>A TCP proxy for all peer connections to one node. Its port stays the same when the node restarts.</summary>
internal sealed class PeerProxy : IAsyncDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<Task, bool> _passing = [];
    private readonly Func<ulong, TestLink?> _linkFrom;
    private readonly Task _accepting;
    private int _port;

    /// <param name="linkFrom">
    /// Returns the link from the node with the given id to this node; null to reject the sender.
    /// </param>
    public PeerProxy(Func<ulong, TestLink?> linkFrom)
    {
        _linkFrom = linkFrom;
        _listener.Start();
        Url = new Uri($"http://{_listener.LocalEndpoint}");
        _accepting = AcceptAsync();
    }

    public Uri Url { get; }

    /// <summary>The port on which the proxied node listens; 0 while it is stopped.</summary>
    public int Port
    {
        get => Volatile.Read(ref _port);
        set => Volatile.Write(ref _port, value);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _accepting.ConfigureAwait(false); // Wait first, because accepting on a disposed listener throws.
        _listener.Dispose();
        await Task.WhenAll(_passing.Keys).ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                var dialler = await _listener.AcceptSocketAsync(_stop.Token).ConfigureAwait(false);
                var passing = PassAsync(dialler);
                _passing.TryAdd(passing, true);
                _ = passing.ContinueWith(
                    done => _passing.TryRemove(done, out _), CancellationToken.None,
                    TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            // The cluster is shutting down.
        }
    }

    private async Task PassAsync(Socket dialler)
    {
        using var connection = new ProxiedConnection(dialler, _linkFrom, () => Port);
        await connection.RunAsync(_stop.Token).ConfigureAwait(false);
    }
}
