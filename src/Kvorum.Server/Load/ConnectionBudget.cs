using System.Runtime.InteropServices;
using Kvorum.Node;
using Kvorum.Server.Grpc;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Kvorum.Server;

/// <summary>
/// Keeps Kestrel's client connections and their buffers within the memory budget and the open-file limit. It also
/// resizes the budget to fit the heap.
/// </summary>
internal sealed class ConnectionBudget
{
    /// <summary>
    /// A temporary connection, which is one accepted beyond capacity, is asked to close after this time.
    /// </summary>
    private static readonly TimeSpan TemporaryTime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan TemporaryTimeMax = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long a new connection waits for MVCC history to be trimmed to free memory. It is short because the
    /// connection may be a health probe, which times out after a second.
    /// </summary>
    private static readonly TimeSpan HistoryWaitMax = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan ResizeInterval = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan IdleResizeInterval = TimeSpan.FromSeconds(1);

    private readonly MemoryBudget _budget;
    private readonly ConnectionPool _connections;
    private readonly DescriptorBudget _descriptors;
    private readonly BlockPools _pools;
    private readonly HeapLimit _heap;
    private readonly ContainerLimit _container = new();
    private readonly ReadGate _gate;
    private readonly HeapHeadroom _headroom = new();
    private readonly Lock _measuring = new();
    private long _bufferedBytes;
    private long _measuredAt;
    private int _isFreeing;
    private volatile bool _hasTls;

    /// <summary>This is false for an embedded node, whose heap belongs to the application.</summary>
    private volatile bool _ownsProcess;

    public ConnectionBudget(MemoryBudget budget, DescriptorBudget descriptors)
    {
        _budget = budget;
        _connections = new ConnectionPool(budget);
        _heap = new HeapLimit(budget.Time);
        _pools = new BlockPools(Math.Min(budget.BytesMax / 8, 64 << 20), OnPoolsGrown);
        _gate = new ReadGate(() => budget.BytesOf(MemoryUse.Connections) > budget.ReserveBytes, ScheduleTurn);
        _descriptors = descriptors;
        FitDescriptors();
    }

    public IMemoryPoolFactory<byte> Pools => _pools;

    /// <summary>
    /// How many bytes a socket may buffer before its input passes the <see cref="ReadGate"/>. With a small budget, that
    /// is only one block.
    /// </summary>
    public int ReadAheadBytes =>
        _budget.BytesMax < (long)ServerLimits.ClientConnectionsMax * ServerLimits.SocketBufferBytes
            ? BlockPools.BlockBytes
            : ServerLimits.SocketBufferBytes;

    /// <summary>
    /// The number of connections (excluding temporary ones), their limit, and the open-file limit if that determines
    /// their limit.
    /// </summary>
    public (int Count, int CountMax, int? OpenFilesMax) Occupancy => (
        _connections.LastingCount, _connections.LastingMax, _connections.IsReduced ? _descriptors.Limit : null);

    /// <summary>
    /// The memory that connections, streams and watchers hold beyond the base budget. It is borrowed from the stored
    /// state, which may need it later.
    /// </summary>
    public long LentBytes => Math.Max(0, _budget.BytesOf(Pool.Connections) - _budget.BytesMax);

    /// <summary>The total size of the buffers that Kestrel holds for HTTP/2 streams.</summary>
    public long BufferedBytes => Volatile.Read(ref _bufferedBytes);

    /// <summary>Buffers of streams and sockets that no reservation covers, as when clients stall.</summary>
    private long UnreservedBytes => Math.Max(0, Math.Max(_pools.RentedBytes, BufferedBytes)
        - WaitingBytes - _budget.BytesOf(MemoryUse.Small)
        - ((_budget.BytesOf(MemoryUse.Bodies) + _budget.BytesOf(MemoryUse.Responses)) / 2));

    /// <summary>
    /// The buffered bytes of waiting request bodies that count as reserved. They stop counting when stored data grows
    /// into the free memory that covered them.
    /// </summary>
    private long WaitingBytes => Math.Min(_budget.WaitingBodyBytes, Math.Max(_budget.FreeBytes, _budget.BytesMax));

    /// <summary>
    /// The read-ahead buffers of connections that wait at the read gate. Such connections have not stalled, so their
    /// buffers may use the free part of the connection pool.
    /// </summary>
    private long GatedBytes => Math.Clamp(
        _budget.LimitOf(Pool.Connections) - _budget.BytesOf(Pool.Connections), 0, (long)_gate.Waiters * ReadAheadBytes);

    private long ExcessBufferBytes => UnreservedBytes - GatedBytes - _connections.ClosingBytes - (_budget.BytesMax / 2)
        - Math.Clamp(_budget.FreeBytes - _budget.BytesOf(Pool.Requests), 0, _budget.BurstBytes);

    public void Configure(Http2Limits limits)
    {
        // Set the stream limit high enough that the budget rejects watches first, because a client at the stream limit
        // hangs instead of seeing an error.
        var heapBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        limits.MaxStreamsPerConnection =
            (int)Math.Clamp(heapBytes / MemoryCosts.StreamBytes, 100, GrpcLimits.StreamsPerConnectionMax);
        limits.InitialStreamWindowSize = _budget.StreamWindowBytes;

        // Requests that wait for memory must not use up the window that the others on their connection need.
        limits.InitialConnectionWindowSize = (int)Math.Clamp(heapBytes, 1 << 20, 1 << 30);
    }

    /// <summary>
    /// Whether enough file descriptors are free to keep a socket that was just accepted. The connection pool normally
    /// reaches its limit first, so this rejects only in a burst.
    /// </summary>
    public bool AdmitsClient(SafeHandle socket) => Admits(socket, isPeer: false);

    public bool AdmitsPeer(SafeHandle socket) => Admits(socket, isPeer: true);

    /// <summary>The first middleware of a client connection.</summary>
    /// <param name="isSecure">Whether the connection's port accepts TLS.</param>
    public ConnectionDelegate Use(ConnectionDelegate next, bool isSecure) => async connection =>
    {
        if (isSecure)
        {
            _hasTls = true;
        }

        // Once connections exceed the base budget, charge the TLS library's native buffers too. The memory outside the
        // heap has space only for those of the first connections.
        var tlsBytes = MemoryCosts.TlsBytes + (LentBytes > 0 ? MemoryCosts.TlsNativeBytes : 0);
        var pool = connection.Features.GetRequiredFeature<IMemoryPoolFeature>().MemoryPool;
        var socket = connection.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket;
        using var buffers = new ConnectionBuffers(BlockPools.ForStreams(pool), CountBuffered);
        var open = _connections.Add(connection, buffers, MemoryCosts.ConnectionBytes + (isSecure ? tlsBytes : 0));
        if (open is null)
        {
            return;
        }

        connection.Transport = new GatedInput(connection.Transport, socket, _gate, open.Evicted.Task);
        connection.Features.Set<IMemoryPoolFeature>(buffers);
        connection.Features.Set(open);
        try
        {
            var isLasting = !open.IsTemporary
                && await _budget.WaitForHistoryAsync(open.Owner, HistoryWaitMax, default).ConfigureAwait(false);
            await (isLasting ? next(connection) : ServeBrieflyAsync(open, next)).ConfigureAwait(false);
        }
        finally
        {
            _connections.Remove(open);
        }
    };

    /// <summary>
    /// Periodically resizes the budget to the memory that the node's stored state leaves free, and closes connections
    /// that exceed it.
    /// </summary>
    /// <param name="node">Returns null if the budget has a fixed size.</param>
    public async Task RunAsync(Func<KvorumNode?> node, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            if (node() is { } running)
            {
                _ownsProcess = true;
                Resize(running);
                FitProcess();
            }

            var isTight = _descriptors.IsTight;
            if (isTight || _budget.Time.GetElapsedTime(_measuredAt) >= IdleResizeInterval)
            {
                FitDescriptors();
            }

            FreeExcess();
            await Task.Delay(ResizeInterval, _budget.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await (isTight ? Task.CompletedTask : _budget.WaitForDemandAsync())
                .WaitAsync(IdleResizeInterval, _budget.Time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private bool Admits(SafeHandle socket, bool isPeer)
    {
        var isAdmitted = _descriptors.TryAdmit(socket, isPeer);
        if (!isAdmitted)
        {
            _budget.CountAbort(MemoryUse.Connections, _budget.Tenants.Anonymous, _descriptors.Shortage);
        }

        return isAdmitted;
    }

    private void FitDescriptors()
    {
        _measuredAt = _budget.Time.GetTimestamp();
        _connections.Resize(_descriptors.Measure(), _descriptors.Shortage);
    }

    private void ScheduleTurn(Action turn) => ThreadPool.UnsafeQueueUserWorkItem(RunTurn, turn, preferLocal: false);

    private void RunTurn(Action turn)
    {
        // Taking the lock delays the read gate's next batch of input while another thread is freeing memory.
        lock (_measuring)
        {
            FitProcess();
        }

        turn();
    }

    /// <summary>
    /// Measures the heap and the container, and frees memory if either is nearly full. A burst can fill them between
    /// two periodic resizes.
    /// </summary>
    private void FitProcess()
    {
        if (!_ownsProcess)
        {
            return;
        }

        // The caller may hold Kestrel's locks, so it must not wait for another thread's measurement.
        var isEntered = _measuring.TryEnter();
        if (!isEntered)
        {
            return;
        }

        try
        {
            FitHeap();
            FitContainer();
        }
        catch (OutOfMemoryException)
        {
            // Choosing the connections to close also allocates. The next call tries again.
        }
        finally
        {
            _measuring.Exit();
        }
    }

    private void FitHeap()
    {
        var bytes = _gate.IsActive ? _headroom.MakeRoom() : 0;
        if (bytes > 0)
        {
            var bytesMax = _budget.BytesOf(Pool.Connections) / 2;
            _connections.Free(Math.Min(bytes, bytesMax) - _connections.ClosingBytes, LastingBytesOf);
        }
    }

    private void Resize(KvorumNode node)
    {
        var status = node.Status;
        var buffers = UnreservedBytes;
        var held = _budget.BytesOf(Pool.Connections) + _budget.BytesOf(Pool.Requests) + buffers;
        _heap.CollectDropped(status.FreeMemoryBytes, _budget.BytesOf(Pool.Connections) > _budget.BytesMax / 2);
        _heap.Update(unusedBytes: status.FreeMemoryBytes - held, mayShrink: held > _budget.BytesMax);
        var unaccounted = _heap.UnaccountedBytes;
        _budget.Resize(status.SpareMemoryBytes - unaccounted, status.FreeMemoryBytes - unaccounted, buffers);

        // Claim memory from MVCC history: one base budget for large payloads, plus twice the clients' other memory, so
        // that they can keep growing while history is being trimmed.
        var payloads = _budget.BytesOf(MemoryUse.Bodies) + _budget.BytesOf(MemoryUse.Responses);
        node.MemoryArbiter.ClaimedBytes = (2 * Math.Max(0, held - payloads)) + _budget.BytesMax + unaccounted;
    }

    /// <summary>Closes connections when the container is nearly full. TLS buffers grow outside the heap.</summary>
    private void FitContainer()
    {
        var bytes = _hasTls ? _container.ReclaimMemory(LentBytes) : 0;
        if (bytes > 0)
        {
            _connections.Free(Math.Min(bytes, LentBytes) - _connections.ClosingBytes, LastingBytesOf);
        }
    }

    private static long LastingBytesOf(OpenConnection connection) => connection.IsTemporary ? 0 : connection.HeldBytes;

    /// <summary>
    /// Serves a temporary connection long enough for a health probe, one command, or a login that makes it a regular
    /// connection.
    /// </summary>
    private async Task ServeBrieflyAsync(OpenConnection open, ConnectionDelegate next)
    {
        var lifetime = open.Context.Features.Get<IConnectionLifetimeNotificationFeature>();
        using var close = new CancellationTokenSource(TemporaryTime, _budget.Time);
        using var abort = new CancellationTokenSource(TemporaryTimeMax, _budget.Time);
        var isClosing = false;
        using var aborting = abort.Token.Register(() => (Volatile.Read(ref isClosing) ? open.Context : null)?.Abort());
        using var closing = close.Token.Register(() =>
        {
            if (open.IsTemporary || (_budget.AwaitsHistory && open.Owner.Rank is not Rank.Root))
            {
                Volatile.Write(ref isClosing, true);
                _budget.CountAbort(MemoryUse.Connections, open.Owner, open.Shortage);
                lifetime?.RequestClose();
            }
        });
        await next(open.Context).ConfigureAwait(false);
    }

    private void CountBuffered(long bytes)
    {
        Interlocked.Add(ref _bufferedBytes, bytes);
        if (bytes > 0)
        {
            OnBuffersGrown();
        }
    }

    /// <summary>
    /// Checks memory whenever the buffer pools grow. Sockets read ahead without waiting for the read gate, so thousands
    /// of them can fill the heap between the gate's own checks.
    /// </summary>
    private void OnPoolsGrown()
    {
        if (_gate.IsActive)
        {
            FitProcess();
        }

        OnBuffersGrown();
    }

    /// <summary>
    /// Closes connections if their buffers exceed the limit. It does so on the calling thread, because the thread pool
    /// lags under load; that is safe, since aborting a socket takes no HTTP/2 lock.
    /// </summary>
    private void OnBuffersGrown()
    {
        if (ExcessBufferBytes > 0)
        {
            FreeExcess();
        }
    }

    private void FreeExcess()
    {
        if (Interlocked.Exchange(ref _isFreeing, 1) == 1)
        {
            return;
        }

        try
        {
            CloseExcess();
        }
        finally
        {
            Volatile.Write(ref _isFreeing, 0);
        }
    }

    private void CloseExcess()
    {
        var bytes = ExcessBufferBytes;
        if (bytes > 0)
        {
            bytes = _connections.Free(bytes, static connection => connection.Buffers.Bytes);
        }

        // Socket buffers cannot be attributed to a connection, so free any remaining excess by closing connections
        // according to their reserved memory.
        bytes = Math.Max(bytes, _connections.ExcessBytes - _connections.ClosingBytes);
        if (bytes > 0)
        {
            _connections.Free(bytes, LastingBytesOf);
        }
    }
}
