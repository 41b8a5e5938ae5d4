using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Kvorum.TestSupport;

/// <summary>
/// Stands between a client and a node. Frozen, it keeps every connection open and carries nothing: what a client sees
/// of a machine that is gone without a word.
/// </summary>
public sealed class FrozenLink : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly Uri _node;
    private readonly CancellationTokenSource _end = new();
    private volatile TaskCompletionSource _open = Opened();
    private volatile bool _dropsResponses;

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
        catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            // The end.
        }
    }

    private async Task CarryAsync(TcpClient client)
    {
        using var near = client;
        using var far = new TcpClient();
        try
        {
            await far.ConnectAsync(_node.Host, _node.Port, _end.Token);
            await Task.WhenAny(CarryAsync(near, far, isResponse: false), CarryAsync(far, near, isResponse: true));
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            // The end, or the node is gone.
        }
    }

    private async Task CarryAsync(TcpClient from, TcpClient to, bool isResponse)
    {
        var block = new byte[16 * 1024];
        try
        {
            while (await from.GetStream().ReadAsync(block, _end.Token) is > 0 and var count)
            {
                await _open.Task.WaitAsync(_end.Token);
                if (DropsResponsesFrom is { } start && block.AsSpan(0, count).StartsWith(Encoding.UTF8.GetBytes(start)))
                {
                    DropResponses();
                }

                count = isResponse && _dropsResponses ? 0 : count;
                await to.GetStream().WriteAsync(block.AsMemory(0, count), _end.Token);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or ObjectDisposedException)
        {
            // One side is gone: so is the connection.
        }
    }
}
