namespace Kvorum.Server;

/// <summary>The node-wide state of the rules that keep anonymous and refused callers from hurting others.</summary>
#pragma warning disable CA1001 // The source holds nothing outside the heap as long as no wait handle is asked for.
internal sealed class FairShares(TenantLedger ledger, MemoryBudget budget)
#pragma warning restore CA1001
{
    /// <summary>Requests beyond the budget whose callers are unknown, besides one per connection.</summary>
    public const int GuestsMax = 32;

    /// <summary>The last WebSockets, which go to those who hold few.</summary>
    private const int WebSocketReserve = ServerLimits.WebSocketsMax / 10;

    /// <summary>Renewals in flight, which take about 1 KiB each, besides the first of each batch.</summary>
    private const int RenewalsMax = 8_192;

    /// <summary>The last of them, which go to those who hold few.</summary>
    private const int RenewalReserve = RenewalsMax / 4;

    private CancellationTokenSource _eviction = new();
    private int _hasEvictable;
    private int _guests;
    private int _webSockets;
    private int _renewals;
    private int _delayed;
    private int _delayedAnonymous;

    public LeaseListings Listings { get; } = new(budget.Time);

    /// <summary>A delayed response has no reservation, but the web server keeps its request.</summary>
    private long DelayedMax => budget.BytesMax / 8 / MemoryCosts.RequestBytes;

    public bool TryAddGuest() => TryIncrement(ref _guests, GuestsMax);

    public void RemoveGuest() => Interlocked.Decrement(ref _guests);

    /// <summary>Calls back when a user needs the memory of anonymous streams.</summary>
    public CancellationTokenRegistration OnEviction(Action evict)
    {
        var registration = Volatile.Read(ref _eviction).Token.UnsafeRegister(_ => evict(), null);
        Interlocked.Exchange(ref _hasEvictable, 1);
        return registration;
    }

    public void EvictAnonymousStreams()
    {
        if (Interlocked.Exchange(ref _hasEvictable, 0) == 1)
        {
            _ = Interlocked.Exchange(ref _eviction, new CancellationTokenSource()).CancelAsync();
        }
    }

    /// <summary>Counts it whatever the result, until <see cref="RemoveWebSocket"/>.</summary>
    public bool AddWebSocket(Tenant tenant)
    {
        var held = tenant.AddWebSockets(1);
        var left = ServerLimits.WebSocketsMax - Interlocked.Increment(ref _webSockets);
        if (left >= WebSocketReserve || tenant.Rank is Rank.Unranked)
        {
            return true;
        }

        if (tenant.Rank is Rank.Anonymous)
        {
            return false;
        }

        EvictAnonymousStreams();
        return tenant.Rank is Rank.Root || held <= left;
    }

    public void RemoveWebSocket(Tenant tenant)
    {
        tenant.AddWebSockets(-1);
        Interlocked.Decrement(ref _webSockets);
    }

    public bool TryAddRenewal(Tenant tenant)
    {
        var held = tenant.AddRenewals(1);
        var left = RenewalsMax - Interlocked.Increment(ref _renewals);
        if (left >= RenewalReserve || held <= left
            || (left >= 0 && tenant.Rank is Rank.Unranked or Rank.Root))
        {
            return true;
        }

        RemoveRenewals(tenant, 1);
        return false;
    }

    public void RemoveRenewals(Tenant tenant, int count)
    {
        tenant.AddRenewals(-count);
        Interlocked.Add(ref _renewals, -count);
    }

    /// <summary>A caller that is refused at once retries at once, which takes the processor from the others.</summary>
    public Task DelayRefusalAsync(Tenant tenant, long bodyBytes, TimeSpan delayMax, CancellationToken cancel)
    {
        var delay = tenant.CountRefusal(bodyBytes);
        if (tenant.Rank is Rank.User && tenant.StrictRefusals.Add(1) is var strict && strict > delay
            && ledger.HasActiveUserBesides(tenant))
        {
            delay = strict;
        }

        delay = delay < delayMax ? delay : delayMax;
        return tenant.Rank is Rank.Anonymous ? DelayAnonymousAsync(delay, cancel) : DelayAsync(delay, cancel);
    }

    /// <summary>A renewal of a lease that does not exist is exempt from the rate, but costs a log entry.</summary>
    public Task DelayMissedRenewalsAsync(Tenant tenant, int count, CancellationToken cancel) =>
        tenant.Rank is Rank.User ? DelayAsync(tenant.CountRefusal(0, count), cancel) : Task.CompletedTask;

    /// <summary>A new connection costs as much as many requests, which matters only if others are active.</summary>
    public Task DelayNewConnectionAsync(Tenant tenant, CancellationToken cancel) =>
        tenant.ConnectionDelay is { Ticks: > 0 } delay && ledger.HasActiveUserBesides(tenant)
            ? DelayAsync(delay, cancel)
            : Task.CompletedTask;

    private static bool TryIncrement(ref int count, long max)
    {
        if (Interlocked.Increment(ref count) <= max)
        {
            return true;
        }

        Interlocked.Decrement(ref count);
        return false;
    }

    /// <summary>Leaves half of the places to users, who would otherwise not be delayed at all.</summary>
    private async Task DelayAnonymousAsync(TimeSpan delay, CancellationToken cancel)
    {
        if (TryIncrement(ref _delayedAnonymous, DelayedMax / 2))
        {
            await DelayAsync(delay, cancel).ConfigureAwait(false);
            Interlocked.Decrement(ref _delayedAnonymous);
        }
    }

    private async Task DelayAsync(TimeSpan delay, CancellationToken cancel)
    {
        if (delay.TotalMilliseconds >= 1 && TryIncrement(ref _delayed, DelayedMax))
        {
            await Task.Delay(delay, budget.Time, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Interlocked.Decrement(ref _delayed);
        }
    }
}
