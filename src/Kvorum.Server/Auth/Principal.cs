using Kvorum.Kv;

namespace Kvorum.Server.Auth;

/// <summary>An authenticated caller, shared by the requests that present the same token. Thread-safe.</summary>
/// <param name="digest">The digest of a simple token; 0 for other credentials.</param>
internal sealed class Principal(AuthIdentity identity, UInt128 digest = default, long expiresAt = long.MaxValue)
{
    private volatile Resolution _last = new(null, null, expiresAt, IsRevoked: false);
    private long _extendAfter;

    /// <summary>Another node of this cluster. It has no key permissions.</summary>
    public static Principal Member { get; } = new(new AuthIdentity("(member)", 0));

    public AuthIdentity Identity { get; } = identity;

    public string AuditName { get; init; } = identity.User;

    public UInt128 Digest { get; } = digest;

    /// <summary>
    /// For a JWT, a check that a given user is the account to which the token was issued, and not a different account
    /// with the same name. Null if it is enough that the user name matches.
    /// </summary>
    public Predicate<AuthUser>? IsIssuedTo { get; init; }

    /// <summary>
    /// When the credentials expire, in Unix milliseconds. After that, new requests are refused, but open streams
    /// continue.
    /// </summary>
    public long ExpiresAt => _last.ExpiresAt;

    /// <summary>
    /// Returns a root principal for the in-process client of an application that embeds the node. Root access is safe
    /// here, because the application's code could read the data directly anyway.
    /// </summary>
    public static Principal OfApplication() =>
        new(new AuthIdentity("root", ulong.MaxValue)) { AuditName = "root (embedded)" };

    /// <summary>Looks up this caller's user in the given auth state, and caches the result.</summary>
    /// <returns>Null after a logout, a password change or the user's deletion.</returns>
    public AuthUser? UserIn(AuthState state, TimeProvider time)
    {
        var last = _last;
        if (last.State != state)
        {
            var token = Digest == 0 ? null : state.FindToken(Digest);
            var isRevoked = Digest != 0 && token is null
                && (last.IsRevoked || time.GetUtcNow().ToUnixTimeMilliseconds() < last.ExpiresAt);
            var user = isRevoked ? null : state.FindUser(Identity.User);
            var isCurrent = user?.CredentialRevision <= Identity.Revision && IsIssuedTo?.Invoke(user) is not false;
            last = new Resolution(
                state, isCurrent ? user : null, token?.ExpiresAt ?? last.ExpiresAt, isRevoked);
            _last = last;
        }

        return last.User;
    }

    /// <summary>Claims the right to extend the token's lifetime. It succeeds for one caller per interval.</summary>
    public bool TryBeginExtension(long now, long interval)
    {
        var after = Volatile.Read(ref _extendAfter);
        return now >= after && Interlocked.CompareExchange(ref _extendAfter, now + interval, after) == after;
    }

    private sealed record Resolution(AuthState? State, AuthUser? User, long ExpiresAt, bool IsRevoked);
}
