namespace Kvorum.Client;

/// <summary>
/// Parses a string that is either a list of endpoints or a connection string. The integration packages compile this
/// file too.
/// </summary>
internal static class ClusterAddress
{
    public static readonly string[] Keys =
    [
        "Endpoints", "User", "Password", "Tls", "CaCert", "Cert", "Key", "Timeout", "PingInterval",
        "RefusesChangedValues", "AllowsPlaintext",
    ];

    /// <summary>
    /// Parses the text as a list of endpoints if possible, and otherwise as a connection string. The list is tried
    /// first because it accepts more URL forms. The client validates the endpoints later.
    /// </summary>
    public static KvorumClientOptions Parse(string endpoints)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        try
        {
            // Look for setting names first, because "n1;User=me;Password=a@b" is also a valid URL, with the host b.
            if (!endpoints.Split(';').Skip(1).Any(StartsWithKey))
            {
                return new KvorumClientOptions { Endpoints = KvorumClientOptions.ParseEndpoints(endpoints) };
            }
        }
        catch (ArgumentException)
        {
            // Fall through to the connection string parser. This error is discarded, because it may quote a password.
        }

        return KvorumClientOptions.Parse(endpoints);
    }

    private static bool StartsWithKey(string setting) =>
        setting.Split('=', 2) is [var key, _] && Keys.Contains(key.Trim(), StringComparer.OrdinalIgnoreCase);
}
