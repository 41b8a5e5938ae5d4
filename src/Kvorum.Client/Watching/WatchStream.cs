using Kvorum.Protocol.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>One gRPC watch stream to one node. It does not reconnect.</summary>
internal sealed class WatchStream : IDisposable
{
    /// <summary>The first etcd that has neither fault of <see cref="Watcher.IsOnOldEtcd"/>.</summary>
    private static readonly Version FirstSoundEtcd = new(3, 5, 16);

    private readonly Endpoint _endpoint;
    private readonly bool _checksVersion;
    private readonly TimeProvider _time;
    private readonly Action? _onData;
    private readonly (string Key, string Value)? _metadata;
    private readonly MessageBody _requests = new();
    private readonly CancellationToken _cancel;
    private readonly CancellationTokenSource _end;
    private CancellationToken _abandoned;
    private HttpResponseMessage? _response;
    private MessageReader<V3.WatchResponse>? _reader;
    private V3.WatchResponse? _first;
    private int _isAsking;

    public WatchStream(Endpoint endpoint, TimeProvider time, WatchOptions options, CancellationToken cancellationToken)
    {
        _endpoint = endpoint;
        _checksVersion = options.GuardsAgainstOldEtcd;
        _time = time;
        _onData = endpoint.OnLargeData + options.OnData;
        _metadata = options.IsIdleConsumer ? (KvorumMetadata.IdleConsumer, "true") : null;
        _cancel = cancellationToken;
        _end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        _abandoned = endpoint.Liveness.Abandoned;
    }

    public bool IsOpen => _reader is not null;

    /// <summary>Whether the watch has left the node, because a call has found it silent.</summary>
    public bool IsAbandoned { get; private set; }

    /// <inheritdoc cref="Watcher.IsOnOldEtcd"/>
    public bool IsOnOldEtcd { get; private set; }

    /// <summary>
    /// The response headers that help to detect a restored or replaced cluster; empty until the stream is open.
    /// </summary>
    public HistoryHints Hints => _response is null ? default : HistoryHints.Of(_response);

    /// <summary>Begins the watch; completes when the node has confirmed it.</summary>
    /// <exception cref="TimeoutException">The node did not confirm the watch in time.</exception>
    public async Task OpenAsync(V3.WatchRequest request, string? token, TimeSpan limit)
    {
        using var late = new CancellationTokenSource(limit, _time);
        try
        {
            MessageReader<V3.WatchResponse> reader;
            await using (late.Token.Register(_end.Cancel).ConfigureAwait(false))
            await using (_abandoned.Register(_end.Cancel).ConfigureAwait(false))
            {
                IsOnOldEtcd = _checksVersion && await MayBeOldEtcdAsync(token, limit).ConfigureAwait(false);
                request.CreateRequest.StartRevision -= IsOnOldEtcd ? 1 : 0;

                // On timeout, cancel the request instead of just no longer waiting for it. Otherwise its response would
                // never be disposed, and the watch would keep running on the node.
                var asked = _requests.WriteAsync(request, _end.Token).MayBeAbandoned();
                _response = await _endpoint.OpenAsync(EtcdMethods.Watch.Path, _requests, token, _end.Token, _metadata)
                    .ConfigureAwait(false);
                await asked.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // The response reports any failure.
                var stream = await _response.Content.ReadAsStreamAsync(_end.Token).ConfigureAwait(false);
                reader = new MessageReader<V3.WatchResponse>(_response, stream, EtcdMethods.Watch.Parser, _onData);
                _first = await ReadAsync(reader, _end.Token).ConfigureAwait(false);
            }

            _end.Token.ThrowIfCancellationRequested();
            _reader = reader;
        }
        catch (OperationCanceledException) when (!_cancel.IsCancellationRequested)
        {
            throw new TimeoutException($"the watch was not established within {limit.TotalSeconds:0.0} s");
        }
    }

    /// <param name="canResume">
    /// Says whether another node could go on with the watch. Its token fires when this node has sent something.
    /// </param>
    /// <exception cref="GrpcException">The stream has ended.</exception>
    /// <exception cref="TimeoutException">A call has found the node silent, and the watch can resume.</exception>
    public async ValueTask<V3.WatchResponse> ReadAsync(Func<CancellationToken, Task<bool>> canResume)
    {
        if (_first is { } first)
        {
            _first = null;
            return first;
        }

        var next = ReadAsync(_reader!, _end.Token).AsTask(); // Callers read only an open stream.
        while (true)
        {
            await ((Task)next).WaitAsync(_abandoned).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (next.IsCompleted)
            {
                return next.IsCanceled && !_cancel.IsCancellationRequested
                    ? throw new TimeoutException("the connection was closed")
                    : await next.ConfigureAwait(false);
            }

            _abandoned = _endpoint.Liveness.Abandoned;
            using var needless = new CancellationTokenSource();
            var check = canResume(needless.Token).MayBeAbandoned();
            await Task.WhenAny(next.MayBeAbandoned(), check).ConfigureAwait(false);
            await needless.CancelAsync().ConfigureAwait(false);
            IsAbandoned = !next.IsCompleted && check is { IsCompletedSuccessfully: true, Result: true };
            if (IsAbandoned)
            {
                throw new TimeoutException("the node does not respond");
            }
        }
    }

    /// <summary>Requests a progress notification, unless another request is being sent, or etcd is too old.</summary>
    public async Task RequestProgressAsync()
    {
        if (IsOnOldEtcd || Interlocked.Exchange(ref _isAsking, 1) != 0)
        {
            return;
        }

        try
        {
            var ask = new V3.WatchRequest { ProgressRequest = new V3.WatchProgressRequest() };
            await _requests.WriteAsync(ask, _end.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (
            e is IOException or HttpRequestException or OperationCanceledException or ObjectDisposedException)
        {
            // The stream has ended. Its reader will notice, and reconnect to another node.
        }
        finally
        {
            Volatile.Write(ref _isAsking, 0);
        }
    }

    public void Dispose()
    {
        _end.Cancel();
        _response?.Dispose();
        _requests.Dispose();
        _end.Dispose();
    }

    /// <summary>Asks a server other than Kvorum for its version. One that does not tell it counts as old.</summary>
    private async Task<bool> MayBeOldEtcdAsync(string? token, TimeSpan limit)
    {
        await _endpoint.IdentifyAsync(_end.Token).ConfigureAwait(false);
        if (_endpoint.IsKvorum)
        {
            return false;
        }

        var request = MessageBody.Frame(new V3.StatusRequest());
        var status = await _endpoint
            .CallUnaryAsync(EtcdMethods.Status, request, stamp: null, token, limit, _ => { }, _end.Token)
            .ConfigureAwait(false);
        var isSound = Version.TryParse(status.Response?.Version.Split('-')[0], out var version)
            && version >= FirstSoundEtcd;
        return !isSound && !_endpoint.IsKvorum;
    }

    private static async ValueTask<V3.WatchResponse> ReadAsync(
        MessageReader<V3.WatchResponse> reader, CancellationToken cancellationToken)
    {
        if (await reader.ReadAsync(cancellationToken).ConfigureAwait(false) is { } response)
        {
            return response;
        }

        var (code, detail) = reader.Status();
        throw new GrpcException(code, detail.Length > 0 ? detail : "the node ended the watch");
    }
}
