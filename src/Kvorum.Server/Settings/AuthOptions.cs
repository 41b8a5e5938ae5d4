using Kvorum.Server.Settings;

namespace Kvorum.Server;

/// <summary>
/// A node's authentication settings. They do not turn authentication on or off: that is part of the cluster's
/// replicated state.
/// </summary>
public sealed record AuthOptions
{
    internal const long TokenTtlSecondsMax = 3_660 * TimeSpan.SecondsPerDay;

    /// <summary>
    /// The kind of token: <c>simple</c> (default), or
    /// <c>jwt,sign-method=RS256,priv-key=FILE[,pub-key=FILE][,ttl=5m]</c>.
    /// </summary>
    public string Token { get; init; } = "simple";

    /// <summary>How long a simple token lives after its last use. Default 5 minutes.</summary>
    public TimeSpan TokenTtl { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The bcrypt cost of new passwords, from 4 to 31. Default 10.</summary>
    public int BcryptCost { get; init; } = 10;

    /// <summary>The file that records administration, logins and refusals as JSON lines. Default: none.</summary>
    public string? AuditLogPath { get; init; }

    /// <summary>Whether the audit log also records writes.</summary>
    public bool AuditsWrites { get; init; }

    /// <summary>
    /// Refuses all clients while authentication is off. Authentication can then be enabled through this node only with
    /// a recovery token, which requires write access to the data directory.
    /// </summary>
    public bool IsRequired { get; init; }

    /// <summary>
    /// Refuses all clients while authentication is off, as <see cref="IsRequired"/> does, but only until this process
    /// has first seen authentication enabled.
    /// </summary>
    public bool IsAwaited { get; init; }

    /// <summary>A user with the root role, for joining a cluster that has authentication on. Default root.</summary>
    public string JoinUser { get; init; } = "root";

    /// <summary>The password of <see cref="JoinUser"/>. Default: none.</summary>
    public string? JoinPassword { get; init; }

    /// <summary>If set, 'kvorum serve' creates the root user with this password, and enables authentication.</summary>
    internal string? RootPassword { get; init; }

    /// <summary>Returns only the type's name, because the settings include a password.</summary>
    public override string ToString() => nameof(AuthOptions);

    /// <exception cref="ArgumentException">A setting is invalid.</exception>
    internal void Validate()
    {
        OptionCheck.Require(BcryptCost is >= 4 and <= 31, "bcrypt-cost", "4 to 31", $"{BcryptCost}");
        OptionCheck.Require(
            TokenTtl.TotalSeconds is >= 1 and <= TokenTtlSecondsMax, "auth-token-ttl", "1 second to 10 years",
            $"{TokenTtl.TotalSeconds} s");
        OptionCheck.Require(
            !AuditsWrites || AuditLogPath is not null, "audit-log", "a file, because --audit-writes is set", "none");
    }
}
