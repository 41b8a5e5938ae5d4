using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Load;

namespace Kvorum.Server.Requests;

// Charges a request to its user, and applies the user's quotas.
internal partial class ClientRequest
{
    /// <summary>
    /// The longest that the creation of a watcher may wait for a token from the user's rate limiter. The token is
    /// reserved before the wait, so this also limits how many tokens are wasted if the client gives up waiting.
    /// </summary>
    private static readonly TimeSpan WatcherWaitMax = TimeSpan.FromSeconds(1);

    private bool _isCounted;
    private bool _isStreamCounted;
    private int _watchers;

    private Tenant Tenant => Memory.Tenant;

    /// <summary>The user's quota; null for root, for anonymous callers, and while no user has one.</summary>
    private UserQuota? Quota => _gate.Quotas is { Users.Count: > 0 } quotas && Caller.User is { IsRoot: false } user
        ? quotas.LimitsOf(user.Name)
        : null;

    /// <summary>
    /// Reserves the request's fixed memory cost from the budget. Every protocol handler calls this first. For a stream,
    /// the memory is reserved later, once its caller has been identified.
    /// </summary>
    /// <exception cref="OverloadedException">The memory budget is exhausted.</exception>
    public void Enter()
    {
        Caller.IdentifyAtOnce();
        ChargeToCaller();
        if (!Memory.IsStream && !Memory.TryAdmit())
        {
            throw Memory.Refuse();
        }
    }

    /// <summary>
    /// Checks the access rule and the rate limit. Every protocol handler calls this before it reads the request body.
    /// </summary>
    /// <param name="action">The gRPC method or the route, for the audit log.</param>
    /// <exception cref="KvorumException">The access rule, the memory budget or a quota rejects the request.</exception>
    public async ValueTask AuthorizeAsync(Access rule, string action)
    {
        await Caller.AuthorizeAsync(rule, action).ConfigureAwait(false);
        CountRequest();
        if (Caller.Rule is not Access.Open && Memory.Use is not MemoryUse.Renewals
            && TakeRate(TimeSpan.Zero, out _) is { } excess)
        {
            throw new QuotaExceededException(excess);
        }

        if (Memory.IsStream)
        {
            await AdmitStreamAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Charges the request and its connection to the authenticated user, if there is one.</summary>
    public void ChargeToCaller()
    {
        var tenant = Caller.Principal is not { } principal ? null
            : principal == Principal.Member ? _gate.Tenants.Members
            : Caller.User is { } user ? _gate.Tenants.Of(user)
            : null;
        if (tenant is not null && tenant != Tenant)
        {
            AddHeld(-1);
            Memory.MoveTo(tenant);
            AddHeld(1);
            Memory.Connection?.Claim(tenant);
        }
    }

    /// <summary>Counts the creation of a watcher against the user's rate limit.</summary>
    /// <param name="wait">
    /// How long to wait before creating the watcher or, if it was not admitted, before trying again.
    /// </param>
    /// <returns>Null if the watcher may be created after the wait; otherwise the exceeded quota.</returns>
    public QuotaExcess? TakeWatcherTurn(out TimeSpan wait)
    {
        var excess = TakeRate(WatcherWaitMax, out wait);
        wait = excess is { Limit: > 0 } ? WatcherWaitMax : wait;
        if (wait > TimeSpan.Zero)
        {
            _gate.Shortages.CountWait(LoadResource.Quota, Tenant.Name);
        }

        return excess;
    }

    /// <summary>Counts a watcher of this stream, until <see cref="RemoveWatcher"/> or the end of the stream.</summary>
    /// <returns>Null on success; otherwise the exceeded quota, and the watcher is not counted.</returns>
    public QuotaExcess? AddWatcher()
    {
        _watchers++;
        var held = Tenant.AddWatchers(1) - 1;
        if (Quota?.WatchersMax is { } limit && held >= limit)
        {
            RemoveWatcher();
            return new QuotaExcess(QuotaResource.Watchers, Tenant.Name, held, limit);
        }

        return null;
    }

    public void RemoveWatcher()
    {
        Tenant.AddWatchers(-1);
        _watchers--;
    }

    /// <summary>Counts a rejected request or watcher. Every protocol handler calls this.</summary>
    /// <param name="failure">
    /// The cause. For an overload or a quota, the exhausted resource is logged and counted.
    /// </param>
    public void CountRefusal(Exception? failure)
    {
        ChargeToCaller();
        Tenant.CountRefusal();
        LoadResource? full = failure switch
        {
            OverloadedException overloaded => overloaded.Resource,
            QuotaExceededException => LoadResource.Quota,
            CallerRefusedException { Refusal: Refusal.TooManyLogins } => LoadResource.Logins,
            _ => null,
        };
        if (full is { } resource)
        {
            _gate.Shortages.CountRefusal(resource, Tenant.Name, failure);
        }
    }

    private async ValueTask AdmitStreamAsync()
    {
        if (!Memory.TryAdmit())
        {
            // A watch stream can be opened without a login, so the caller's password may not have been verified yet.
            // Verify it and try again, because an identified user may be allowed to use the memory budget's reserve.
            if (Caller is { Principal: null, HasCredentials: true })
            {
                await Caller.CheckAsync(new AccessRequirement(Access.User)).ConfigureAwait(false);
                ChargeToCaller();
            }

            if (!Memory.TryAdmit())
            {
                throw Memory.Refuse();
            }
        }

        _isStreamCounted = true;
        Tenant.AddStreams(1);
        await Memory.WaitForHistoryAsync(Cancel).ConfigureAwait(false);
    }

    private void CountRequest()
    {
        if (Tenant == _gate.Tenants.Anonymous || Caller.Rule is Access.Open)
        {
            ChargeToCaller(); // A password or a login may have identified the user since Enter.
        }

        if (!_isCounted)
        {
            _isCounted = true;
            Tenant.CountRequest();
        }
    }

    private QuotaExcess? TakeRate(TimeSpan waitMax, out TimeSpan wait)
    {
        wait = TimeSpan.Zero;
        if (Quota?.RequestsPerSecondMax is not { } limit)
        {
            return null;
        }

        var taken = Tenant.Rate.TryTake(limit, waitMax);
        wait = taken ?? wait;
        return taken is null ? new QuotaExcess(QuotaResource.RequestsPerSecond, Tenant.Name, limit, limit) : null;
    }

    private void AddHeld(int sign)
    {
        if (_isStreamCounted)
        {
            Tenant.AddStreams(sign);
            Tenant.AddWatchers(sign * _watchers);
        }
    }

    private void Leave()
    {
        CountRequest();
        AddHeld(-1);
        _isStreamCounted = false;
        Memory.Dispose();
    }
}
