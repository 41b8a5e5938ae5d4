using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// The memory that all clients of a node share, divided into two <see cref="Pool"/>s. Memory is reserved here before it
/// is allocated. One per server; thread-safe, and lock-free while no request waits.
/// </summary>
/// <remarks>
/// A reservation that fits its pool is granted. If it does not fit, it is granted from a reserve to a user who holds
/// less than half as much as another, and to root while root holds little. Otherwise a large body or response waits in
/// a fair queue, and anything else is refused.
/// </remarks>
internal sealed class MemoryBudget
{
    private static readonly MemoryUse[] Uses = Enum.GetValues<MemoryUse>();

    private readonly long[] _bytes = new long[Uses.Length];
    private readonly long[] _refusals = new long[Uses.Length];
    private readonly long _responseBytesMax;
    private readonly Lock _lock = new();
    private readonly FairQueue<Tenant, Waiter> _bodies = new(static tenant => tenant.BytesOf(Pool.Requests));
    private readonly FairQueue<Tenant, Waiter> _responses = new(static tenant => tenant.BytesOf(Pool.Requests));
    private long _waitingBodyBytes;
    private volatile Size _size;
    private volatile TaskCompletionSource _demand = new();

    /// <param name="bytesMax">
    /// The base budget, from which all limits are derived. It is also the connection pool's limit until the first
    /// resize.
    /// </param>
    /// <param name="responseBytesMax">The limit of <see cref="MemoryUse.Responses"/>; null for the default.</param>
    /// <param name="waitMax">How long a reservation waits before it is refused.</param>
    public MemoryBudget(
        long bytesMax, long? responseBytesMax, TimeSpan waitMax, TenantLedger tenants, Shortages shortages,
        TimeProvider time)
    {
        BytesMax = Math.Max(bytesMax, responseBytesMax ?? 0);
        _responseBytesMax = responseBytesMax ?? bytesMax / 4 * 3;
        WaitMax = waitMax;
        Tenants = tenants;
        Shortages = shortages;
        Time = time;
        var fixedBytes = BytesMax + RequestBytesMin + ReserveBytes;
        _size = new Size(fixedBytes, fixedBytes, BufferBytes: 0);
    }

    public long BytesMax { get; }

    public TimeSpan WaitMax { get; }

    public TenantLedger Tenants { get; }

    public Shortages Shortages { get; }

    public TimeProvider Time { get; }

    /// <summary>The size of each pool's reserve. Each kind of request is also guaranteed this much.</summary>
    public long ReserveBytes => BytesMax / 8;

    /// <summary>
    /// The largest single reservation. Its minimum fits a REST page made entirely of escaped characters.
    /// </summary>
    public long ReservationBytesMax => Math.Max((long)(1.5 * BytesMax), 20 << 20);

    /// <summary>The HTTP/2 stream window: how much of its body a request can send while it waits.</summary>
    public int StreamWindowBytes => (int)Math.Clamp(BytesMax / 512, 128 << 10, 768 << 10);

    public int Waiters => _bodies.Count + _responses.Count;

    /// <summary>The part of <see cref="MemoryUse.Waiting"/> that is in the web server's buffers.</summary>
    public long WaitingBodyBytes => Volatile.Read(ref _waitingBodyBytes);

    /// <summary>Whether memory is or will soon be short, in which case slow clients are disconnected.</summary>
    public bool IsScarce => Waiters > 0 || BytesOf(Pool.Requests) > LimitOf(Pool.Requests) / 2
        || BytesOf(MemoryUse.Bodies) > BytesMax / 4 || BytesOf(MemoryUse.Responses) > _responseBytesMax / 2;

    /// <summary>The memory that is used by neither history nor the connection pool.</summary>
    public long FreeBytes => _size.FreeBytes - BytesOf(Pool.Connections);

    /// <summary>
    /// The extra memory that requests, and separately buffers, may use in a burst. It is only part of the free memory,
    /// because Kestrel then keeps the finished streams, which take about as much as the connections.
    /// </summary>
    public long BurstBytes => Math.Max(0, FreeBytes - BytesOf(Pool.Connections) - BytesMax) / 4;

    /// <summary>The memory left for requests when the connection pool is full.</summary>
    public long RequestBytesMin => BytesMax / 4;

    /// <summary>
    /// Whether admitted connections need memory that MVCC history still occupies, so that history must be trimmed
    /// first.
    /// </summary>
    public bool AwaitsHistory => _size.SpareBytes > _size.FreeBytes && FreeBytes < BytesMax;

    /// <summary>Whether clients hold so little that resizing the pools could not delay or reject them.</summary>
    private bool IsIdle => BytesOf(Pool.Connections) + BytesOf(Pool.Requests) < ReserveBytes && !AwaitsHistory;

    public long BytesOf(MemoryUse use) => Volatile.Read(ref _bytes[(int)use]);

    public long BytesOf(Pool pool) => pool is Pool.Connections
        ? BytesOf(MemoryUse.Connections) + BytesOf(MemoryUse.Renewals) + BytesOf(MemoryUse.Streams)
        : BytesOf(MemoryUse.Requests) + BytesOf(MemoryUse.Operations) + BytesOf(MemoryUse.Small)
            + BytesOf(MemoryUse.Bodies) + BytesOf(MemoryUse.Responses) + BytesOf(MemoryUse.Waiting);

    /// <summary>
    /// A pool's current limit. Short-lived requests do not reduce the connection pool, because clients treat a rejected
    /// stream as final.
    /// </summary>
    public long LimitOf(Pool pool) => pool is Pool.Connections
        ? _size.SpareBytes - RequestBytesMin - ReserveBytes
        : RequestBytesMax(waitingBytes: BytesOf(MemoryUse.Waiting));

    public long RefusalsOf(MemoryUse use) => Volatile.Read(ref _refusals[(int)use]);

    /// <summary>Resizes the pools to the memory that the node's state leaves for clients.</summary>
    /// <param name="spareBytes">The memory available once optional history is trimmed.</param>
    /// <param name="freeBytes">The memory available now.</param>
    /// <param name="bufferBytes">The web server's buffers that no reservation covers.</param>
    public void Resize(long spareBytes, long freeBytes, long bufferBytes)
    {
        var former = _size;
        var bytesMin = BytesMax / 4 * 3;
        _size = new Size(Math.Max(bytesMin, spareBytes), Math.Max(bytesMin, freeBytes), bufferBytes);
        former.Replaced.TrySetResult();
        Grant();
    }

    /// <summary>
    /// Completes once clients hold enough memory for the pools' size to matter. One caller at a time.
    /// </summary>
    public Task WaitForDemandAsync()
    {
        TaskCompletionSource demand = new(TaskCreationOptions.RunContinuationsAsynchronously);
        // The exchange is a full memory barrier: a concurrent reservation either sees the new task or is seen by the
        // check below.
        Interlocked.Exchange(ref _demand, demand);
        SignalDemand();
        return demand.Task;
    }

    /// <param name="heldBytes">
    /// The bytes that the caller already holds for this use. Only a caller that holds some may bypass the queue.
    /// </param>
    public bool TryReserve(MemoryUse use, long bytes, Tenant tenant, long heldBytes = 0) =>
        TryTake(use, bytes, tenant, heldBytes, isFirst: heldBytes > 0 || QueueOf(use) is not { Count: > 0 });

    /// <summary>Waits to reserve memory for a large body or response. On failure nothing is reserved.</summary>
    /// <param name="waitingBytes">The memory that the request occupies while it waits.</param>
    /// <exception cref="OverloadedException">
    /// Too many requests are waiting, or the memory did not become free in time.
    /// </exception>
    public async Task ReserveAsync(
        MemoryUse use, long bytes, long waitingBytes, Tenant tenant, TimeSpan waitMax, CancellationToken cancel)
    {
        if (QueueOf(use) is not { } queue || (waitingBytes > 0 && !TryReserve(MemoryUse.Waiting, waitingBytes, tenant)))
        {
            throw Refuse(use);
        }

        var bodyBytes = use is MemoryUse.Bodies ? waitingBytes : 0;
        Interlocked.Add(ref _waitingBodyBytes, bodyBytes);
        var waiter = new LinkedListNode<Waiter>(new Waiter(bytes, tenant));
        lock (_lock)
        {
            queue.Add(tenant, waiter);
        }

        Interlocked.MemoryBarrier(); // A concurrent release either sees this waiter, or is seen by Grant.
        Grant();
        Shortages.CountWait(LoadResource.Requests, tenant.Name);
        await waiter.Value.Task.WaitAsync(waitMax, Time, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        bool isRefused;
        lock (_lock)
        {
            isRefused = queue.Remove(waiter);
        }

        Interlocked.Add(ref _waitingBodyBytes, -bodyBytes);
        Release(MemoryUse.Waiting, waitingBytes, tenant);
        if (isRefused)
        {
            cancel.ThrowIfCancellationRequested();
            throw Refuse(use);
        }
    }

    /// <summary>
    /// Waits until history has released the memory for a reservation in the connection pool. Call it before allocating.
    /// </summary>
    /// <returns>False on timeout.</returns>
    public async ValueTask<bool> WaitForHistoryAsync(Tenant tenant, TimeSpan waitMax, CancellationToken cancel)
    {
        if (!AwaitsHistory || IsRootsReserve(Pool.Connections, tenant))
        {
            return true;
        }

        Shortages.CountWait(LoadResource.Connections, tenant.Name);
        var start = Time.GetTimestamp();
        var size = _size; // Read before the check, so that a resize in between ends the wait.
        while (AwaitsHistory && waitMax - Time.GetElapsedTime(start) is { Ticks: > 0 } left)
        {
            await size.Replaced.Task.WaitAsync(left, Time, cancel)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancel.ThrowIfCancellationRequested();
            size = _size;
        }

        return !AwaitsHistory;
    }

    /// <summary>Reserves memory unconditionally, even beyond the limit.</summary>
    public void Overdraw(MemoryUse use, long bytes, Tenant? tenant = null)
    {
        Interlocked.Add(ref _bytes[(int)use], bytes);
        tenant?.Add(use, bytes);
    }

    public void Release(MemoryUse use, long bytes, Tenant? tenant = null)
    {
        Overdraw(use, -bytes, tenant);
        Grant();
    }

    /// <summary>Counts a refusal, and returns the exception to throw.</summary>
    public OverloadedException Refuse(MemoryUse use)
    {
        Interlocked.Increment(ref _refusals[(int)use]);
        return use.Pool() is Pool.Connections
            ? new("the memory for connections, streams and watchers") { Resource = LoadResource.Connections }
            : new("the memory for requests in flight") { Resource = LoadResource.Requests };
    }

    /// <summary>Counts a connection or a transfer that the node aborts without sending an error message.</summary>
    /// <param name="cause">The connection limit that was hit; null if the cause is lack of memory.</param>
    public void CountAbort(MemoryUse use, Tenant tenant, string? cause = null) => Shortages.CountRefusal(
        cause is null ? Refuse(use).Resource : LoadResource.Connections, tenant.Name, cause: cause);

    /// <summary>Whether a user may draw on the reserve of a full pool.</summary>
    public bool MayUseReserve(Pool pool, Tenant tenant)
    {
        var rank = tenant.Rank;
        var held = tenant.BytesOf(pool);
        var used = BytesOf(pool);
        if (IsRootsReserve(pool, tenant))
        {
            return true;
        }

        if (rank is Rank.Unranked || (rank is Rank.Anonymous && pool is Pool.Connections))
        {
            return false;
        }

        // The node closes connections only once the pool exceeds its limit by ReserveBytes. Allow twice that, so that
        // this user can be admitted while others' connections are closed.
        var reserve = pool is Pool.Connections ? 2 * ReserveBytes : ReserveBytes;
        var most = 3 * held > used ? 0 : Tenants.MostHeldOf(pool, used);
        var isOwed = most > 2 * held || (pool is Pool.Connections && Tenants.Anonymous.BytesOf(pool) > ReserveBytes);

        // Start the reserve above the largest user's memory if that exceeds the limit. A single very large response can
        // exceed the pool, and must not block all other users.
        return isOwed && used < Math.Max(LimitOf(pool), most) + reserve;
    }

    /// <summary>
    /// The limit of the request pool. Waiting requests do not grow, so they may also use the rest of the free memory.
    /// </summary>
    private long RequestBytesMax(long waitingBytes) => Math.Clamp(
        FreeBytes - _size.BufferBytes, RequestBytesMin, BytesMax + BurstBytes + Math.Min(waitingBytes, 3 * BurstBytes));

    private void SignalDemand()
    {
        if (_demand is { Task.IsCompleted: false } demand && !IsIdle)
        {
            demand.TrySetResult();
        }
    }

    private bool IsRootsReserve(Pool pool, Tenant tenant) =>
        tenant.Rank is Rank.Root && tenant.BytesOf(pool) < ReserveBytes;

    private FairQueue<Tenant, Waiter>? QueueOf(MemoryUse use) =>
        use is MemoryUse.Bodies ? _bodies : use is MemoryUse.Responses ? _responses : null;

    private bool TryTake(MemoryUse use, long bytes, Tenant tenant, long heldBytes, bool isFirst)
    {
        while (true)
        {
            var used = BytesOf(use);
            if (!(isFirst && Fits(use, used, bytes, heldBytes))
                && !(bytes <= BytesMax / 4 && MayUseReserve(use.Pool(), tenant)))
            {
                return false;
            }

            if (Interlocked.CompareExchange(ref _bytes[(int)use], used + bytes, used) == used)
            {
                tenant.Add(use, bytes);
                SignalDemand();
                return true;
            }
        }
    }

    private bool Fits(MemoryUse use, long usedBytes, long bytes, long heldBytes)
    {
        // Each kind of request has a guaranteed share, so none starves, and an outsized body or response can be served
        // alone.
        var ownBytes = use is MemoryUse.Responses ? _responseBytesMax / 6 : ReserveBytes; // Equal by default.
        if (usedBytes - heldBytes < ownBytes && use is not (MemoryUse.Connections or MemoryUse.Streams))
        {
            return true;
        }

        // Large payloads have lower limits: more at once would not be faster, and small requests need space too.
        var total = BytesOf(use.Pool()) + bytes;
        var limit = LimitOf(use.Pool());
        return use switch
        {
            MemoryUse.Bodies => total <= limit - ReserveBytes && usedBytes + bytes <= BytesMax / 2,
            MemoryUse.Responses => total <= limit - ReserveBytes && usedBytes + bytes <= _responseBytesMax,
            MemoryUse.Waiting => total <= RequestBytesMax(waitingBytes: long.MaxValue) - ReserveBytes,
            _ => total <= limit,
        };
    }

    private void Grant()
    {
        if (Waiters == 0)
        {
            return;
        }

        lock (_lock)
        {
            Grant(MemoryUse.Responses, _responses);
            Grant(MemoryUse.Bodies, _bodies);
        }
    }

    private void Grant(MemoryUse use, FairQueue<Tenant, Waiter> queue)
    {
        while (queue.Next is { Value: var waiter } next && TryTake(use, waiter.Bytes, waiter.Tenant, 0, isFirst: true))
        {
            queue.Remove(next);
            waiter.SetResult();
        }
    }

    private sealed record Size(long SpareBytes, long FreeBytes, long BufferBytes)
    {
        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class Waiter(long bytes, Tenant tenant)
        : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long Bytes => bytes;

        public Tenant Tenant => tenant;
    }
}
