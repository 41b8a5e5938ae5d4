using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace Kvorum.Testing;

/// <summary>
/// Where the others find a node: a port that stays while the node comes and goes, and through which every message to it
/// passes.
/// </summary>
internal sealed class PeerDoor : IAsyncDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<Task, bool> _passing = [];
    private readonly Func<ulong, TestLink?> _linkFrom;
    private readonly Task _accepting;
    private int _port;

    /// <param name="linkFrom">The link from a node to this one, by the node's id; null for a stranger.</param>
    public PeerDoor(Func<ulong, TestLink?> linkFrom)
    {
        _linkFrom = linkFrom;
        _listener.Start();
        Url = new Uri($"http://{_listener.LocalEndpoint}");
        _accepting = AcceptAsync();
    }

    public Uri Url { get; }

    /// <summary>Where the node behind the door listens; 0 while it does not run.</summary>
    public int Port
    {
        get => Volatile.Read(ref _port);
        set => Volatile.Write(ref _port, value);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _accepting.ConfigureAwait(false); // First: accepting on a stopped listener throws.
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
            // The cluster ends.
        }
    }

    private async Task PassAsync(Socket dialler)
    {
        using var passage = new Passage(dialler, _linkFrom, () => Port);
        await passage.RunAsync(_stop.Token).ConfigureAwait(false);
    }
}
