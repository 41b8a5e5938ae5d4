using Kvorum.Node;

namespace Kvorum.Server.Load;

/// <summary>
/// The memory that all clients of a node share, divided into two <see cref="Pool"/>s. Memory is reserved here before it
/// is allocated. One per server; thread-safe, and lock-free while no request waits.
/// </summary>
/// <remarks>
/// A reservation is granted if its pool has enough free memory. If not, it may still be granted from a separate reserve
/// in two cases: the user holds less than half as much memory as some other user, or the user is root and holds little
/// memory. In all other cases, a reservation for a large request body or response waits in a fair queue, and any other
/// reservation is refused.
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

    /// <summary>
    /// The size of the reserve that each pool has in addition to its limit. It is also the amount of memory that is
    /// guaranteed to each kind of request (<c>MemoryUse</c>).
    /// </summary>
    public long ReserveBytes => BytesMax / 8;

    /// <summary>
    /// The size limit of a single reservation. It is never less than 20 MiB, which fits a page of REST results in which
    /// every character has to be escaped.
    /// </summary>
    public long ReservationBytesMax => Math.Max((long)(1.5 * BytesMax), 20 << 20);

    /// <summary>
    /// The HTTP/2 flow-control window of a stream. It limits how much of a request body a client can send while the
    /// request waits for memory.
    /// </summary>
    public int StreamWindowBytes => (int)Math.Clamp(BytesMax / 512, 128 << 10, 768 << 10);

    public int Waiters => _bodies.Count + _responses.Count;

    /// <summary>The part of <see cref="MemoryUse.Waiting"/> that is in the web server's buffers.</summary>
    public long WaitingBodyBytes => Volatile.Read(ref _waitingBodyBytes);

    /// <summary>
    /// Whether memory is running low or has run out. While this is true, slow clients are disconnected.
    /// </summary>
    public bool IsScarce => Waiters > 0 || BytesOf(Pool.Requests) > LimitOf(Pool.Requests) / 2
        || BytesOf(MemoryUse.Bodies) > BytesMax / 4 || BytesOf(MemoryUse.Responses) > _responseBytesMax / 2;

    /// <summary>
    /// The memory available to clients at present, minus what the connection pool uses. It excludes memory that MVCC
    /// history occupies.
    /// </summary>
    public long FreeBytes => _size.FreeBytes - BytesOf(Pool.Connections);

    /// <summary>
    /// The extra memory that requests may use during a burst. The web server's buffers may use the same amount again.
    /// This is only a fraction of the free memory, because after a burst Kestrel keeps the finished HTTP/2 streams for
    /// reuse, and those take about as much memory as the connections themselves.
    /// </summary>
    public long BurstBytes => Math.Max(0, FreeBytes - BytesOf(Pool.Connections) - BytesMax) / 4;

    /// <summary>
    /// The memory that is still available for requests even when connections have used up their whole pool.
    /// </summary>
    public long RequestBytesMin => BytesMax / 4;

    /// <summary>
    /// Whether accepted connections need memory that MVCC history still occupies. If so, old history must be discarded
    /// before that memory is allocated.
    /// </summary>
    public bool AwaitsHistory => _size.SpareBytes > _size.FreeBytes && FreeBytes < BytesMax;

    /// <summary>
    /// Whether clients hold so little memory that resizing the pools could not cause any request to be delayed or
    /// rejected.
    /// </summary>
    private bool IsIdle => BytesOf(Pool.Connections) + BytesOf(Pool.Requests) < ReserveBytes && !AwaitsHistory;

    public long BytesOf(MemoryUse use) => Volatile.Read(ref _bytes[(int)use]);

    public long BytesOf(Pool pool) => pool is Pool.Connections
        ? BytesOf(MemoryUse.Connections) + BytesOf(MemoryUse.Renewals) + BytesOf(MemoryUse.Streams)
        : BytesOf(MemoryUse.Requests) + BytesOf(MemoryUse.Operations) + BytesOf(MemoryUse.Small)
            + BytesOf(MemoryUse.Bodies) + BytesOf(MemoryUse.Responses) + BytesOf(MemoryUse.Waiting);

    /// <summary>
    /// Returns a pool's current limit in bytes. Memory used by short-lived requests does not lower the limit of the
    /// connection pool, because clients do not retry a stream that was rejected.
    /// </summary>
    public long LimitOf(Pool pool) => pool is Pool.Connections
        ? _size.SpareBytes - RequestBytesMin - ReserveBytes
        : RequestBytesMax(waitingBytes: BytesOf(MemoryUse.Waiting));

    public long RefusalsOf(MemoryUse use) => Volatile.Read(ref _refusals[(int)use]);

    /// <summary>Resizes the pools to fit the memory that remains for clients after the node's stored data.</summary>
    /// <param name="spareBytes">
    /// The memory that would be available if all old revisions that need not be retained were discarded.
    /// </param>
    /// <param name="freeBytes">The memory that is available now.</param>
    /// <param name="bufferBytes">The bytes in the web server's buffers that are not covered by any reservation.</param>
    public void Resize(long spareBytes, long freeBytes, long bufferBytes)
    {
        var former = _size;
        var bytesMin = BytesMax / 4 * 3;
        _size = new Size(Math.Max(bytesMin, spareBytes), Math.Max(bytesMin, freeBytes), bufferBytes);
        former.Replaced.TrySetResult();
        Grant();
    }

    /// <summary>
    /// Completes when clients hold so much memory that the pools' limits could affect them. Only one caller may wait at
    /// a time.
    /// </summary>
    public Task WaitForDemandAsync()
    {
        TaskCompletionSource demand = new(TaskCreationOptions.RunContinuationsAsynchronously);
        // The exchange is a full memory barrier, which prevents a lost signal. Either a concurrent reservation sees the
        // new task, or SignalDemand below sees that reservation.
        Interlocked.Exchange(ref _demand, demand);
        SignalDemand();
        return demand.Task;
    }

    /// <param name="heldBytes">
    /// The bytes that the caller has already reserved for this use. A caller may go ahead of the queue of waiting
    /// reservations only if this is not zero.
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

        // This barrier prevents a lost wake-up: either a concurrent Release sees the new waiter, or Grant below sees
        // the released memory.
        Interlocked.MemoryBarrier();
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
    /// Waits until enough MVCC history has been discarded to free memory for the connection pool. Call it before
    /// allocating memory that is charged to that pool.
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

        // Read _size before checking AwaitsHistory, so that a resize between the check and the wait still ends the
        // wait.
        var size = _size;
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

        // The node starts to close connections only once the pool exceeds its limit by ReserveBytes. Make the
        // connection pool's reserve twice that size, so that this user can be admitted while other users' connections
        // are being closed.
        var reserve = pool is Pool.Connections ? 2 * ReserveBytes : ReserveBytes;
        var most = 3 * held > used ? 0 : Tenants.MostHeldOf(pool, used);
        var isOwed = most > 2 * held || (pool is Pool.Connections && Tenants.Anonymous.BytesOf(pool) > ReserveBytes);

        // If one user alone holds more than the pool's limit, count the reserve from that user's amount instead of from
        // the limit. A single very large response can exceed the pool, and must not block all other users.
        return isOwed && used < Math.Max(LimitOf(pool), most) + reserve;
    }

    /// <summary>
    /// Returns the limit of the request pool. Requests that are only waiting for memory do not allocate any more, so
    /// they may also use the free memory beyond the usual limit.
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
        // Each kind of request may always reserve memory while it uses less than its guaranteed share. No kind can then
        // be starved, and even a body or response that exceeds the limits can be served on its own.
        // With the default limit for responses, the two alternatives are equal.
        var ownBytes = use is MemoryUse.Responses ? _responseBytesMax / 6 : ReserveBytes;
        if (usedBytes - heldBytes < ownBytes && use is not (MemoryUse.Connections or MemoryUse.Streams))
        {
            return true;
        }

        // Large bodies and responses have lower limits than the pool as a whole. Handling more of them at once would
        // not be faster, and small requests need memory too.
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
