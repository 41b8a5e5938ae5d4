using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

// Charges a request to its user, and applies the user's quotas.
internal partial class ClientRequest
{
    /// <summary>How far ahead a watcher may take its turn, and so the debt of a client that gives up.</summary>
    private static readonly TimeSpan WatcherWaitMax = TimeSpan.FromSeconds(1);

    private bool _isCounted;
    private bool _isStreamCounted;
    private int _watchers;

    private Tenant Tenant => Memory.Tenant;

    /// <summary>Null for root, for anonymous callers, and while no user has a quota.</summary>
    private UserQuota? Quota => _gate.Quotas is { Users.Count: > 0 } quotas && Caller.User is { IsRoot: false } user
        ? quotas.LimitsOf(user.Name)
        : null;

    /// <summary>Every front end calls this first. A stream is admitted later, when its caller is known.</summary>
    /// <exception cref="OverloadedException">The memory budget does not admit it.</exception>
    public void Enter()
    {
        Caller.IdentifyAtOnce();
        FollowCaller();
        if (!Memory.IsStream && !Memory.TryAdmit())
        {
            throw Memory.Refuse();
        }
    }

    /// <summary>Every front end calls this before it reads the request body.</summary>
    /// <param name="action">The gRPC method or the route, for the audit log.</param>
    /// <exception cref="KvorumException">The rule, the memory budget or a quota does not admit the caller.</exception>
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

    /// <summary>Charges the request and its connection to the caller, once that has authenticated.</summary>
    public void FollowCaller()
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

    /// <summary>
    /// Charges the creation of a watcher to the rate.
    /// </summary>
    /// <param name="wait">Until its turn, or until it may ask again.</param>
    /// <returns>Null, or the quota that has no turn for it.</returns>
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
    /// <returns>Null, or the quota that refuses it.</returns>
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

    /// <summary>Every front end calls this for a request or watcher that it turns away.</summary>
    /// <param name="failure">If it is for overload or a quota, the log and the metrics name its resource.</param>
    public void CountRefusal(Exception? failure)
    {
        FollowCaller();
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
            // A watch stream is open to all, so a password is not verified before it matters.
            if (Caller is { Principal: null, HasCredentials: true })
            {
                await Caller.CheckAsync(new Need(Access.User)).ConfigureAwait(false);
                FollowCaller();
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
            FollowCaller(); // A password, or a login.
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
