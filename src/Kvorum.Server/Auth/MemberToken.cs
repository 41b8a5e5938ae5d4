using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Kvorum.Kv;

namespace Kvorum.Server.Auth;

/// <summary>
/// Adds a token that authenticates this node's requests to other members. The token is derived from a replicated
/// secret, and is valid for one HTTP method and at most two hours.
/// </summary>
internal sealed class MemberToken(Func<AuthState> state, TimeProvider time) : DelegatingHandler
{
    private const string Prefix = "member.";

    public static bool IsValid(string token, AuthState state, string method, TimeProvider time) =>
        token.StartsWith(Prefix, StringComparison.Ordinal) && state.MemberSecret != 0
        && Enumerable.Range(-1, 3).Any(hours => CryptographicOperations.FixedTimeEquals(
            Encoding.UTF8.GetBytes(token),
            Encoding.UTF8.GetBytes(Create(state, method, time.GetUtcNow().AddHours(hours)))));

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        // Send the token only if this node knows that authentication is on. A lagging node that does not know it yet
        // would otherwise relay the protected response to unauthenticated callers.
        if (state() is { IsEnabled: true } current && current.MemberSecret != 0
            && !request.Headers.Contains("Authorization"))
        {
            request.Headers.Authorization = new("Bearer", Create(current, request.Method.Method, time.GetUtcNow()));
        }

        return base.SendAsync(request, cancellationToken);
    }

    private static string Create(AuthState state, string method, DateTimeOffset now) =>
        Prefix + Convert.ToHexStringLower(HMACSHA256.HashData(
            Encoding.UTF8.GetBytes(state.MemberSecret.ToString("x32", CultureInfo.InvariantCulture)),
            Encoding.UTF8.GetBytes(method + now.ToString(" yyyyMMddHH", CultureInfo.InvariantCulture))));
}
