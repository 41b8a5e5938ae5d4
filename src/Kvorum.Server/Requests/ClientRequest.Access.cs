using System.Runtime.CompilerServices;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>What an operation needs: a rule, and the permission to read a range or to run a command.</summary>
internal readonly record struct Need(Access Rule, Command? Command = null)
{
    public (ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> End)? Range { get; private init; }

    public static Need Read(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end) =>
        new(Access.User) { Range = (key, end) };
}

// Who the caller is and what it may do. Reads are decided here, before and after they run. Writes are screened here
// and decided when they are applied.
internal partial class ClientRequest
{
    private readonly Credentials _credentials;
    private readonly string _method;
    private Principal? _principal;
    private Access _rule;
    private bool _hasCaughtUp;

    /// <summary>The rules by which a status request or login is judged while the current ones are unknown.</summary>
    private AuthState? _loggedAuth;
    private CancellationTokenSource? _revoked;
    private IDisposable? _subscription;

    /// <summary>Users and roles as far as this node has applied them.</summary>
    public AuthState Auth => _loggedAuth ?? _gate.Auth;

    /// <summary>It can turn false once, when a node that started behind first hears from a leader.</summary>
    public bool IsAuthKnown => _gate.IsAuthKnown || _hasCaughtUp;

    /// <summary>Null with authentication off, for members, and without valid credentials.</summary>
    public AuthUser? User => Auth is { IsEnabled: true } state ? _principal?.UserIn(state, _gate.Budget.Time) : null;

    /// <inheritdoc cref="RequestGate.AwaitsAuth"/>
    public bool AwaitsAuth => _gate.AwaitsAuth;

    /// <summary>Range reads skip the keys that the caller may not read, instead of failing.</summary>
    public bool IsListing { get; set; }

    /// <summary>Fires when the caller stops satisfying the rule that admitted it.</summary>
    public CancellationToken Revoked
    {
        get
        {
            if (_revoked is null)
            {
                _revoked = new CancellationTokenSource();
                _subscription = OnAuthChanged(Recheck);
                Recheck();
            }

            return _revoked.Token;

            void Recheck() => _ = Check(new Need(_rule)) is Refusal.None ? null : _revoked.CancelAsync();
        }
    }

    /// <summary>Every front end calls this before it reads the request body.</summary>
    /// <param name="action">The gRPC method or the route, for the audit log.</param>
    /// <exception cref="CallerRefusedException">The caller does not satisfy the rule.</exception>
    public ValueTask AuthorizeAsync(Access rule, string action)
    {
        (_rule, _action) = (rule, action);
        return rule is Access.Open ? default : RequireAsync(new Need(rule));
    }

    /// <exception cref="CallerRefusedException">The caller lacks it.</exception>
    public ValueTask RequireAsync(in Need need)
    {
        return IsAuthKnown && Check(need) is Refusal.None ? default : RequireSlowlyAsync(need);

        async ValueTask RequireSlowlyAsync(Need need)
        {
            if (await CheckAsync(need).ConfigureAwait(false) is not Refusal.None and var refusal)
            {
                throw Refuse(refusal, need);
            }
        }
    }

    /// <summary>Catches up before it refuses: the token or permission may have been created a moment ago.</summary>
    public async ValueTask<Refusal> CheckAsync(Need need)
    {
        if (!IsAuthKnown && !(need.Rule is Access.Status && await TryUseLoggedAuthAsync().ConfigureAwait(false)))
        {
            await LearnRulesAsync().ConfigureAwait(false);
        }

        var wasEnabled = Auth.IsEnabled;
        if (_principal is null && _credentials.IsBasic && wasEnabled)
        {
            var (name, password) = _credentials.DecodeBasic();
            _principal = await VerifyPasswordAsync(name, password).ConfigureAwait(false);
        }

        if (Check(need) is not (Refusal.None or Refusal.WrongPassword))
        {
            await CatchUpWithLeaderAsync().ConfigureAwait(false);
        }

        // If authentication was enabled meanwhile, the password has not been verified yet.
        var refusal = Check(need);
        return refusal is Refusal.WrongPassword && !wasEnabled ? await CheckAsync(need).ConfigureAwait(false) : refusal;
    }

    /// <summary>Waits until <see cref="IsAuthKnown"/>.</summary>
    /// <exception cref="AuthUnknownException">The node did not catch up in time.</exception>
    public async Task LearnRulesAsync()
    {
        await CatchUpOrAsync(() => new AuthUnknownException()).ConfigureAwait(false);
        (_hasCaughtUp, _loggedAuth) = (true, null);
    }

    /// <summary>Decides on the state that this node has. Any thread.</summary>
    public Refusal Check(in Need need)
    {
        if (Auth is not { IsEnabled: true } state)
        {
            return _gate.AwaitsAuth && !_credentials.IsApplication && !_gate.Tokens.IsRecovery(_credentials)
                ? Refusal.AuthRequired
                : Refusal.None;
        }

        if ((_principal ?? Identify(state)) is not { } principal)
        {
            return _credentials.Header is null ? Refusal.NoCredentials
                : _credentials.IsBasic ? Refusal.WrongPassword
                : Refusal.InvalidToken;
        }

        if (principal == Principal.Member)
        {
            var isAllowed = need is { Rule: not Access.Root, Range: null, Command: null };
            return isAllowed ? Refusal.None : Refusal.PermissionDenied;
        }

        if (principal.UserIn(state, _gate.Budget.Time) is not { } user)
        {
            return _credentials.Header is null ? Refusal.PermissionDenied : Refusal.InvalidToken;
        }

        var isPermitted = user.IsRoot || (need.Rule <= Access.User
            && (need.Range is not var (key, end) || user.Permits(KeyAccess.Read, key.Span, end.Span))
            && (need.Command is null || user.Permits(need.Command)));
        return isPermitted ? Refusal.None : Refusal.PermissionDenied;
    }

    /// <summary>For log views and events. Members see all of them, and filter them for their own callers.</summary>
    public bool MayRead(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end) =>
        _principal == Principal.Member
        || (IsAuthKnown && (Auth.IsEnabled
            ? User?.Permits(KeyAccess.Read, key, end) == true
            : !AwaitsAuth || _credentials.IsApplication));

    /// <inheritdoc cref="AuthMonitor.Subscribe"/>
    public IDisposable OnAuthChanged(Action changed) => _gate.Monitor.Subscribe(changed);

    private Principal? Identify(AuthState state)
    {
        var found = _credentials.CommonName is { Length: > 0 } name ? new(new AuthIdentity(name, ulong.MaxValue))
            : _credentials.IsApplication ? Principal.OfApplication()
            : _credentials.IsBasic ? null
            : _gate.Tokens.Verify(_credentials, state, _method);
        return found is null ? null : _principal = found;
    }

    /// <summary>Waits briefly for the current rules, unless the log already has some and there is no leader.</summary>
    /// <returns>False if there are no rules to go by.</returns>
    private async Task<bool> TryUseLoggedAuthAsync()
    {
        if (_gate.Status.Leader is not null || _gate.LoggedAuth is not { IsEnabled: true })
        {
            await TryCatchUpAsync().ConfigureAwait(false);
        }

        _loggedAuth = _gate.IsAuthKnown ? null : _gate.LoggedAuth;
        return _loggedAuth is not null || _gate.IsAuthKnown;
    }

    /// <summary>Repeats the admission, because a wiped node admits anybody until it meets a leader.</summary>
    private ValueTask RecheckRuleAsync()
    {
        _loggedAuth = null;
        return _rule is Access.Open ? default : RequireAsync(new Need(_rule));
    }

    private async Task CatchUpOrAsync(Func<KvorumException> failure)
    {
        try
        {
            await CatchUpAuthAsync().ConfigureAwait(false);
        }
        catch (ReadTimeoutException)
        {
            throw failure();
        }
    }

    /// <summary>A node that lags times out rather than refuse. Without a leader, it waits only briefly.</summary>
    private Task CatchUpWithLeaderAsync() => _gate.Status.Leader is null ? TryCatchUpAsync() : CatchUpAuthAsync();

    /// <summary>
    /// Membership changes bypass the state machine's check, and a node that lags or has just joined may not know that
    /// authentication is on.
    /// </summary>
    private async Task ConfirmRuleAsync()
    {
        if (_gate.Status.Role is not NodeRole.Leader || Auth.FindUser("root") is not null)
        {
            await CatchUpOrAsync(() => new NoLeaderException()).ConfigureAwait(false);
        }

        await RequireAsync(new Need(_rule is Access.Member ? Access.Member : Access.Root)).ConfigureAwait(false);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<RangeResult> ReadPermittedAsync(
        RangeQuery query, Consistency consistency, TimeSpan timeout, CancellationToken cancel)
    {
        var need = Need.Read(query.Key, query.RangeEnd);
        if (IsListing && !query.RangeEnd.IsEmpty && Check(need) is Refusal.PermissionDenied)
        {
            return await ListReadableAsync(query, consistency).ConfigureAwait(false);
        }

        var checkedIn = Auth;
        await RequireAsync(need).ConfigureAwait(false);
        var result = await Node.ReadAsync(query, consistency, timeout, cancel).ConfigureAwait(false);
        if (!IsAuthKnown || Auth != checkedIn)
        {
            await RequireAsync(need).ConfigureAwait(false);
        }

        return result;
    }

    private async Task<RangeResult> ListReadableAsync(RangeQuery query, Consistency consistency)
    {
        await CatchUpAsync(consistency).ConfigureAwait(false);
        await RequireAsync(new Need(Access.User)).ConfigureAwait(false);
        var readable = query with { Within = Auth.IsEnabled ? User?.Readable ?? [] : null };
        var result = await Node.ReadAsync(readable, Consistency.Local, Remaining, Cancel).ConfigureAwait(false);
        await RequireAsync(new Need(Access.User)).ConfigureAwait(false);
        return result.Rows.All(row => MayRead(row.Key, default))
            ? result
            : throw Refuse(Refusal.PermissionDenied, Need.Read(query.Key, query.RangeEnd));
    }
}
