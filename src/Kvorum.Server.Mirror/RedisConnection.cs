using System.Buffers;
using System.Globalization;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Kvorum.Protocol.Resp;

namespace Kvorum.Server.Mirror;

/// <summary>A Redis command with its arguments.</summary>
/// <param name="Arguments">Each is a byte array, a string or an integer.</param>
internal readonly record struct RedisRequest(string Command, params object[] Arguments)
{
    public RespValue ToValue() => RespValue.OfArray([Bulk(Command), .. Arguments.Select(Bulk)]);

    private static RespValue Bulk(object argument) => RespValue.OfBulk(argument switch
    {
        byte[] bytes => bytes,
        string text => Encoding.UTF8.GetBytes(text),
        _ => Encoding.UTF8.GetBytes(((IFormattable)argument).ToString(null, CultureInfo.InvariantCulture)),
    });
}

/// <summary>One connection to a Redis server, for one caller at a time.</summary>
/// <remarks>
/// It never reconnects by itself. A new connection would lose the Redis WATCH that guards the mirror's transactions,
/// and could hide a restart of Redis in which writes were lost.
/// </remarks>
internal sealed class RedisConnection : IDisposable
{
    /// <summary>
    /// The largest single read or write. Each has its own timeout, so a large transfer on a slow link does not time
    /// out.
    /// </summary>
    private const int TransferBytesMax = 64 << 10;

    private readonly Socket _socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private readonly RespReader _reader = new();
    private readonly byte[] _received = new byte[TransferBytesMax];
    private readonly ArrayBufferWriter<byte> _unsent = new();
    private Stream _stream = Stream.Null;
    private bool _isInHandshake = true;

    /// <summary>Connects, authenticates and selects the database.</summary>
    public static async Task<RedisConnection> ConnectAsync(MirrorTarget target, CancellationToken cancel)
    {
        var connection = new RedisConnection();
        try
        {
            await connection.OpenAsync(target, cancel).ConfigureAwait(false);
            var password = PasswordOf(target);
            RedisRequest[] login = target.User is { } user ? [new("AUTH", user, password)]
                : password.Length > 0 ? [new("AUTH", password)] : [];
            var responses = await connection.AskAsync([.. login, new("SELECT", target.Database), new("PING")], cancel)
                .ConfigureAwait(false);
            connection._isInHandshake = false;
            return responses[^1].Text is "PONG" ? connection : throw new RespException("PING did not return PONG.");
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>Sends requests on a new connection that has neither a password nor a client certificate.</summary>
    public static async Task<List<RespValue>> AskAsStrangerAsync(
        MirrorTarget target, IEnumerable<RedisRequest> requests, CancellationToken cancel)
    {
        using var connection = new RedisConnection { _isInHandshake = false };
        await connection.OpenAsync(target with { CertificatePath = null }, cancel).ConfigureAwait(false);
        return await connection.AskAsync(requests, cancel).ConfigureAwait(false);
    }

    /// <summary>
    /// Pipelines requests and returns their responses, including error responses. If it throws, Redis may have executed
    /// the requests, and the connection is unusable.
    /// </summary>
    public async Task<List<RespValue>> AskAsync(IEnumerable<RedisRequest> requests, CancellationToken cancel)
    {
        var responses = new List<RespValue>();
        try
        {
            foreach (var window in requests.Chunk(MirrorLimits.PipelinedRequestsMax))
            {
                await SendAsync(window, cancel).ConfigureAwait(false);
                for (var i = 0; i < window.Length; i++)
                {
                    responses.Add(await ReceiveAsync(cancel).ConfigureAwait(false));
                }
            }

            return responses;
        }
        catch (IOException) when (responses is [.., { IsError: true } last])
        {
            throw new MirrorException(MirrorState.Refused, $"Redis closed the connection: {last.Text}");
        }
        catch (IOException error)
        {
            var hint = !_isInHandshake ? ""
                : _stream is SslStream ? ". If Redis requires a client certificate, check cert= and key= in the URL"
                : ". If Redis requires TLS, use rediss://";
            throw new MirrorException(
                MirrorState.Unreachable, $"the connection was lost ({error.GetBaseException().Message}){hint}");
        }
    }

    /// <summary>Returns one page of the mirror's key names, and the next cursor. The first and last is "0".</summary>
    public async Task<(string Cursor, byte[][] Names)> ScanAsync(
        MirrorKeys keys, string cursor, CancellationToken cancel)
    {
        var scan = new RedisRequest("SCAN", cursor, "MATCH", keys.Pattern, "COUNT", MirrorLimits.ScanKeys);
        var responses = await AskAsync([scan], cancel).ConfigureAwait(false);
        MirrorException.ThrowIfRejected(responses);
        return (responses[0].Items[0].Text, [.. responses[0].Items[1].Items.Select(name => name.Bytes.ToArray())]);
    }

    public void Dispose()
    {
        _stream.Dispose();
        _socket.Dispose();
    }

    private static string PasswordOf(MirrorTarget target)
    {
        try
        {
            return target.LoadPassword() ?? "";
        }
        catch (ArgumentException error)
        {
            throw new MirrorException(MirrorState.Refused, error.Message);
        }
    }

    private async Task OpenAsync(MirrorTarget target, CancellationToken cancel)
    {
        await WithTimeoutAsync(token => _socket.ConnectAsync(target.Host, target.Port, token), cancel)
            .ConfigureAwait(false);
        _stream = new NetworkStream(_socket);
        try
        {
            if (target.LoadTls() is { } options)
            {
                var tls = new SslStream(_stream);
                _stream = tls;
                await WithTimeoutAsync(token => new(tls.AuthenticateAsClientAsync(options, token)), cancel)
                    .ConfigureAwait(false);
            }
        }
        catch (Exception error) when (!cancel.IsCancellationRequested)
        {
            throw new MirrorException(
                error is AuthenticationException or ArgumentException ? MirrorState.Refused : MirrorState.Unreachable,
                $"the TLS handshake failed: {error.GetBaseException().Message.TrimEnd('.')}");
        }
    }

    private async Task SendAsync(RedisRequest[] requests, CancellationToken cancel)
    {
        try
        {
            foreach (var request in requests)
            {
                RespWriter.Write(_unsent, request.ToValue());
                if (_unsent.WrittenCount >= TransferBytesMax)
                {
                    await FlushAsync(cancel).ConfigureAwait(false);
                }
            }

            await FlushAsync(cancel).ConfigureAwait(false);
        }
        catch (IOException)
        {
            // Ignore the write error. The read that follows fails too, but may first receive the server's error
            // message.
        }
    }

    private async Task FlushAsync(CancellationToken cancel)
    {
        for (var sent = 0; sent < _unsent.WrittenCount; sent += TransferBytesMax)
        {
            var part = _unsent.WrittenMemory.Slice(sent, Math.Min(TransferBytesMax, _unsent.WrittenCount - sent));
            await WithTimeoutAsync(token => _stream.WriteAsync(part, token), cancel).ConfigureAwait(false);
        }

        _unsent.ResetWrittenCount();
    }

    private async ValueTask<RespValue> ReceiveAsync(CancellationToken cancel)
    {
        RespValue response;
        while (!_reader.TryRead(out response))
        {
            await WithTimeoutAsync(ReadAsync, cancel).ConfigureAwait(false);
        }

        return _isInHandshake && response.IsError
            ? throw MirrorException.OfRedis(response.Text, "the connection")
            : response;
    }

    private async ValueTask ReadAsync(CancellationToken cancel)
    {
        var count = await _stream.ReadAsync(_received, cancel).ConfigureAwait(false);
        _reader.Add(count > 0 ? _received.AsSpan(0, count) : throw new EndOfStreamException("closed by Redis"));
    }

    private static async Task WithTimeoutAsync(Func<CancellationToken, ValueTask> work, CancellationToken cancel)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        timeout.CancelAfter(MirrorLimits.ResponseTimeout);
        try
        {
            await work(timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            throw new TimeoutException($"no response within {MirrorLimits.ResponseTimeout.TotalSeconds} s");
        }
    }
}
