using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Kvorum.Protocol.Resp;

namespace Kvorum.Server.Mirror;

/// <summary>
/// The transport under StackExchange.Redis. It applies <see cref="RespLimits"/>, since the library has no limit on
/// responses, and keeps the server's own reason for rejecting or closing the connection.
/// </summary>
internal sealed class RedisStream(Stream inner) : Stream
{
    private readonly RespReader _reader = new();
    private readonly TaskCompletionSource<Exception> _failure = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private RespValue _lastError;
    private volatile bool _isInHandshake = true;
    private long _receivedAt;

    /// <summary>The first error received since this was cleared, on its own or in an array.</summary>
    public string? FirstError { get; set; }

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => Seek(value, SeekOrigin.Begin); }

    public static async Task<RedisStream> OpenAsync(MirrorTarget target, CancellationToken cancel)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        timeout.CancelAfter(MirrorLimits.AnswerMax);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        Stream? stream = null;
        try
        {
            await socket.ConnectAsync(target.Host, target.Port, timeout.Token).ConfigureAwait(false);
            stream = new NetworkStream(socket, ownsSocket: true);
            if (target.LoadTls() is { } options)
            {
                stream = new SslStream(stream);
                await ((SslStream)stream).AuthenticateAsClientAsync(options, timeout.Token).ConfigureAwait(false);
            }

            return new RedisStream(stream);
        }
        catch (Exception error)
        {
            ((IDisposable?)stream ?? socket).Dispose();
            cancel.ThrowIfCancellationRequested();
            var cause = error is OperationCanceledException ? TimedOut() : error;
            throw stream is null ? cause : new MirrorException(
                error is AuthenticationException or ArgumentException ? MirrorState.Refused : MirrorState.Unreachable,
                $"the TLS handshake failed: {cause.GetBaseException().Message.TrimEnd('.')}");
        }
    }

    /// <summary>Until this call, any error response fails the connection.</summary>
    public void EndHandshake() => _isInHandshake = false;

    /// <summary>Waits until a call ends, successfully or not. Throws if the connection fails or stalls.</summary>
    public async Task WaitAsync(Task call, CancellationToken cancel)
    {
        _ = call.ContinueWith(
            static failed => failed.Exception, CancellationToken.None, // Avoids UnobservedTaskException.
            TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        Volatile.Write(ref _receivedAt, TimeProvider.System.GetTimestamp());
        for (Task ended = Task.WhenAny(call, _failure.Task); !ended.IsCompleted;)
        {
            var left = MirrorLimits.AnswerMax - TimeProvider.System.GetElapsedTime(Volatile.Read(ref _receivedAt));
            await ended.WaitAsync(left > TimeSpan.Zero ? left : throw TimedOut(), cancel)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancel.ThrowIfCancellationRequested();
        }

        if (_failure.Task.IsCompleted)
        {
            throw await _failure.Task.ConfigureAwait(false);
        }
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            var count = await inner.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
            Volatile.Write(ref _receivedAt, TimeProvider.System.GetTimestamp());
            _reader.Add(buffer.Span[..count]);
            while (_reader.TryRead(out var response))
            {
                var first = response.Items.FirstOrDefault(item => item.IsError, response);
                FirstError ??= first.IsError ? first.Text : null;
                _lastError = !response.IsError ? default
                    : _isInHandshake ? throw MirrorException.OfRedis(response.Text, "the connection") : response;
            }

            return count > 0 || buffer.IsEmpty ? count : throw new EndOfStreamException("closed by Redis");
        }
        catch (Exception error)
        {
            _failure.TrySetResult(error is IOException lost ? Explain(lost) : error);
            throw;
        }
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            await inner.WriteAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        catch (IOException)
        {
            // Reading fails too, but first it receives the server's reason.
        }
    }

    public override int Read(byte[] buffer, int offset, int count) =>
        ReadAsync(buffer.AsMemory(offset, count)).AsTask().GetAwaiter().GetResult();

    public override void Write(byte[] buffer, int offset, int count) =>
        WriteAsync(buffer.AsMemory(offset, count)).AsTask().GetAwaiter().GetResult();

    public override void Flush() => inner.Flush();

    public override Task FlushAsync(CancellationToken cancellationToken) => inner.FlushAsync(cancellationToken);

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        inner.Dispose();
        base.Dispose(disposing);
    }

    private static TimeoutException TimedOut() => new($"no response within {MirrorLimits.AnswerMax.TotalSeconds} s");

    private MirrorException Explain(IOException error)
    {
        var hint = !_isInHandshake ? ""
            : inner is SslStream ? ". If Redis requires a client certificate, check cert= and key= in the URL"
            : ". If Redis requires TLS, use rediss://";
        return _lastError.IsError
            ? new(MirrorState.Refused, $"Redis closed the connection: {_lastError.Text}")
            : new(MirrorState.Unreachable, $"the connection was lost ({error.GetBaseException().Message}){hint}");
    }
}
