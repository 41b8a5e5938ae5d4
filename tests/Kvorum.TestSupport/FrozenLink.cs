using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Kvorum.TestSupport;

/// <summary>
/// Stands between a client and a node. Frozen, it keeps every connection open and carries nothing: what a client sees
/// of a machine that is gone without a word. It can also lose responses, delay data and limit its rate. With several
/// nodes it is a TCP balancer, which gives connections to them in turn, and passes over a node that refuses one.
/// </summary>
public sealed class FrozenLink : IDisposable
{
    private readonly TcpListener _listener;
    private readonly Uri[] _nodes;
    private readonly CancellationTokenSource _end = new();
    private readonly ConcurrentDictionary<TcpClient, bool> _connections = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    /// <summary>When each direction has sent all that it was given; requests first.</summary>
    private readonly TimeSpan[] _idleAt = new TimeSpan[2];

    /// <summary>The end of each direction's last pause; requests first.</summary>
    private readonly Task[] _pauses = [Task.CompletedTask, Task.CompletedTask];

    private volatile TaskCompletionSource _open = Opened();
    private volatile bool _dropsResponses;
    private int _accepted;

    public FrozenLink(string nodeUrl)
        : this([nodeUrl])
    {
    }

    /// <param name="port">Where it listens; 0 for any free port.</param>
    public FrozenLink(IEnumerable<string> nodeUrls, int port = 0)
    {
        _nodes = [.. nodeUrls.Select(url => new Uri(url))];
        _listener = new(IPAddress.Loopback, port);
        _listener.Start();
        _ = AcceptAsync();
    }

    public Uri Url => new($"http://{_listener.LocalEndpoint}");

    public void Freeze() => _open = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Thaw() => _open.TrySetResult();

    /// <summary>Holds the data of one direction back for a while.</summary>
    public void Pause(TimeSpan time, bool ofResponses) =>
        Volatile.Write(ref _pauses[ofResponses ? 1 : 0], Task.Delay(time));

    /// <summary>A larger block stalls its connection for good, as a wrong MTU does; null for no limit.</summary>
    public int? BlockBytesMax { get; set; }

    /// <summary>From now on requests arrive, and responses do not.</summary>
    public void DropResponses() => _dropsResponses = true;

    /// <summary>Responses are dropped from the first request that starts with this text.</summary>
    public string? DropsResponsesFrom { get; init; }

    /// <summary>For each direction, shared by all connections; null for no limit.</summary>
    public int? BytesPerSecond { get; set; }

    /// <summary>Of each block of data.</summary>
    public TimeSpan Delay { get; set; }

    /// <summary>Takes the size of each block, just before it is passed on.</summary>
    public Action<int>? OnCarried { get; set; }

    public int Connections => _connections.Count;

    /// <summary>How many connections clients have opened so far.</summary>
    public int Accepted => Volatile.Read(ref _accepted);

    /// <summary>Closes the open connections, which lose what they hold, and ends a freeze or a loss.</summary>
    public void Reset()
    {
        _dropsResponses = false;
        foreach (var (connection, _) in _connections)
        {
            connection.Dispose();
        }

        Thaw();
    }

    /// <summary>Closes all connections for good.</summary>
    public void Cut()
    {
        _listener.Stop();
        _end.Cancel();
    }

    public void Dispose()
    {
        _end.Cancel();
        _open.TrySetResult();
        _listener.Dispose();
        _end.Dispose();
    }

    private static TaskCompletionSource Opened()
    {
        var open = new TaskCompletionSource();
        open.SetResult();
        return open;
    }

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                _ = CarryAsync(await _listener.AcceptTcpClientAsync(_end.Token));
            }
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException or InvalidOperationException)
        {
            // The listener was stopped or disposed.
        }
    }

    private async Task CarryAsync(TcpClient client)
    {
        var turn = Interlocked.Increment(ref _accepted) - 1;
        using var near = client;
        near.NoDelay = true;
        for (var i = 0; i < _nodes.Length; i++)
        {
            if (await TryCarryAsync(near, _nodes[(turn + i) % _nodes.Length]))
            {
                return;
            }
        }
    }

    private async Task<bool> TryCarryAsync(TcpClient near, Uri node)
    {
        using var far = new TcpClient { NoDelay = true };
        _connections[far] = true;
        try
        {
            await far.ConnectAsync(node.Host, node.Port, _end.Token);
            await Task.WhenAny(CarryAsync(near, far, isResponse: false), CarryAsync(far, near, isResponse: true));
            return true;
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            return false; // The end, or the node is gone.
        }
        finally
        {
            _connections.TryRemove(far, out _);
        }
    }

    private TimeSpan TimeToSend(int bytes, int direction)
    {
        if (BytesPerSecond is not { } rate)
        {
            return TimeSpan.Zero;
        }

        lock (_idleAt)
        {
            // A late timer does not lower the rate.
            var (now, slack) = (_clock.Elapsed, TimeSpan.FromMilliseconds(50));
            var start = _idleAt[direction] > now - slack ? _idleAt[direction] : now - slack;
            _idleAt[direction] = start + TimeSpan.FromSeconds((double)bytes / rate);
            return _idleAt[direction] > now ? _idleAt[direction] - now : TimeSpan.Zero;
        }
    }

    private async Task CarryAsync(TcpClient from, TcpClient to, bool isResponse)
    {
        var (block, isLosing) = (new byte[16 * 1024], false);
        try
        {
            while (await from.GetStream().ReadAsync(block, _end.Token) is > 0 and var count)
            {
                await Task.Delay(Delay + TimeToSend(count, isResponse ? 1 : 0), _end.Token);
                await _open.Task.WaitAsync(_end.Token);
                await Volatile.Read(ref _pauses[isResponse ? 1 : 0]).WaitAsync(_end.Token);
                if (DropsResponsesFrom is { } start && block.AsSpan(0, count).StartsWith(Encoding.UTF8.GetBytes(start)))
                {
                    DropResponses();
                }

                // A stream cannot go on after a gap.
                isLosing |= (isResponse && _dropsResponses) || count > BlockBytesMax;
                count = isLosing ? 0 : count;
                OnCarried?.Invoke(count);
                await to.GetStream().WriteAsync(block.AsMemory(0, count), _end.Token);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or InvalidOperationException)
        {
            // One side is gone: so is the connection.
        }
    }
}
