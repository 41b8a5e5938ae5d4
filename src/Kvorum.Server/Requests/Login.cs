using Kvorum.Kv;
using Kvorum.Server.Auth;

namespace Kvorum.Server.Requests;

/// <summary>Exchanges a caller's password for a token, and revokes the token.</summary>
internal sealed class Login(RequestGate gate, RequestAuthorizer caller, IRequestDeadline deadline)
{
    /// <param name="isRevocable">
    /// Whether to issue a simple token, which can be revoked, even if JWTs are configured.
    /// </param>
    /// <returns>The token, or null if authentication is off.</returns>
    /// <exception cref="CallerRefusedException">The password is wrong, or there were too many attempts.</exception>
    public async Task<string?> LogInAsync(string name, string password, bool isRevocable)
    {
        if (!isRevocable && await HasLostQuorumAsync().ConfigureAwait(false))
        {
            return await LogInLocallyAsync(name, password).ConfigureAwait(false);
        }

        if (gate.Status.Leader is not null || caller.Auth.IsEnabled || !gate.IsAuthKnown)
        {
            await caller.CatchUpAuthAsync().ConfigureAwait(false);
        }

        if (!caller.Auth.IsEnabled)
        {
            return null;
        }

        var identity = (await caller.AuthenticateAsync(name, password).ConfigureAwait(false)).Identity;
        var (status, token) = (isRevocable ? null : gate.Tokens.Jwt) switch
        {
            null => await gate.Tokens.IssueAsync(identity, deadline.Cancel).ConfigureAwait(false),
            { CanSign: true } jwt => (CommandStatus.Ok, jwt.Sign(
                identity, JwtTokens.CredentialOf(gate.Status.ClusterId, caller.Auth.FindUser(name)))),
            _ => throw new ArgumentException("auth: token signing attempted with verify-only key"),
        };
        if (status is not CommandStatus.Ok)
        {
            return caller.Auth.IsEnabled ? throw caller.Refuse(Refusal.WrongPassword) : null;
        }

        caller.Audit?.Add("ok");
        return token;
    }

    /// <summary>Revokes the caller's simple token on all nodes.</summary>
    /// <returns>False if authentication is on and the caller did not present a simple token.</returns>
    public async Task<bool> LogOutAsync()
    {
        if (caller.Principal is not { } principal || principal.Digest == 0)
        {
            return !caller.Auth.IsEnabled;
        }

        await gate.Tokens.RevokeAsync(principal, deadline.Cancel).ConfigureAwait(false);
        caller.Audit?.Add("ok");
        return true;
    }

    public Task<string> HashPasswordAsync(string password) => gate.Passwords.HashAsync(password, caller.Address);

    /// <summary>
    /// Whether authentication is on and there is still no leader after a brief wait. The wait is short so that etcdctl
    /// does not time out first.
    /// </summary>
    private async Task<bool> HasLostQuorumAsync()
    {
        if (gate.Status.Leader is not null || gate.LoggedAuth is not { IsEnabled: true })
        {
            return false;
        }

        await gate.TryCatchUpAsync(deadline).ConfigureAwait(false);
        return gate.Status.Leader is null;
    }

    /// <summary>
    /// Issues a token that is valid only on this node, for use while there is no quorum. This is needed because etcd's
    /// clients log in first even for a call that needs no quorum, such as taking a backup.
    /// </summary>
    private async Task<string> LogInLocallyAsync(string name, string password)
    {
        var state = gate.LoggedAuth;
        await caller.AuthenticateAsync(name, password, state).ConfigureAwait(false);
        if (state?.FindUser(name) is not { } user)
        {
            throw caller.Refuse(Refusal.WrongPassword);
        }

        caller.Audit?.Add("ok");
        return gate.Tokens.Local.Issue(user);
    }
}
