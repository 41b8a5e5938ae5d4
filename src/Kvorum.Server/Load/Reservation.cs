namespace Kvorum.Server;

/// <summary>
/// The memory of one request's body or response. All sizes are totals, not increments. Thread-safe, because a read
/// may still run on the node after its request has ended.
/// </summary>
/// <param name="largeUse">The category to charge once the reservation is no longer small.</param>
/// <param name="waitMax">The longest wait for memory before the request is rejected.</param>
internal sealed class Reservation(MemoryBudget budget, MemoryUse largeUse, Tenant tenant, TimeSpan waitMax)
{
    private readonly Lock _lock = new();
    private MemoryUse _use = MemoryUse.Small;
    private bool _isClosed;

    public long Bytes { get; private set; }

    /// <summary>Grows to at least this size if that needs no wait.</summary>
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
    /// Grows to at least this size. It holds nothing while it waits, so two requests never wait for each other.
    /// </summary>
    /// <inheritdoc cref="MemoryBudget.ReserveAsync"/>
    /// <exception cref="ExceedsBudgetException">No wait would help.</exception>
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

    /// <summary>Sets the reservation to this size unconditionally, even beyond the limit.</summary>
    public void Overdraw(long bytes)
    {
        budget.Overdraw(largeUse, bytes, tenant);
        Replace(bytes);
    }

    /// <summary>Releases what is held above this size.</summary>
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
