using Kvorum.Kv;

namespace Kvorum.Server;

// Passwords and tokens.
internal partial class ClientRequest
{
    /// <param name="isRevocable">Issue a simple token even if JWTs are configured.</param>
    /// <returns>The token, or null if authentication is off.</returns>
    /// <exception cref="CallerRefusedException">The password is wrong, or there were too many attempts.</exception>
    public async Task<string?> LogInAsync(string name, string password, bool isRevocable)
    {
        if (!isRevocable && await HasLostQuorumAsync().ConfigureAwait(false))
        {
            return await LogInLocallyAsync(name, password).ConfigureAwait(false);
        }

        if (_gate.Status.Leader is not null || Auth.IsEnabled || !_gate.IsAuthKnown)
        {
            await CatchUpAuthAsync().ConfigureAwait(false);
        }

        if (!Auth.IsEnabled)
        {
            return null;
        }

        _principal = await VerifyPasswordAsync(name, password).ConfigureAwait(false)
            ?? throw Refuse(Refusal.WrongPassword);
        var (status, token) = (isRevocable ? null : _gate.Tokens.Jwt) switch
        {
            null => await _gate.Tokens.IssueAsync(_principal.Identity, Cancel).ConfigureAwait(false),
            { CanSign: true } jwt => (CommandStatus.Ok, jwt.Sign(
                _principal.Identity, JwtTokens.CredentialOf(_gate.Status.ClusterId, Auth.FindUser(name)))),
            _ => throw new ArgumentException("auth: token signing attempted with verify-only key"),
        };
        if (status is not CommandStatus.Ok)
        {
            return Auth.IsEnabled ? throw Refuse(Refusal.WrongPassword) : null;
        }

        Audit("ok");
        return token;
    }

    /// <summary>Revokes the caller's simple token on all nodes.</summary>
    /// <returns>False if the caller presented other credentials.</returns>
    public async Task<bool> LogOutAsync()
    {
        if (_principal is not { } principal || principal.Digest == 0)
        {
            return !Auth.IsEnabled;
        }

        await _gate.Tokens.RevokeAsync(principal, Cancel).ConfigureAwait(false);
        Audit("ok");
        return true;
    }

    public Task<string> HashPasswordAsync(string password) => _gate.Passwords.HashAsync(password, _caller.Address);

    /// <summary>Authentication is on, and no election ends within the short time that etcdctl waits.</summary>
    private async Task<bool> HasLostQuorumAsync()
    {
        if (_gate.Status.Leader is not null || _gate.LoggedAuth is not { IsEnabled: true })
        {
            return false;
        }

        await TryCatchUpAsync().ConfigureAwait(false);
        return _gate.Status.Leader is null;
    }

    /// <summary>etcd's clients log in before any call, also one that needs no quorum, such as a backup.</summary>
    private async Task<string> LogInLocallyAsync(string name, string password)
    {
        var state = _loggedAuth = _gate.LoggedAuth;
        _principal = await VerifyPasswordAsync(name, password).ConfigureAwait(false);
        if (_principal is null || state?.FindUser(name) is not { } user)
        {
            throw Refuse(Refusal.WrongPassword);
        }

        Audit("ok");
        return _gate.Tokens.Local.Issue(user);
    }

    /// <summary>Needs no quorum. A failure is checked again if catching up brings a new password.</summary>
    private async Task<Principal?> VerifyPasswordAsync(string name, string password)
    {
        while (true)
        {
            var state = Auth;
            var user = state.FindUser(name);
            _claimedUser = user?.Name; // An unknown name may be a password typed into the wrong field.
            try
            {
                if (await _gate.Passwords.VerifyAsync(name, user?.PasswordHash, password, _caller.Address)
                    .WaitAsync(Cancel).ConfigureAwait(false))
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
}
