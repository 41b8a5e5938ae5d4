namespace Kvorum.Server.Requests;

/// <summary>When the server started, and the signals that end its streams.</summary>
internal sealed class ServerLifetime : IDisposable
{
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _draining = new();
    private CancellationTokenSource _nodeStreams;

    public ServerLifetime(TimeProvider time)
    {
        _time = time;
        StartedAt = time.GetUtcNow();
        Draining = _draining.Token;
        _nodeStreams = CancellationTokenSource.CreateLinkedTokenSource(Draining);
        NodeStreamsEnd = _nodeStreams.Token;
    }

    public DateTimeOffset StartedAt { get; }

    public long UptimeSeconds => (long)(_time.GetUtcNow() - StartedAt).TotalSeconds;

    /// <summary>
    /// Whether the server has begun to shut down, after which it is not ready and accepts no new work.
    /// </summary>
    public bool IsDraining => _draining.IsCancellationRequested;

    /// <summary>Cancelled when the server begins to shut down. It stays valid after disposal.</summary>
    public CancellationToken Draining { get; }

    /// <summary>
    /// Cancelled when the server shuts down or the fault-injection lab stops the node. Streams that follow the node's
    /// changes use it.
    /// </summary>
    public CancellationToken NodeStreamsEnd { get; private set; }

    public void BeginDraining() => _draining.Cancel();

    /// <summary>Cancels the open streaming calls, because the node that serves them is about to be restarted.</summary>
    public void EndNodeStreams()
    {
        var ended = _nodeStreams;
        _nodeStreams = CancellationTokenSource.CreateLinkedTokenSource(Draining);
        NodeStreamsEnd = _nodeStreams.Token;
        ended.Cancel();
        ended.Dispose();
    }

    public void Dispose()
    {
        _nodeStreams.Dispose();
        _draining.Dispose();
    }
}
