using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Kvorum.Kv;
using Kvorum.Protocol.Units;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace Kvorum.Server.Auth;

/// <summary>JSON Web Tokens with etcd's settings and claims.</summary>
internal sealed partial class JwtTokens(
    string method, SecurityKey? signingKey, SecurityKey verifyingKey, TimeSpan ttl, TimeProvider time)
{
    private const int KeyBytesMax = 64 << 10;

    /// <summary>
    /// The claim that holds <see cref="CredentialOf"/>. It is optional, because etcd, earlier releases and other
    /// issuers do not set it.
    /// </summary>
    private const string CredentialClaim = "kvorum_credential";

    private readonly JsonWebTokenHandler _handler = new() { SetDefaultTimesOnTokenCreation = false };

#pragma warning disable CA5404 // etcd's tokens have no issuer or audience. Lifetimes are checked by the node's clock.
    private readonly TokenValidationParameters _rules = new()
    {
        IssuerSigningKey = verifyingKey,
        ValidAlgorithms = [method],
        ValidateIssuer = false,
        ValidateAudience = false,
        ValidateLifetime = false,
    };
#pragma warning restore CA5404

    public bool CanSign => signingKey is not null;

    public static bool IsOption(string name) => name is "sign-method" or "priv-key" or "pub-key" or "ttl";

    /// <returns>Null if the setting is "simple", which selects simple tokens instead of JWTs.</returns>
    /// <exception cref="ArgumentException">The setting or a key file is invalid.</exception>
    public static JwtTokens? Parse(string setting, TimeProvider time) =>
        setting.Trim().Equals("simple", StringComparison.OrdinalIgnoreCase)
            ? null
            : Parse(setting.Split(',', StringSplitOptions.TrimEntries), time);

    /// <summary>
    /// Parses the JWT options. This is a separate method so that a node with simple tokens never loads the JWT library.
    /// </summary>
    private static JwtTokens Parse(string[] parts, TimeProvider time)
    {
        // The error omits the value, because users may pass a real token to --auth-token by mistake.
        Require(parts[0].Equals("jwt", StringComparison.OrdinalIgnoreCase), "simple or jwt,OPTIONS", "another type");
        var values = new Dictionary<string, string>();
        foreach (var pair in parts.Skip(1).Select(part => part.Split('=', 2, StringSplitOptions.TrimEntries)))
        {
            Require(
                pair is [var name, _] && IsOption(name) && values.TryAdd(pair[0], pair[1]),
                "sign-method=, priv-key=, pub-key= and ttl=, each at most once", UserInputText.Quote(pair[0]));
        }

        var method = values.GetValueOrDefault("sign-method", "").ToUpperInvariant();
        Require(Method().IsMatch(method), "sign-method= RS, PS, ES or HS with 256, 384 or 512", $"'{method}'");
        var ttl = ParseTtl(values.GetValueOrDefault("ttl", "5m"));
        try
        {
            var signing = ReadKey(method, values.GetValueOrDefault("priv-key"));
            var verifying = (method[0] == 'H' ? null : ReadKey(method, values.GetValueOrDefault("pub-key"))) ?? signing
                ?? throw new FormatException("priv-key= is missing.");
            var tokens = new JwtTokens(method, signing, verifying, ttl, time);
            return signing is null || tokens.Verify(tokens.Sign(new AuthIdentity("root", 1), ""), 0) is not null
                ? tokens
                : throw new FormatException("pub-key and priv-key do not match.");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException
            or FormatException or ArgumentException or InvalidOperationException or NotSupportedException)
        {
            throw new ArgumentException($"--auth-token: expected keys for {method}: {e.Message}", e);
        }
    }

    /// <summary>
    /// Computes the claim that binds a token to one cluster and to the user's salted password hash. etcd's claim with
    /// the auth revision is not enough, because revision numbers can repeat: the revision goes back when a backup is
    /// restored, and it starts again in a new cluster that uses the same signing keys.
    /// </summary>
    public static string CredentialOf(ulong cluster, AuthUser? user) => Base64UrlEncoder.Encode(SHA256.HashData(
        Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{cluster} {user?.PasswordHash}")))[..16]);

    /// <param name="credential">
    /// The claim from <see cref="CredentialOf"/>, which binds the token to this cluster and the user's password hash.
    /// </param>
    public string Sign(AuthIdentity identity, string credential) => _handler.CreateToken(
        new JsonObject
        {
            ["username"] = identity.User,
            ["revision"] = identity.Revision,
            [CredentialClaim] = credential,
            ["exp"] = (time.GetUtcNow() + ttl).ToUnixTimeSeconds(),
        }.ToJsonString(),
        new SigningCredentials(signingKey, method));

    /// <returns>Null unless the signature and claims are valid. The caller checks the expiry.</returns>
    public Principal? Verify(string text, ulong cluster)
    {
        // The result can be read without awaiting, because validation completes synchronously when the signing keys are
        // fixed.
        var validation = _handler.ValidateTokenAsync(text, _rules);
        return validation.IsCompletedSuccessfully
            && validation.Result is { IsValid: true, SecurityToken: JsonWebToken token }
            && token.TryGetPayloadValue("username", out string? name) && !string.IsNullOrEmpty(name)
            && token.TryGetPayloadValue("revision", out long revision) && revision > 0
            && token.ValidFrom <= time.GetUtcNow().UtcDateTime && IsMeantForThisServer(token)
                ? new Principal(
                    new AuthIdentity(name, (ulong)revision),
                    expiresAt: (long)(token.ValidTo - DateTime.UnixEpoch).TotalMilliseconds)
                {
                    IsIssuedTo = token.TryGetPayloadValue(CredentialClaim, out string? credential)
                        ? user => CredentialOf(cluster, user) == credential
                        : null,
                }
                : null;
    }

    /// <summary>
    /// Rejects tokens with critical extensions (RFC 7515 §4.1.11) or for another audience (RFC 7519 §4.1.3).
    /// </summary>
    private static bool IsMeantForThisServer(JsonWebToken token) => !token.TryGetHeaderValue("crit", out object? _)
        && (!token.TryGetPayloadValue("aud", out object? _) || token.Audiences.Any(name => name is "kvorum" or "etcd"));

    /// <summary>Reads a key file. Errors omit the path, in case the user passed the secret itself.</summary>
    private static byte[] ReadKeyFile(string path)
    {
        try
        {
            return SavedText.ReadBytes(UserInputPath.Resolve(path), KeyBytesMax);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException or PathTooLongException)
        {
            throw new FormatException("priv-key= or pub-key= names a file that does not exist.");
        }
        catch (FormatException e)
        {
            throw new FormatException($"priv-key= or pub-key= is invalid ({e.Message}).");
        }
    }

    private static SecurityKey? ReadKey(string method, string? path)
    {
        if (path is null)
        {
            return null;
        }

        var bytes = ReadKeyFile(path);
        if (method[0] == 'H')
        {
            var bytesMin = int.Parse(method[2..], CultureInfo.InvariantCulture) / 8;
            return bytes.Length >= bytesMin
                ? new SymmetricSecurityKey(bytes)
                : throw new FormatException($"the secret needs at least {bytesMin} bytes (RFC 7518).");
        }

        var pem = SavedText.Decode(bytes);
        AsymmetricAlgorithm key = method[0] == 'E' ? ECDsa.Create() : RSA.Create();
        if (pem.Contains("KEY-----", StringComparison.Ordinal))
        {
            key.ImportFromPem(pem);
        }
        else
        {
            using var certificate = X509Certificate2.CreateFromPem(pem);
            key.ImportSubjectPublicKeyInfo(certificate.PublicKey.ExportSubjectPublicKeyInfo(), out _);
        }

        return key is RSA rsa ? new RsaSecurityKey(rsa) : new ECDsaSecurityKey((ECDsa)key);
    }

    private static TimeSpan ParseTtl(string text)
    {
        const decimal Max = 1_100_000 * Quantity.Hour;
        try
        {
            return Quantity.Milliseconds(text, null, Max) is { } read and >= Quantity.Second and <= Max
                ? TimeSpan.FromSeconds((long)(read / Quantity.Second))
                : throw new FormatException("a duration such as 90s, 10m or 1h30m");
        }
        catch (FormatException e)
        {
            throw new ArgumentException(
                $"--auth-token: expected for ttl= {e.Message}, found {UserInputText.Quote(text)}.");
        }
    }

    private static void Require(bool holds, string expected, string found) =>
        OptionCheck.Require(holds, "auth-token", expected, found);

    [GeneratedRegex("^[RPEH]S(256|384|512)$")]
    private static partial Regex Method();
}
