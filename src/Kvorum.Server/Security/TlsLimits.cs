namespace Kvorum.Server.Security;

/// <summary>The limits and timeouts of TLS.</summary>
internal static class TlsLimits
{
    /// <summary>The maximum number of unfinished handshakes on the client port.</summary>
    public const int ClientHandshakesMax = 2_000;

    /// <summary>The maximum payload of a TLS record (RFC 8446 §5.1).</summary>
    public const int RecordBytes = 16 * 1024;

    /// <summary>How long a client may take from connecting to the end of its handshake.</summary>
    public static readonly TimeSpan ClientHandshakeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>How often the files are read, to see whether they have changed.</summary>
    public static readonly TimeSpan ReloadInterval = TimeSpan.FromSeconds(1);

    /// <summary>Loading a certificate that expires within this time logs a warning.</summary>
    public static readonly TimeSpan ExpiryWarningTime = TimeSpan.FromDays(7);

    /// <summary>
    /// The maximum number of TLS handshakes on one port that may use the CPU at the same time. The limit leaves half of
    /// the cores for established connections.
    /// </summary>
    public static int ComputingMax => Math.Max(1, Environment.ProcessorCount / 2);
}
