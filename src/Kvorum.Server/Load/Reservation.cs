namespace Kvorum.Server.Load;

/// <summary>
/// The memory reserved for one request's body or response. The sizes passed to its methods are totals, not increments.
/// Thread-safe, because a read may still be running on the node after its request has ended.
/// </summary>
/// <param name="largeUse">The budget category to charge once the reservation outgrows <c>MemoryUse.Small</c>.</param>
/// <param name="waitMax">The longest wait for memory before the request is rejected.</param>
internal sealed class Reservation(MemoryBudget budget, MemoryUse largeUse, Tenant tenant, TimeSpan waitMax)
{
    private readonly Lock _lock = new();
    private MemoryUse _use = MemoryUse.Small;
    private bool _isClosed;

    public long Bytes { get; private set; }

    /// <summary>Grows the reservation to at least the given size, if the memory is available without waiting.</summary>
    public bool TryGrow(long bytes)
    {
        if (bytes <= MemoryCosts.IncludedBytes)
        {
            return true;
        }

        lock (_lock)
        {
            return bytes <= Bytes || (!_isClosed && bytes <= budget.ReservationBytesMax
                && ((bytes <= MemoryCosts.SmallPayloadBytes && TryMove(MemoryUse.Small, bytes))
                    || TryMove(largeUse, bytes)));
        }
    }

    /// <summary>
    /// Grows the reservation to at least the given size, waiting for memory if necessary. It releases what it already
    /// holds before waiting, so that two requests cannot deadlock.
    /// </summary>
    /// <inheritdoc cref="MemoryBudget.ReserveAsync"/>
    /// <exception cref="ExceedsBudgetException">
    /// The size exceeds the maximum for one reservation, so waiting would not help.
    /// </exception>
    public async ValueTask GrowAsync(long bytes, long waitingBytes, CancellationToken cancel)
    {
        if (TryGrow(bytes))
        {
            return;
        }

        if (bytes > budget.ReservationBytesMax)
        {
            throw Refuse(bytes);
        }

        Shrink(0);
        await budget.ReserveAsync(largeUse, bytes, waitingBytes, tenant, waitMax, cancel).ConfigureAwait(false);
        Replace(bytes);
    }

    /// <summary>
    /// Sets the reservation to the given size without waiting, even if that exceeds the memory budget.
    /// </summary>
    public void Overdraw(long bytes)
    {
        budget.Overdraw(largeUse, bytes, tenant);
        Replace(bytes);
    }

    /// <summary>Shrinks the reservation to at most the given size, and releases the rest.</summary>
    public void Shrink(long bytes)
    {
        lock (_lock)
        {
            if (bytes < Bytes)
            {
                budget.Release(_use, Bytes - bytes, tenant);
                Bytes = bytes;
            }
        }
    }

    /// <summary>Returns the exception for a request that cannot reserve this size.</summary>
    public Exception Refuse(long bytes) => bytes > budget.ReservationBytesMax
        ? new ExceedsBudgetException(budget.ReservationBytesMax)
        : budget.Refuse(largeUse);

    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            Shrink(0);
        }
    }

    private bool TryMove(MemoryUse use, long bytes)
    {
        var held = use == _use ? Bytes : 0;
        if (!budget.TryReserve(use, bytes - held, tenant, held))
        {
            return false;
        }

        Shrink(held);
        _use = use;
        Bytes = bytes;
        return true;
    }

    private void Replace(long bytes)
    {
        lock (_lock)
        {
            Shrink(0);
            _use = largeUse;
            Bytes = bytes;
            Shrink(_isClosed ? 0 : bytes);
        }
    }
}
