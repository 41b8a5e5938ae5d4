using System.Net;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;

namespace Kvorum.Server.Requests;

/// <summary>
/// Authenticates and authorizes one request. Reads are checked here, both before and after they run. Writes get a
/// preliminary check here, and the final one when the state machine applies them.
/// </summary>
internal sealed class RequestAuthorizer : IDisposable
{
    private readonly RequestGate _gate;
    private readonly IRequestDeadline _deadline;
    private readonly Credentials _credentials;
    private readonly FrontEnd _frontEnd;
    private readonly string _method;
    private string _action = "";
    private string? _claimedUser;
    private bool _hasCaughtUp;

    /// <summary>
    /// The users and roles from this node's log, used for status requests and logins while the current ones are
    /// unknown.
    /// </summary>
    private AuthState? _loggedAuth;
    private CancellationTokenSource? _revoked;
    private IDisposable? _subscription;

    /// <param name="method">
    /// The request's HTTP method. A token from another member is valid only for the method that it was created for.
    /// </param>
    public RequestAuthorizer(
        RequestGate gate, IRequestDeadline deadline, Credentials credentials, FrontEnd frontEnd, string method,
        IPAddress? address)
    {
        _gate = gate;
        _deadline = deadline;
        _credentials = credentials;
        _frontEnd = frontEnd;
        _method = method;
        Address = address;
        Audit = gate.Audit is { } log ? new RequestAudit(log, gate.AuditsWrites, this) : null;
    }

    public IPAddress? Address { get; }

    /// <summary>The caller's verified identity; null until its credentials have been verified.</summary>
    public Principal? Principal { get; private set; }

    /// <summary>Whether the request has a token or password, valid or not.</summary>
    public bool HasCredentials => _credentials.Header is not null;

    /// <summary>Whether the request has a local token, which only the issuing process accepts.</summary>
    public bool HasLocalToken => LocalTokens.IsLocal(_credentials.Token);

    /// <summary>The access level that the request's route or method requires.</summary>
    public Access Rule { get; private set; }

    /// <summary>The gRPC method, or the HTTP method and route.</summary>
    public string Action => _frontEnd is FrontEnd.Http ? $"{_method} {_action}" : _action;

    /// <summary>
    /// The user name for the audit log. After a wrong password, it is the user that the caller claimed to be.
    /// </summary>
    public string? AuditName => Principal?.AuditName ?? _claimedUser;

    /// <summary>Writes this request's audit events; null on a node without an audit log.</summary>
    public RequestAudit? Audit { get; }

    /// <summary>
    /// The users and roles that this request is checked against: those that this node has applied, or
    /// <c>_loggedAuth</c> if that is set.
    /// </summary>
    public AuthState Auth => _loggedAuth ?? _gate.Auth;

    /// <summary>
    /// Whether this node knows the current users and roles. It can change from true to false only once: when a node
    /// that started with outdated data first contacts a leader and finds that it is behind.
    /// </summary>
    public bool IsAuthKnown => _gate.IsAuthKnown || _hasCaughtUp;

    /// <summary>
    /// The authenticated user. It is null if authentication is off, if the caller is another cluster member, or if the
    /// caller has no valid credentials.
    /// </summary>
    public AuthUser? User => Auth is { IsEnabled: true } state ? Principal?.UserIn(state, _gate.Budget.Time) : null;

    /// <summary>Whether a network caller is refused while authentication is off.</summary>
    public bool AwaitsAuth => _gate.AwaitsAuth || _credentials.NeedsAuth;

    /// <summary>
    /// Cancelled when the caller loses the access that the request requires, for example because its token was revoked.
    /// </summary>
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

            void Recheck()
            {
                if (Check(new AccessRequirement(Rule)) is not Refusal.None)
                {
                    _ = _revoked.CancelAsync();
                }
            }
        }
    }

    /// <summary>
    /// Identifies the caller by a token or a certificate. A password is left for later, because verifying it is
    /// asynchronous.
    /// </summary>
    public void IdentifyAtOnce()
    {
        if (Auth is { IsEnabled: true } state && IsAuthKnown)
        {
            Identify(state);
        }
    }

    /// <summary>Sets the access level that the request requires, and checks that the caller has it.</summary>
    /// <param name="action">The gRPC method or the route, for the audit log.</param>
    /// <exception cref="CallerRefusedException">The caller does not satisfy the rule.</exception>
    public ValueTask AuthorizeAsync(Access rule, string action)
    {
        Rule = rule;
        _action = action;
        return rule is Access.Open ? default : RequireAsync(new AccessRequirement(rule));
    }

    /// <exception cref="CallerRefusedException">The caller does not meet the requirement.</exception>
    public ValueTask RequireAsync(in AccessRequirement need)
    {
        return IsAuthKnown && Check(need) is Refusal.None ? default : RequireSlowlyAsync(need);

        async ValueTask RequireSlowlyAsync(AccessRequirement need)
        {
            if (await CheckAsync(need).ConfigureAwait(false) is not Refusal.None and var refusal)
            {
                throw Refuse(refusal, need);
            }
        }
    }

    /// <summary>
    /// Checks that the caller meets an access requirement. Before denying access, it catches up with the leader,
    /// because this node may not have applied a newly created token or permission yet.
    /// </summary>
    public async ValueTask<Refusal> CheckAsync(AccessRequirement need)
    {
        if (!IsAuthKnown && !(need.Rule is Access.Status && await TryUseLoggedAuthAsync().ConfigureAwait(false)))
        {
            await LearnRulesAsync().ConfigureAwait(false);
        }

        var wasEnabled = Auth.IsEnabled;
        if (Principal is null && _credentials.IsBasic && wasEnabled)
        {
            var (name, password) = _credentials.DecodeBasic();
            Principal = await VerifyPasswordAsync(name, password).ConfigureAwait(false);
        }

        if (Check(need) is not (Refusal.None or Refusal.WrongPassword))
        {
            await CatchUpWithLeaderAsync().ConfigureAwait(false);
        }

        // If catching up revealed that authentication was enabled, the password has not been verified yet, so repeat
        // the full check.
        var refusal = Check(need);
        return refusal is Refusal.WrongPassword && !wasEnabled ? await CheckAsync(need).ConfigureAwait(false) : refusal;
    }

    /// <summary>
    /// Catches up with the leader, so that this node knows the current users and roles (<see cref="IsAuthKnown"/>).
    /// </summary>
    /// <exception cref="AuthUnknownException">The node did not catch up in time.</exception>
    public async Task LearnRulesAsync()
    {
        await CatchUpOrAsync(() => new AuthUnknownException()).ConfigureAwait(false);
        _hasCaughtUp = true;
        _loggedAuth = null;
    }

    /// <summary>
    /// Waits until a node that has restarted or lost its data has caught up, so that it does not serve an outdated
    /// state.
    /// </summary>
    /// <param name="consistency">Only local reads wait here; linearizable reads catch up anyway.</param>
    public Task CatchUpAfterStartAsync(Consistency consistency = Consistency.Local) =>
        consistency is not Consistency.Local ? Task.CompletedTask : _gate.StartState.Data switch
        {
            LocalData.Blank => LearnRulesAsync(),
            LocalData.Outdated => WaitUntilCurrentAsync(),
            _ => Task.CompletedTask,
        };

    /// <summary>
    /// Checks a requirement against this node's current state, without waiting. Callable from any thread.
    /// </summary>
    public Refusal Check(in AccessRequirement need)
    {
        if (Auth is not { IsEnabled: true } state)
        {
            return AwaitsAuth && !_credentials.IsApplication && !_gate.Tokens.IsRecovery(_credentials)
                ? Refusal.AuthRequired
                : Refusal.None;
        }

        // As in etcd, gRPC's Status and MemberList accept a trusted certificate even if it names no user. Clients such
        // as RabbitMQ ask for the status before they log in.
        var principal = Principal ?? Identify(state);
        if (need.Rule is Access.Status && _frontEnd is FrontEnd.Grpc && _credentials.HasCertificate)
        {
            return Refusal.None;
        }

        if (principal is null)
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

    /// <summary>
    /// Whether the caller may see a key range in log views and events. Another cluster member may see all keys, because
    /// it filters them itself before passing them to its own clients.
    /// </summary>
    public bool MayRead(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end) =>
        Principal == Principal.Member
        || (IsAuthKnown && (Auth.IsEnabled
            ? User?.Permits(KeyAccess.Read, key, end) == true
            : !AwaitsAuth || _credentials.IsApplication));

    /// <inheritdoc cref="AuthMonitor.Subscribe"/>
    public IDisposable OnAuthChanged(Action changed) => _gate.Monitor.Subscribe(changed);

    /// <summary>
    /// Checks the caller's access again, because a node whose data was wiped admits every caller until it has contacted
    /// a leader.
    /// </summary>
    public ValueTask RecheckRuleAsync()
    {
        _loggedAuth = null;
        return Rule is Access.Open ? default : RequireAsync(new AccessRequirement(Rule));
    }

    /// <summary>
    /// Waits until this node has caught up with the leader, and then checks that the caller has administrative access.
    /// Membership changes need this because the state machine does not authorize them, and a lagging or new node may
    /// not know that authentication is on.
    /// </summary>
    public async Task ConfirmRuleAsync()
    {
        if (_gate.Status.Role is not NodeRole.Leader || Auth.FindUser("root") is not null)
        {
            await CatchUpOrAsync(() => new NoLeaderException()).ConfigureAwait(false);
        }

        await RequireAsync(new AccessRequirement(Rule is Access.Member ? Access.Member : Access.Root))
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Waits until this node has caught up with the leader. A CORRUPT alarm does not make it fail, because root must be
    /// able to log in to clear that alarm.
    /// </summary>
    public async Task CatchUpAuthAsync()
    {
        await _deadline.BeforeAskingLeaderAsync().ConfigureAwait(false);
        try
        {
            await _gate.CatchUpAsync(Consistency.Linearizable, _deadline).ConfigureAwait(false);
        }
        catch (ClusterCorruptException)
        {
            await _gate.InspectedNode.AlarmsAsync(_deadline.Remaining, _deadline.Cancel).ConfigureAwait(false);
        }
    }

    /// <summary>Verifies a user's password, and makes that user the request's principal.</summary>
    /// <param name="loggedAuth">
    /// The users and roles to check against, on a node that cannot learn the current ones.
    /// </param>
    /// <exception cref="CallerRefusedException">The password is wrong, or there were too many attempts.</exception>
    public async Task<Principal> AuthenticateAsync(string name, string password, AuthState? loggedAuth = null)
    {
        _loggedAuth = loggedAuth ?? _loggedAuth;
        Principal = await VerifyPasswordAsync(name, password).ConfigureAwait(false);
        return Principal ?? throw Refuse(Refusal.WrongPassword);
    }

    /// <summary>Records a refusal and returns its exception.</summary>
    public CallerRefusedException Refuse(Refusal refusal, in AccessRequirement need = default)
    {
        Audit?.Add(refusal.ToString(), need, isRefusal: true);
        return new CallerRefusedException(refusal);
    }

    public void Dispose() => _subscription?.Dispose();

    private Principal? Identify(AuthState state)
    {
        var found = _credentials.CommonName is { Length: > 0 } name ? new(new AuthIdentity(name, ulong.MaxValue))
            : _credentials.IsApplication ? Principal.OfApplication()
            : _credentials.IsBasic ? null
            : _gate.Tokens.Verify(_credentials, state, _method);
        return found is null ? null : Principal = found;
    }

    /// <summary>
    /// Verifies a password against this node's local state, which needs no quorum. If the password does not match, it
    /// catches up with the leader, and checks again if the user's stored password has changed.
    /// </summary>
    private async Task<Principal?> VerifyPasswordAsync(string name, string password)
    {
        while (true)
        {
            var state = Auth;
            var user = state.FindUser(name);
            // Audit only known names: an unknown one may be a password typed into the wrong field.
            _claimedUser = user?.Name;
            try
            {
                if (await _gate.Passwords.VerifyAsync(name, user?.PasswordHash, password, Address)
                    .WaitAsync(_deadline.Cancel).ConfigureAwait(false))
                {
                    return new Principal(new AuthIdentity(name, state.Revision));
                }
            }
            catch (CallerRefusedException e)
            {
                throw Refuse(e.Refusal);
            }

            await CatchUpWithLeaderAsync().ConfigureAwait(false);
            if (Auth.FindUser(name)?.PasswordHash == user?.PasswordHash)
            {
                return null;
            }
        }
    }

    /// <summary>
    /// Switches to the users and roles recorded in this node's log if the current ones are unknown. It first tries
    /// briefly to catch up with the leader. That attempt is skipped if there is no leader and the log shows that
    /// authentication is on.
    /// </summary>
    /// <returns>False if neither the current users and roles nor those from the log are available.</returns>
    private async Task<bool> TryUseLoggedAuthAsync()
    {
        if (_gate.Status.Leader is not null || _gate.LoggedAuth is not { IsEnabled: true })
        {
            await _gate.TryCatchUpAsync(_deadline).ConfigureAwait(false);
        }

        _loggedAuth = _gate.IsAuthKnown ? null : _gate.LoggedAuth;
        return _loggedAuth is not null || _gate.IsAuthKnown;
    }

    private async Task WaitUntilCurrentAsync()
    {
        try
        {
            // Wait for only three quarters of the remaining time, so that the error reaches the client before its own
            // deadline.
            await _gate.InspectedNode.ReadAsync(
                RequestGate.AnyKey, Consistency.Local, _deadline.Remaining * 3 / 4, _deadline.Cancel)
                .ConfigureAwait(false);
        }
        catch (NoLeaderException)
        {
            throw new AuthUnknownException();
        }
        catch (ClusterCorruptException)
        {
            // Ignore the CORRUPT alarm here, because hash and backup requests are still served while it is active.
        }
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

    /// <summary>
    /// Waits until this node has caught up with the leader, so that a request on a lagging node times out rather than
    /// being wrongly denied. If there is no leader, it waits only briefly.
    /// </summary>
    private Task CatchUpWithLeaderAsync() =>
        _gate.Status.Leader is null ? _gate.TryCatchUpAsync(_deadline) : CatchUpAuthAsync();
}
