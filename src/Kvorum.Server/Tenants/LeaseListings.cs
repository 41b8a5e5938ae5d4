using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>Paces listings of all leases, which occupy the apply thread. Users take turns. Thread-safe.</summary>
#pragma warning disable CA1001 // The semaphore holds nothing outside the heap as long as no wait handle is asked for.
internal sealed class LeaseListings(TimeProvider time)
#pragma warning restore CA1001
{
    private static readonly TimeSpan PausePerLease = TimeSpan.FromMicroseconds(2);

    private readonly SemaphoreSlim _turn = new(1);

    /// <summary>Waits until no other listing runs or pauses. <see cref="ExitAsync"/> must follow.</summary>
    /// <param name="reserve">Runs in the user's own turn, so that no other user waits for its memory.</param>
    /// <exception cref="OverloadedException">That took too long.</exception>
    public async Task EnterAsync(
        Tenant tenant, TimeSpan waitMax, Func<CancellationToken, ValueTask> reserve, CancellationToken cancel)
    {
        using var timeout = new CancellationTokenSource(waitMax, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancel, timeout.Token);
        try
        {
            await tenant.ListingTurn.WaitAsync(stop.Token).ConfigureAwait(false);
            try
            {
                await reserve(stop.Token).ConfigureAwait(false);
                await _turn.WaitAsync(stop.Token).ConfigureAwait(false);
            }
            catch
            {
                tenant.ListingTurn.Release();
                throw;
            }
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            throw new OverloadedException("the queue of lease listings");
        }
    }

    /// <summary>Admits the next listing after a pause, for which the response need not wait.</summary>
    public async Task ExitAsync(Tenant tenant, int leases)
    {
        if (PausePerLease * leases is { TotalMilliseconds: >= 1 } pause)
        {
            await Task.Delay(pause, time).ConfigureAwait(false);
        }

        _turn.Release();
        tenant.ListingTurn.Release();
    }
}
