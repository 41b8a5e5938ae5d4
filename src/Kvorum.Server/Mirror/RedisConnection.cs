using System.Net.Sockets;
using Kvorum.Protocol.Resp;

namespace Kvorum.Server.Mirror;

/// <summary>One connection to a Redis server. One caller at a time.</summary>
internal sealed class RedisConnection : IDisposable
{
    private const int ReceiveBytes = 64 << 10;

    private readonly Socket _socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private readonly RespReader _reader = new();
    private readonly byte[] _received = new byte[ReceiveBytes];
    private readonly TimeSpan _answerMax;

    private RedisConnection(TimeSpan answerMax) => _answerMax = answerMax;

    /// <exception cref="SocketException">Nobody listens there.</exception>
    /// <exception cref="TimeoutException">No answer within <paramref name="answerMax"/>.</exception>
    public static async Task<RedisConnection> ConnectAsync(
        string host, int port, TimeSpan answerMax, CancellationToken cancel)
    {
        var connection = new RedisConnection(answerMax);
        try
        {
            await connection.LimitedAsync(
                limited => connection._socket.ConnectAsync(host, port, limited).AsTask(), cancel)
                .ConfigureAwait(false);
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>Sends requests and waits for all their answers.</summary>
    /// <exception cref="SocketException">The connection broke; what was sent may have had its effect.</exception>
    /// <exception cref="EndOfStreamException">The server closed it; likewise.</exception>
    /// <exception cref="TimeoutException">The server is silent; likewise.</exception>
    /// <exception cref="RespException">It is no Redis server.</exception>
    /// <exception cref="MirrorException">The server gave a reason and closed the connection.</exception>
    public async Task<IReadOnlyList<RespValue>> AskAsync(RedisRequests requests, CancellationToken cancel)
    {
        var answers = new List<RespValue>(requests.Count);
        try
        {
            await SendAsync(requests.Bytes, cancel).ConfigureAwait(false);
            await ReceiveAsync(answers, requests.Count, cancel).ConfigureAwait(false);
            return answers;
        }
        catch (Exception error)
            when (error is SocketException or EndOfStreamException && answers is [.., { IsError: true } last])
        {
            throw new MirrorException(MirrorState.Refused, $"it closed the connection: {last.Text}");
        }
    }

    public void Dispose() => _socket.Dispose();

    private async Task SendAsync(ReadOnlyMemory<byte> unsent, CancellationToken cancel)
    {
        try
        {
            while (!unsent.IsEmpty)
            {
                var sent = 0;
                await LimitedAsync(
                    async limited => sent = await _socket.SendAsync(unsent, limited).ConfigureAwait(false), cancel)
                    .ConfigureAwait(false);
                unsent = unsent[sent..];
            }
        }
        catch (SocketException error)
            when (error.SocketErrorCode is SocketError.Shutdown or SocketError.ConnectionReset)
        {
            // Receiving fails too, but first it reads the server's reason.
        }
    }

    private async Task ReceiveAsync(List<RespValue> answers, int count, CancellationToken cancel)
    {
        while (answers.Count < count)
        {
            if (_reader.TryRead(out var answer))
            {
                answers.Add(answer);
                continue;
            }

            var bytes = 0;
            await LimitedAsync(
                async limited => bytes = await _socket.ReceiveAsync(_received, limited).ConfigureAwait(false), cancel)
                .ConfigureAwait(false);
            _reader.Add(
                bytes > 0 ? _received.AsSpan(0, bytes) : throw new EndOfStreamException("it closed the connection"));
        }
    }

    private async Task LimitedAsync(Func<CancellationToken, Task> work, CancellationToken cancel)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(_answerMax);
        try
        {
            await work(limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            throw new TimeoutException($"it has not answered within {_answerMax.TotalSeconds:0.#} s");
        }
    }
}
