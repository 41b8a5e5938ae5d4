using System.Globalization;
using System.Net.Security;
using System.Security.Authentication;
using System.Text;
using Kvorum.Protocol.Tls;
using Kvorum.Server.Input;

namespace Kvorum.Server.Mirror;

/// <summary>The Redis server, database and key prefix of a mirror.</summary>
internal sealed record MirrorTarget(string Host, int Port, int Database)
{
    public const string Expected =
        "redis://[[USER]:PASSWORD@]HOST[:PORT][/DB][?prefix=TEXT&lists=true&takeover=true&public=true"
            + "&password-file=FILE]"
            + " or, for TLS, rediss://...[?cacert=FILE&cert=FILE&key=FILE]";

    private const int PortDefault = 6379;
    private const int PrefixBytesMax = 1_024;
    private const int PasswordBytesMax = 4_096;

    public string? User { get; init; }

    public string? Password { get; init; }

    /// <summary>The file that holds the password, in place of <see cref="Password"/>.</summary>
    public string? PasswordPath { get; init; }

    /// <summary>Whether anybody may read the mirror, even while the store needs a login.</summary>
    public bool IsPublic { get; init; }

    /// <summary>The prefix for all keys; empty if the mirror owns the whole database.</summary>
    public string Prefix { get; init; } = "";

    /// <summary>Whether values that are lists of strings are mirrored as Redis lists.</summary>
    public bool HasLists { get; init; }

    /// <summary>Whether the mirror may delete existing keys that it did not write.</summary>
    public bool TakesOver { get; init; }

    public bool UsesTls { get; init; }

    /// <summary>The file of trusted CAs; null for the system's.</summary>
    public string? TrustedCaPath { get; init; }

    public string? CertificatePath { get; init; }

    /// <summary>The client certificate's private key; null if the certificate's file also holds the key.</summary>
    public string? KeyPath { get; init; }

    /// <summary>Returns the password of the URL or of its file; null if there is none.</summary>
    /// <exception cref="ArgumentException">The file cannot be read.</exception>
    public string? LoadPassword()
    {
        if (PasswordPath is null)
        {
            return Password;
        }

        try
        {
            var password = SavedText.Decode(SavedText.ReadBytes(PasswordPath, PasswordBytesMax)).TrimEnd('\r', '\n');
            return password.Contains('\0', StringComparison.Ordinal)
                ? throw new FormatException("expected a password in UTF-8, found a zero byte")
                : password;
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
        {
            throw new ArgumentException($"--mirror password-file: cannot read '{PasswordPath}': {e.Message}", e);
        }
    }

    /// <summary>Reads the certificate files; null without TLS.</summary>
    /// <exception cref="ArgumentException">A file cannot be used.</exception>
    public SslClientAuthenticationOptions? LoadTls() => !UsesTls ? null : new()
    {
        TargetHost = Host,
        AllowTlsResume = false, // A resumed session would keep a replaced certificate in use.
        CertificateChainPolicy = CertificateTrust.PolicyOf(
            TrustedCaPath is null ? null : PemFile.Read("--mirror cacert", TrustedCaPath).Certificates()),
        ClientCertificateContext = CertificatePath is null ? null : KeyPair.Load(
            PemFile.Read("--mirror cert", CertificatePath), PemFile.Read("--mirror key", KeyPath ?? CertificatePath)),
        RemoteCertificateValidationCallback = (sender, certificate, chain, errors) =>
            CertificateTrust.WhyRefused(sender, certificate, chain, errors, "the URL's cacert") is { } reason
                ? throw new AuthenticationException(reason)
                : true,
    };

    /// <summary>Returns the URL without credentials, for logs and the status.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{(UsesTls ? "rediss" : "redis")}://"
            + $"{(Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]" : Host)}:{Port}/{Database}"
            + $"{(Prefix.Length > 0 ? $"?prefix={Uri.EscapeDataString(Prefix)}" : "")}");

    /// <exception cref="FormatException">The URL is invalid; the message says what was expected.</exception>
    public static MirrorTarget Parse(string text)
    {
        if (!Uri.TryCreate(text, UriKind.Absolute, out var url) || url.Scheme is not ("redis" or "rediss")
            || url.Host.Length == 0)
        {
            throw new FormatException(Expected);
        }

        var path = url.AbsolutePath.Trim('/');
        var database = 0;
        if (path.Length > 0
            && !int.TryParse(path, NumberStyles.None, CultureInfo.InvariantCulture, out database))
        {
            throw NotUnderstood(path, "a database number");
        }

        var (user, password) = UserAndPassword(url.UserInfo);
        var target = new MirrorTarget(url.IdnHost.Trim('[', ']'), url.Port > 0 ? url.Port : PortDefault, database)
        {
            User = user,
            Password = password,
            UsesTls = url.Scheme == "rediss",
        };
        target = url.Query.TrimStart('?').Split('&', StringSplitOptions.RemoveEmptyEntries).Aggregate(target, With);
        return target is { KeyPath: not null, CertificatePath: null }
            ? throw new FormatException($"{Expected} (key requires cert)")
            : target;
    }

    private static (string? User, string? Password) UserAndPassword(string text)
    {
        var colon = text.IndexOf(':', StringComparison.Ordinal);
        return text.Length == 0 ? (null, null)
            : colon < 0 ? throw new FormatException($"{Expected} (a user without a password)")
            : (colon == 0 ? null : Uri.UnescapeDataString(text[..colon]), Uri.UnescapeDataString(text[(colon + 1)..]));
    }

    private static MirrorTarget With(MirrorTarget target, string option)
    {
        var equals = option.IndexOf('=', StringComparison.Ordinal);
        var name = equals < 0 ? option : option[..equals];
        var value = equals < 0 ? "" : Uri.UnescapeDataString(option[(equals + 1)..]);
        return name switch
        {
            "prefix" when Encoding.UTF8.GetByteCount(value) is > 0 and <= PrefixBytesMax =>
                target with { Prefix = value },
            "prefix" => throw new FormatException($"{Expected} (a prefix has 1 to {PrefixBytesMax} bytes)"),
            "lists" => target with { HasLists = Flag(name, value) },
            "takeover" => target with { TakesOver = Flag(name, value) },
            "public" => target with { IsPublic = Flag(name, value) },
            "password-file" when target.Password is [_, ..] || value.Length == 0 =>
                throw new FormatException($"{Expected} (password-file names a file, in place of the password)"),
            "password-file" => target with { PasswordPath = value },
            "cacert" or "cert" or "key" when !target.UsesTls =>
                throw new FormatException($"{Expected} ({name} requires rediss://)"),
            "cacert" => target with { TrustedCaPath = value },
            "cert" => target with { CertificatePath = value },
            "key" => target with { KeyPath = value },
            _ => throw NotUnderstood(name, "an option"),
        };
    }

    /// <summary>
    /// Creates the error for an invalid part of the URL. A part that contains @ is not shown, because it includes the
    /// end of an unescaped password.
    /// </summary>
    private static FormatException NotUnderstood(string part, string expected) => new(
        part.Contains('@', StringComparison.Ordinal)
            ? $"{Expected} (in a password, / ? and @ are written %2F %3F and %40)"
            : $"{Expected} ('{part}' is not {expected})");

    private static bool Flag(string name, string value) => value switch
    {
        "true" => true,
        "false" => false,
        _ => throw new FormatException($"{Expected} ({name} is true or false, not '{value}')"),
    };
}
