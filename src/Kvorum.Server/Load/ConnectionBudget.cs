using System.Runtime.InteropServices;
using Kvorum.Node;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Kvorum.Server.Load;

/// <summary>
/// Keeps Kestrel's client connections and their buffers within the memory budget and the open-file limit. It also
/// resizes the memory budget according to how much of the heap is free.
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
    private readonly HeapHeadroom _headroom;
    private readonly Lock _measuring = new();
    private long _bufferedBytes;
    private long _measuredAt;
    private int _isFreeing;
    private volatile bool _hasTls;

    /// <summary>
    /// Whether the node has the process to itself. False for an embedded node, whose heap belongs to the application.
    /// </summary>
    private volatile bool _ownsProcess;

    public ConnectionBudget(MemoryBudget budget, DescriptorBudget descriptors, HeapHeadroom? headroom = null)
    {
        _budget = budget;
        _connections = new ConnectionPool(budget);
        _heap = new HeapLimit(budget.Time);
        _headroom = headroom ?? new HeapHeadroom();
        _pools = new BlockPools(Math.Min(budget.BytesMax / 8, 64 << 20), OnPoolsGrown);
        _gate = new ReadGate(() => budget.BytesOf(MemoryUse.Connections) > budget.ReserveBytes, ScheduleTurn);
        _descriptors = descriptors;
        FitDescriptors();
    }

    public IMemoryPoolFactory<byte> Pools => _pools;

    /// <summary>
    /// How many bytes a socket may read ahead while it waits for the <see cref="ReadGate"/> to pass its input to the
    /// web server. If the memory budget is small, this is a single 4 KiB block.
    /// </summary>
    public int ReadAheadBytes =>
        _budget.BytesMax < (long)ServerLimits.ClientConnectionsMax * ServerLimits.SocketBufferBytes
            ? BlockPools.BlockBytes
            : ServerLimits.SocketBufferBytes;

    /// <summary>
    /// The number of connections and the maximum allowed, both excluding temporary connections (those accepted beyond
    /// capacity). <c>OpenFilesMax</c> is the open-file limit if that determines the maximum, and otherwise null.
    /// </summary>
    public (int Count, int CountMax, int? OpenFilesMax) Occupancy => (
        _connections.LastingCount, _connections.LastingMax, _connections.IsReduced ? _descriptors.Limit : null);

    /// <summary>
    /// The memory that connections, streams and watchers hold beyond the budget's base size (<c>BytesMax</c>). It comes
    /// out of the memory meant for stored data, so it may have to be given back when that data grows.
    /// </summary>
    public long LentBytes => Math.Max(0, _budget.BytesOf(Pool.Connections) - _budget.BytesMax);

    /// <summary>The total size of the buffers that Kestrel holds for HTTP/2 streams.</summary>
    public long BufferedBytes => Volatile.Read(ref _bufferedBytes);

    /// <summary>
    /// The bytes in stream and socket buffers that are not reserved in the memory budget. They accumulate when clients
    /// stall, for example.
    /// </summary>
    private long UnreservedBytes => Math.Max(0, Math.Max(_pools.RentedBytes, BufferedBytes)
        - WaitingBytes - _budget.BytesOf(MemoryUse.Small)
        - ((_budget.BytesOf(MemoryUse.Bodies) + _budget.BytesOf(MemoryUse.Responses)) / 2));

    /// <summary>
    /// The buffered bytes of request bodies that are waiting for memory. They are treated as reserved, but only as far
    /// as free memory or the budget's base size covers them, so the amount can shrink as stored data grows.
    /// </summary>
    private long WaitingBytes => Math.Min(_budget.WaitingBodyBytes, Math.Max(_budget.FreeBytes, _budget.BytesMax));

    /// <summary>
    /// The bytes that connections have read ahead while they wait for the <c>ReadGate</c> to pass their input to the
    /// web server. These connections have not stalled, so their buffers may use the free part of the budget's
    /// <c>Pool.Connections</c>.
    /// </summary>
    private long GatedBytes => Math.Clamp(
        _budget.LimitOf(Pool.Connections) - _budget.BytesOf(Pool.Connections), 0, (long)_gate.Waiters * ReadAheadBytes);

    private long ExcessBufferBytes => UnreservedBytes - GatedBytes - _connections.ClosingBytes - (_budget.BytesMax / 2)
        - Math.Clamp(_budget.FreeBytes - _budget.BytesOf(Pool.Requests), 0, _budget.BurstBytes);

    public void Configure(Http2Limits limits)
    {
        // Set the HTTP/2 stream limit so high that the memory budget runs out before it is reached. The budget rejects
        // a watch with an error, whereas a client that reaches the stream limit just hangs.
        var heapBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        limits.MaxStreamsPerConnection =
            (int)Math.Clamp(heapBytes / MemoryCosts.StreamBytes, 100, GrpcLimits.StreamsPerConnectionMax);
        limits.InitialStreamWindowSize = _budget.StreamWindowBytes;

        // Use a large connection-level flow-control window, so that requests waiting for memory do not use it up and
        // block the other requests on the same connection.
        limits.InitialConnectionWindowSize = (int)Math.Clamp(heapBytes, 1 << 20, 1 << 30);
    }

    /// <summary>
    /// Whether enough file descriptors are free to keep a socket that was just accepted. The connection pool normally
    /// reaches its limit first, so this rejects only in a burst.
    /// </summary>
    /// <remarks>
    /// Waits while another thread is freeing memory. A forced collection first waits for a running background
    /// collection, and a burst of connections could fill the heap in that time.
    /// </remarks>
    public bool AdmitsClient(SafeHandle socket)
    {
        _measuring.Enter();
        _measuring.Exit();
        return Admits(socket, isPeer: false);
    }

    public bool AdmitsPeer(SafeHandle socket) => Admits(socket, isPeer: true);

    /// <summary>The first middleware of a client connection.</summary>
    /// <param name="isSecure">Whether the connection's port accepts TLS.</param>
    public ConnectionDelegate Use(ConnectionDelegate next, bool isSecure) => async connection =>
    {
        if (isSecure)
        {
            _hasTls = true;
        }

        // Once connections use more memory than the budget's base size (BytesMax), also count the TLS library's native
        // buffers. The memory outside the heap has room only for the native buffers of the connections within that
        // size.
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
    /// Periodically resizes the memory budget to the memory that the node's stored data leaves free, and closes
    /// connections if they exceed the new budget.
    /// </summary>
    /// <param name="node">
    /// Returns the node whose free memory determines the budget, or null if the budget has a fixed size.
    /// </param>
    public async Task RunAsync(Func<INode?> node, CancellationToken stop)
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
        // Wait for the lock, so that the ReadGate passes no more input to the web server while another thread is
        // freeing memory.
        lock (_measuring)
        {
            FitProcess();
        }

        turn();
    }

    /// <summary>
    /// Measures the memory use of the heap and of the container, and frees memory if either is nearly full. The
    /// periodic resizing of the budget is not enough, because a burst of traffic can fill them between two resizes.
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

    private void Resize(INode node)
    {
        var status = node.Status;
        var buffers = UnreservedBytes;
        var held = _budget.BytesOf(Pool.Connections) + _budget.BytesOf(Pool.Requests) + buffers;
        _heap.CollectDropped(status.FreeMemoryBytes, _budget.BytesOf(Pool.Connections) > _budget.BytesMax / 2);
        _heap.Update(unusedBytes: status.FreeMemoryBytes - held, mayShrink: held > _budget.BytesMax);
        var unaccounted = _heap.UnaccountedBytes;
        _budget.Resize(status.SpareMemoryBytes - unaccounted, status.FreeMemoryBytes - unaccounted, buffers);

        // Tell the node how much memory to keep free for clients by trimming MVCC history. Claim the budget's base size
        // (BytesMax) for large payloads, plus twice the other memory that clients hold, so that their use can keep
        // growing while history is being trimmed.
        var payloads = _budget.BytesOf(MemoryUse.Bodies) + _budget.BytesOf(MemoryUse.Responses);
        node.ClaimMemory((2 * Math.Max(0, held - payloads)) + _budget.BytesMax + unaccounted);
    }

    /// <summary>
    /// Closes connections when the container's memory is nearly used up. Checking the heap is not enough, because TLS
    /// buffers are allocated outside it.
    /// </summary>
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
    /// Briefly serves a connection that was accepted beyond capacity. The time is enough for a health probe, one
    /// command, or a login that turns it into a regular connection.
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
    /// Checks memory use whenever the buffer pools grow. The <c>ReadGate</c> checks it too, before each batch of input,
    /// but sockets read ahead independently of it. Thousands of sockets can therefore fill the heap between two of its
    /// checks.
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
    /// Closes connections if their buffers exceed the limit. It does so on the calling thread, because work queued to
    /// the thread pool is delayed under load. Using the calling thread is safe, since aborting a socket takes no HTTP/2
    /// lock.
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

        // Close connections based on the memory that they have reserved, to free any remaining excess. That excess may
        // be in socket buffers, which are not tracked per connection.
        bytes = Math.Max(bytes, _connections.ExcessBytes - _connections.ClosingBytes);
        if (bytes > 0)
        {
            _connections.Free(bytes, LastingBytesOf);
        }
    }
}
