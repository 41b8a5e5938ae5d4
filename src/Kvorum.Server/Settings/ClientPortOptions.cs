namespace Kvorum.Server.Settings;

/// <summary>Advanced settings of the listener for client connections.</summary>
internal sealed record ClientPortOptions
{
    /// <summary>Client URLs that serve no gRPC.</summary>
    public IReadOnlyList<Uri> HttpUrls { get; init; } = [];

    /// <summary>
    /// URLs that serve only metrics and health checks. Because they serve nothing else, they may use plain HTTP on any
    /// address.
    /// </summary>
    public IReadOnlyList<Uri> MetricsUrls { get; init; } = [];

    /// <summary>The values allowed in the Host header of plaintext HTTP requests; * allows any.</summary>
    public IReadOnlyList<string> AllowedHosts { get; init; } = ["*"];

    /// <summary>
    /// Whether ordinary clients may use the JSON gateway. The dashboard and other cluster members may use it regardless
    /// of this setting.
    /// </summary>
    public bool HasGateway { get; init; } = true;

    /// <summary>
    /// The maximum number of HTTP/2 streams per connection. A limit that is derived from the memory budget also
    /// applies; 0 means that only that limit applies.
    /// </summary>
    public long StreamsMax { get; init; }

    /// <summary>The idle time before an HTTP/2 ping. Null selects the default, and zero disables pings.</summary>
    public TimeSpan? PingDelay { get; init; }

    /// <summary>How long the response to a ping may take. Null: the default; zero: no pings.</summary>
    public TimeSpan? PingTimeout { get; init; }
}
