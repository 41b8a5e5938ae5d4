namespace Kvorum.Server;

/// <summary>Every limit of TLS, with its unit.</summary>
internal static class TlsLimits
{
    /// <summary>Connections to the client port that have not finished their handshake.</summary>
    public const int ClientHandshakesMax = 2_000;

    /// <summary>What one record of TLS carries at most (RFC 8446 §5.1).</summary>
    public const int RecordBytes = 16 * 1024;

    /// <summary>How long a client may take from connecting to the end of its handshake.</summary>
    public static readonly TimeSpan ClientHandshakeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>How often the files are read, to see whether they have changed.</summary>
    public static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);

    /// <summary>A certificate that ends sooner is worth a warning when it is read.</summary>
    public static readonly TimeSpan EndsSoon = TimeSpan.FromDays(7);

    /// <summary>
    /// Handshakes of one port that compute at the same time: whatever comes, half of the processors are left to those
    /// who are in.
    /// </summary>
    public static int ComputingMax => Math.Max(1, Environment.ProcessorCount / 2);
}
