using System.Collections.Concurrent;
using Kvorum.Server.Grpc;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Kvorum.Server;

/// <summary>Holds client connections, and what Kestrel buffers for them, within the memory budget.</summary>
internal sealed class ConnectionBudget(MemoryBudget budget)
{
    /// <summary>A connection beyond the share is asked to close after this time.</summary>
    private static readonly TimeSpan OverflowTime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan OverflowTimeMax = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<ConnectionBuffers, ConnectionContext> _open = new();
    private long _bufferedBytes;
    private int _isShedding;

    public IMemoryPoolFactory<byte> Pools { get; } = new BlockPools(Math.Min(budget.BytesMax / 8, 64 << 20));

    public long BufferedBytes => Volatile.Read(ref _bufferedBytes);

    /// <summary>Buffers that no reservation explains take more than half of the budget.</summary>
    private bool IsOverdrawn => BufferedBytes - (budget.BytesMax / 2) is > 0 and var excess
        && excess > budget.BytesOf(MemoryUse.Waiting) + budget.BytesOf(MemoryUse.Small)
            + ((budget.BytesOf(MemoryUse.Bodies) + budget.BytesOf(MemoryUse.Responses)) / 2);

    public void Configure(Http2Limits limits)
    {
        // More than the budget admits as watches: at this limit a client would hang instead of seeing an error.
        limits.MaxStreamsPerConnection =
            (int)Math.Clamp(budget.BytesMax / MemoryCosts.StreamBytes * 3 / 4, 100, GrpcLimits.StreamsPerConnectionMax);
        limits.InitialStreamWindowSize = budget.StreamWindowBytes;

        // Requests that wait for memory must not use up the window that the others on their connection need.
        limits.InitialConnectionWindowSize = (int)Math.Clamp(budget.BytesMax, 1 << 20, 1 << 30);
    }

    /// <summary>The first middleware of a client connection.</summary>
    public ConnectionDelegate Use(ConnectionDelegate next) => async connection =>
    {
        if (budget.TryReserve(MemoryUse.Connections, MemoryCosts.ConnectionBytes))
        {
            await ServeAsync(connection, next, MemoryUse.Connections).ConfigureAwait(false);
        }
        else if (budget.TryReserve(MemoryUse.Waiting, MemoryCosts.ConnectionBytes))
        {
            // Long enough for a probe or an operator's command.
            var lifetime = connection.Features.Get<IConnectionLifetimeNotificationFeature>();
            using var close = new CancellationTokenSource(OverflowTime, budget.Time);
            using var abort = new CancellationTokenSource(OverflowTimeMax, budget.Time);
            using var closing = close.Token.Register(() => lifetime?.RequestClose());
            using var aborting = abort.Token.Register(connection.Abort);
            await ServeAsync(connection, next, MemoryUse.Waiting).ConfigureAwait(false);
        }
        else
        {
            budget.CountRefusal(MemoryUse.Connections);
        }
    };

    private async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next, MemoryUse use)
    {
        var pool = connection.Features.GetRequiredFeature<IMemoryPoolFeature>().MemoryPool;
        using var buffers = new ConnectionBuffers(pool, Count);
        connection.Features.Set<IMemoryPoolFeature>(buffers);
        connection.Features.Set(buffers);
        _open[buffers] = connection;
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            _open.TryRemove(buffers, out _);
            budget.Release(use, MemoryCosts.ConnectionBytes);
        }
    }

    private void Count(long bytes)
    {
        Interlocked.Add(ref _bufferedBytes, bytes);
        if (bytes > 0 && IsOverdrawn && Interlocked.Exchange(ref _isShedding, 1) == 0)
        {
            Shed(); // At once: the thread pool is behind here, and aborting a socket takes no HTTP/2 lock.
        }
    }

    /// <summary>The last resort where there is no request to refuse: closes the connections that buffer most.</summary>
    private void Shed()
    {
        foreach (var (buffers, connection) in _open.ToArray().OrderByDescending(pair => pair.Key.Bytes))
        {
            if (!IsOverdrawn)
            {
                break;
            }

            buffers.Dispose();
            budget.CountRefusal(MemoryUse.Connections);
            connection.Abort(new ConnectionAbortedException("Its buffers exceed the node's memory budget."));
        }

        Volatile.Write(ref _isShedding, 0);
    }
}
