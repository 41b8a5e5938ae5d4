namespace Kvorum.Client;

/// <summary>
/// Parses a string that is either a list of endpoints or a connection string. The integration packages compile this
/// file too.
/// </summary>
internal static class ClusterAddress
{
    public static readonly string[] Keys =
        ["Endpoints", "User", "Password", "Tls", "CaCert", "Cert", "Key", "Timeout", "PingInterval"];

    /// <summary>
    /// Parses the text as plain endpoints if possible, because they allow more spellings than a connection string. The
    /// client validates them later.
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
            // Discard this error, because its message may quote a password.
        }

        return KvorumClientOptions.Parse(endpoints);
    }

    private static bool StartsWithKey(string setting) =>
        setting.Split('=', 2) is [var key, _] && Keys.Contains(key.Trim(), StringComparer.OrdinalIgnoreCase);
}
