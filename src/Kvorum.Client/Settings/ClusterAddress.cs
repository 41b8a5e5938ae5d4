namespace Kvorum.Client;

/// <summary>A string that is either endpoints or a connection string. Also compiled into the adapters.</summary>
internal static class ClusterAddress
{
    public static readonly string[] Keys =
        ["Endpoints", "User", "Password", "Tls", "CaCert", "Cert", "Key", "Timeout", "PingInterval"];

    /// <summary>Plain endpoints allow more spellings than a connection string, and the client validates them.</summary>
    public static KvorumClientOptions Parse(string endpoints)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        try
        {
            // Keys come first, because "n1;User=me;Password=a@b" is also a URL, with the host b.
            if (!endpoints.Split(';').Skip(1).Any(StartsWithKey))
            {
                return new KvorumClientOptions { Endpoints = KvorumClientOptions.ParseEndpoints(endpoints) };
            }
        }
        catch (ArgumentException)
        {
            // Its message may quote a password.
        }

        return KvorumClientOptions.Parse(endpoints);
    }

    private static bool StartsWithKey(string setting) =>
        setting.Split('=', 2) is [var key, _] && Keys.Contains(key.Trim(), StringComparer.OrdinalIgnoreCase);
}
