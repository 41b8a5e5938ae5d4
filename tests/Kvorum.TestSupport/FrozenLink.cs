using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Kvorum.TestSupport;

/// <summary>
/// Stands between a client and a node. Frozen, it keeps every connection open and carries nothing: what a client sees
/// of a machine that is gone without a word. It can also lose responses, delay data and limit its rate.
/// </summary>
public sealed class FrozenLink : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly Uri _node;
    private readonly CancellationTokenSource _end = new();
    private readonly ConcurrentDictionary<TcpClient, bool> _connections = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    /// <summary>When each direction has sent all that it was given; requests first.</summary>
    private readonly TimeSpan[] _idleAt = new TimeSpan[2];

    private volatile TaskCompletionSource _open = Opened();
    private volatile bool _dropsResponses;
    private int _accepted;

    public FrozenLink(string nodeUrl)
    {
        _node = new Uri(nodeUrl);
        _listener.Start();
        _ = AcceptAsync();
    }

    public Uri Url => new($"http://{_listener.LocalEndpoint}");

    public void Freeze() => _open = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Thaw() => _open.TrySetResult();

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
        Interlocked.Increment(ref _accepted);
        using var near = client;
        using var far = new TcpClient { NoDelay = true };
        near.NoDelay = true;
        _connections[far] = true;
        try
        {
            await far.ConnectAsync(_node.Host, _node.Port, _end.Token);
            await Task.WhenAny(CarryAsync(near, far, isResponse: false), CarryAsync(far, near, isResponse: true));
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            // The end, or the node is gone.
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
                if (DropsResponsesFrom is { } start && block.AsSpan(0, count).StartsWith(Encoding.UTF8.GetBytes(start)))
                {
                    DropResponses();
                }

                isLosing |= isResponse && _dropsResponses; // A stream cannot go on after a gap.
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
