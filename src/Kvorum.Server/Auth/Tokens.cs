using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Auth;

/// <summary>
/// Issues and verifies authentication tokens. For simple (non-JWT) tokens, a digest is stored in the replicated state,
/// so these tokens work on every node and survive restarts.
/// </summary>
internal sealed class Tokens(Func<INode> node, Func<ulong> clusterId, ServerOptions options, TimeProvider time)
{
    private const int CachedLengthMax = 1_024;

    /// <summary>
    /// How long a token stays in the store after it expires. Without this margin, a node whose clock is slow could find
    /// a token missing that it still considers valid, and conclude that the user had logged out.
    /// </summary>
    private const long ClockSkewMaxMs = 60_000;

    private readonly long _ttlMs = (long)options.Auth.TokenTtl.TotalMilliseconds;

    /// <summary>Caches verified tokens (at most 4 MiB), which saves a hash or signature check per request.</summary>
    private readonly Cached?[] _cache = new Cached?[2_048];

    /// <summary>Signs and verifies JWTs; null unless --auth-token selects them.</summary>
    public JwtTokens? Jwt { get; } = JwtTokens.Parse(options.Auth.Token, time);

    public LocalTokens Local { get; } = new(options.Auth.TokenTtl, time);

    private long Now => time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>
    /// Extra lifetime that each token gets beyond its TTL. Extending a token costs a log entry. With this extra time, a
    /// token in constant use has to be extended only once per tenth of the TTL.
    /// </summary>
    private long SlackMs => _ttlMs / 10;

    /// <returns>Null if the token is not valid in this state.</returns>
    public Principal? Verify(in Credentials credentials, AuthState state, string method)
    {
        if (credentials.Header is not { Length: <= Credentials.LengthMax } header)
        {
            return null;
        }

        // Compare the hash codes before the strings, to prevent a timing attack. String hashes are randomized per
        // process, so the time that the comparison takes reveals nothing about a cached token.
        var hash = header.GetHashCode(StringComparison.Ordinal);
        ref var slot = ref _cache[(uint)hash % _cache.Length];
        if (slot is { } cached && cached.Hash == hash && cached.Header == header)
        {
            return Use(cached.Principal, state);
        }

        var token = credentials.Token;
        if (MemberToken.IsValid(token, state, method, time))
        {
            return Principal.Member;
        }

        if (RecoveryToken.IsValid(token, options.DataPath, time))
        {
            return new Principal(new AuthIdentity("root", ulong.MaxValue)) { AuditName = "root (recovery)" };
        }

        if (Local.Verify(token, state) is { } local)
        {
            return Use(local, state);
        }

        var digest = DigestOf(token);
        var principal = state.FindToken(digest) is { } simple
            ? new Principal(new AuthIdentity(simple.User, state.Revision), digest, simple.ExpiresAt)
            : Jwt?.Verify(token, clusterId());
        if (principal is not null && header.Length <= CachedLengthMax)
        {
            slot = new Cached(hash, header, principal);
        }

        return principal is null ? null : Use(principal, state);
    }

    public bool IsRecovery(in Credentials credentials) =>
        RecoveryToken.IsValid(credentials.Token, options.DataPath, time);

    public async Task<(CommandStatus Status, string Token)> IssueAsync(AuthIdentity identity, CancellationToken cancel)
    {
        var token = RandomNumberGenerator.GetHexString(32, lowercase: true);
        var result = await ProposeAsync(TokenAction.Issue, DigestOf(token), identity, cancel).ConfigureAwait(false);
        return (result.Status, token);
    }

    /// <summary>
    /// Empties the token cache. Cached principals refer to an auth state, and would keep outdated auth states in
    /// memory.
    /// </summary>
    public void ClearCache() => Array.Clear(_cache);

    public Task RevokeAsync(Principal principal, CancellationToken cancel) =>
        ProposeAsync(TokenAction.Revoke, principal.Digest, principal.Identity, cancel);

    private static UInt128 DigestOf(string token) =>
        BinaryPrimitives.ReadUInt128BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(token)));

    private Principal? Use(Principal principal, AuthState state)
    {
        var now = Now;
        if (principal.UserIn(state, time) is null || now >= principal.ExpiresAt)
        {
            return null;
        }

        if (principal.Digest != 0 && principal.ExpiresAt - now < _ttlMs && principal.TryBeginExtension(now, SlackMs))
        {
            _ = ExtendAsync(principal);
        }

        return principal;
    }

    private async Task ExtendAsync(Principal principal)
    {
        try
        {
            await ProposeAsync(TokenAction.Extend, principal.Digest, principal.Identity, CancellationToken.None)
                .ConfigureAwait(false);
        }
        catch (KvorumException)
        {
            // Ignore the failure. A later request with this token tries to extend it again.
        }
    }

    private Task<CommandResult> ProposeAsync(
        TokenAction action, UInt128 digest, AuthIdentity identity, CancellationToken cancel) => node().ProposeAsync(
        new TokenChange(action, digest, Now - ClockSkewMaxMs, Now + _ttlMs + SlackMs) { Identity = identity },
        options.RequestTimeout, cancel);

    private sealed record Cached(int Hash, string Header, Principal Principal);
}
