using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

// Charges a request to its user, and applies the fair shares and the user's quotas.
internal partial class ClientRequest
{
    /// <summary>Enough for one stream at the lowest rate.</summary>
    private static readonly TimeSpan WatcherWaitMax = TimeSpan.FromSeconds(1);

    private Tenant _tenant;
    private Tenant? _webSocketOwner;
    private Guest _guest;
    private bool _isCounted;
    private bool _isStreamCounted;
    private int _watchers;
    private CancellationTokenRegistration _eviction;

    /// <summary>The allowance by which a request runs without a reservation until its caller is known.</summary>
    private enum Guest : byte
    {
        None,
        OfNode,
        OfConnection,
    }

    public bool WastesRenewals => _tenant.RenewalPace.IsShort && _tenant.Rank is Rank.User;

    private OpenConnection? Connection => Http.Features.Get<OpenConnection>();

    /// <summary>Null for root, for anonymous callers, and while no user has a quota.</summary>
    private UserQuota? Quota => _gate.Quotas is { Users.Count: > 0 } quotas && Caller.User is { IsRoot: false } user
        ? quotas.LimitsOf(user.Name)
        : null;

    /// <summary>Reserves the request's memory. Every front end calls this first.</summary>
    /// <exception cref="OverloadedException">The memory budget does not admit it.</exception>
    public void Enter()
    {
        Caller.IdentifyAtOnce();
        _tenant = CurrentTenant();
        if (Memory.TryAdmit(_tenant))
        {
            return;
        }

        // This may be root, who has yet to log in or whose password has yet to be checked.
        _guest = _tenant.Rank is not Rank.Anonymous ? Guest.None
            : Connection?.TryAddGuest() is true ? Guest.OfConnection
            : _gate.Shares.TryAddGuest() ? Guest.OfNode
            : Guest.None;
        if (_guest is Guest.None)
        {
            throw Memory.Refuse();
        }
    }

    /// <summary>Every front end calls this before it reads the request body.</summary>
    /// <param name="action">The gRPC method or the route, for the audit log.</param>
    /// <exception cref="KvorumException">The rule, a fair share or a quota does not admit the caller.</exception>
    public ValueTask AuthorizeAsync(Access rule, string action)
    {
        var authorization = Caller.AuthorizeAsync(rule, action);
        return authorization.IsCompletedSuccessfully && _guest is Guest.None
            ? Charge()
            : ChargeAfterAsync(authorization);
    }

    /// <exception cref="OverloadedException">Few are left, and the caller holds more than that.</exception>
    public void AddWebSocket()
    {
        _webSocketOwner = _tenant;
        if (!_gate.Shares.AddWebSocket(_tenant))
        {
            throw new OverloadedException("the node's share of WebSockets");
        }
    }

    /// <summary>Charges the request to a caller who has authenticated after its admission.</summary>
    public void FollowCaller()
    {
        if (CurrentTenant() is var tenant && tenant != _tenant && tenant != _gate.Tenants.Anonymous)
        {
            MoveTo(tenant);
            Connection?.Claim(tenant);
        }
    }

    /// <summary>
    /// Counts the creation of a watcher as a request. It waits for its turn, because clients create all their watchers
    /// again when they reconnect, and take a refusal as final.
    /// </summary>
    /// <returns>Null, or the quota that refuses it.</returns>
    public QuotaExcess? CountWatchRequest(out TimeSpan wait)
    {
        _tenant.CountRequest();
        return TakeRate(WatcherWaitMax, out wait);
    }

    /// <summary>Counts a watcher of this stream, until <see cref="RemoveWatcher"/> or the end of the stream.</summary>
    /// <returns>Null, or the quota that refuses it.</returns>
    public QuotaExcess? AddWatcher()
    {
        _watchers++;
        var held = _tenant.AddWatchers(1) - 1;
        if (Quota?.WatchersMax is { } limit && held >= limit)
        {
            RemoveWatcher();
            return new QuotaExcess(QuotaResource.Watchers, _tenant.Name, held, limit);
        }

        return null;
    }

    public void RemoveWatcher()
    {
        _tenant.AddWatchers(-1);
        _watchers--;
    }

    /// <summary>Counts a renewal in flight, until <see cref="RemoveRenewals"/>.</summary>
    public bool TryAddRenewal() => _gate.Shares.TryAddRenewal(_tenant);

    public void RemoveRenewals(int count) => _gate.Shares.RemoveRenewals(_tenant, count);

    /// <summary>Counts renewals that found no lease as refusals, and waits if the caller has had many.</summary>
    public Task DelayMissedRenewalsAsync(int count) => _gate.Shares.DelayMissedRenewalsAsync(_tenant, count, Cancel);

    /// <inheritdoc cref="RenewalPace.Add"/>
    public TimeSpan CountWastedRenewals(int wasted) => _tenant.Rank is Rank.User
        ? _tenant.RenewalPace.Add(wasted, _gate.CountLeases, TimeSpan.FromSeconds(TtlSecondsMin) / 4)
        : TimeSpan.Zero;

    /// <summary>Counts a refusal within a stream, and waits if the caller has had many.</summary>
    public Task DelayRefusalAsync() =>
        _gate.Shares.DelayRefusalAsync(_tenant, Memory.BodyBytes, Backoff.DelayMax, Cancel);

    /// <summary>Ends a refused request, and then waits if the caller has had many refusals.</summary>
    public Task EndRefusedAsync()
    {
        var bodyBytes = Math.Max(Memory.BodyBytes, Http.Request.ContentLength ?? 0);
        _ = Duration; // The delay is not the node's slowness.
        Leave();

        // A caller that times out cannot know that its write was refused.
        return _gate.Shares.DelayRefusalAsync(_tenant, bodyBytes, Remaining / 2, Http.RequestAborted);
    }

    private Tenant CurrentTenant() => Caller.Principal is not { } principal ? _gate.Tenants.Anonymous
        : principal == Principal.Member ? _gate.Tenants.Members
        : Caller.User is { } user ? _gate.Tenants.Of(user)
        : _gate.Tenants.Anonymous;

    private async ValueTask ChargeAfterAsync(ValueTask authorization)
    {
        await authorization.ConfigureAwait(false);
        if (_guest is not Guest.None && Memory.IsStream && Caller is { Principal: null, HasCredentials: true })
        {
            await Caller.CheckAsync(new Need(Access.User)).ConfigureAwait(false); // A watch stream is open to all.
        }

        await Charge().ConfigureAwait(false);
    }

    private ValueTask Charge()
    {
        var anonymous = _gate.Tenants.Anonymous;
        if (_tenant == anonymous && CurrentTenant() is var tenant && tenant != anonymous)
        {
            MoveTo(tenant);
        }

        var isNewConnection = _tenant != anonymous && Connection?.Claim(_tenant) is true;
        if (_guest is not Guest.None && (_tenant != anonymous || Memory.IsStream))
        {
            EndGuest();
            if (!Memory.TryAdmit(_tenant))
            {
                throw Memory.Refuse();
            }
        }

        _isCounted = true;
        _tenant.CountRequest();
        if (Caller.Rule is not Access.Open && Memory.Use is not MemoryUse.Renewals
            && TakeRate(TimeSpan.Zero, out _) is { } excess)
        {
            throw new QuotaExceededException(excess);
        }

        if (_tenant.Name.Length > 0)
        {
            _gate.NoteActiveUser(_tenant.Name);
        }

        if (Memory.IsStream)
        {
            CountStream();
        }

        return isNewConnection ? new(_gate.Shares.DelayNewConnectionAsync(_tenant, Cancel)) : default;
    }

    private QuotaExcess? TakeRate(TimeSpan waitMax, out TimeSpan wait)
    {
        wait = TimeSpan.Zero;
        if (Quota?.RequestsPerSecondMax is not { } limit)
        {
            return null;
        }

        var taken = _tenant.Rate.TryTake(limit, waitMax);
        wait = taken ?? wait;
        return taken is null ? new QuotaExcess(QuotaResource.RequestsPerSecond, _tenant.Name, limit, limit) : null;
    }

    private void CountStream()
    {
        _isStreamCounted = true;
        _tenant.AddStreams(1);
        if (_tenant.Rank is Rank.Anonymous)
        {
            _eviction = _gate.Shares.OnEviction(Http.Abort);
        }
    }

    private void MoveTo(Tenant tenant)
    {
        _eviction.Dispose();
        Memory.MoveTo(tenant);
        AddHeld(-1);
        _tenant = tenant;
        AddHeld(1);
        if (_webSocketOwner is { } former)
        {
            former.AddWebSockets(-1);
            (_webSocketOwner = tenant).AddWebSockets(1);
        }
    }

    private void AddHeld(int sign)
    {
        if (_isStreamCounted)
        {
            _tenant.AddStreams(sign);
            _tenant.AddWatchers(sign * _watchers);
        }
    }

    private void EndGuest()
    {
        if (_guest is Guest.OfNode)
        {
            _gate.Shares.RemoveGuest();
        }
        else if (_guest is Guest.OfConnection)
        {
            Connection?.RemoveGuest();
        }

        _guest = Guest.None;
    }

    /// <summary>Releases all that the request holds. It may be called twice.</summary>
    private void Leave()
    {
        _eviction.Dispose();
        if (_tenant == _gate.Tenants.Anonymous || Caller.Rule is Access.Open)
        {
            FollowCaller(); // A login, or a password whose user was then denied.
        }

        if (!_isCounted)
        {
            _isCounted = true;
            _tenant.CountRequest();
        }

        AddHeld(-1);
        EndGuest();
        if (_webSocketOwner is { } owner)
        {
            _gate.Shares.RemoveWebSocket(owner);
        }

        (_isStreamCounted, _webSocketOwner) = (false, null);
        Memory.Dispose();
    }
}
