using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Kvorum.Kv;

namespace Kvorum.Server.Auth;

/// <summary>
/// Issues authentication tokens without replicating them, so that users can log in while there is no quorum. Such a
/// token is valid only in this process, and only until it expires or the user's password changes. It therefore grants
/// no more access than the password itself.
/// </summary>
internal sealed class LocalTokens(TimeSpan lifetime, TimeProvider time)
{
    private const string Prefix = "local.";

    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);

    public static bool IsLocal(string token) => token.StartsWith(Prefix, StringComparison.Ordinal);

    public string Issue(AuthUser user) => Create(user, (time.GetUtcNow() + lifetime).ToUnixTimeMilliseconds());

    /// <returns>Null if the token is not valid in this state.</returns>
    public Principal? Verify(string token, AuthState state) =>
        IsLocal(token) && token.Split('.') is [_, var name, var expiry, _]
        && name.Length % 2 == 0 && name.All(char.IsAsciiHexDigit)
        && state.FindUser(Encoding.UTF8.GetString(Convert.FromHexString(name))) is { } user
        && long.TryParse(expiry, NumberStyles.None, CultureInfo.InvariantCulture, out var expiresAt)
        && CryptographicOperations.FixedTimeEquals(
            Encoding.UTF8.GetBytes(token), Encoding.UTF8.GetBytes(Create(user, expiresAt)))
            ? new Principal(new AuthIdentity(user.Name, state.Revision), expiresAt: expiresAt)
            : null;

    private string Create(AuthUser user, long expiresAt)
    {
        var claims = FormattableString.Invariant(
            $"{Prefix}{Convert.ToHexStringLower(Encoding.UTF8.GetBytes(user.Name))}.{expiresAt}.");
        var mac = HMACSHA256.HashData(_key, Encoding.UTF8.GetBytes(claims + user.PasswordHash));
        return claims + Convert.ToHexStringLower(mac);
    }
}
