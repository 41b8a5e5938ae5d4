namespace Kvorum.Server;

/// <summary>Further settings of the client listener.</summary>
internal sealed record ClientPortOptions
{
    /// <summary>Client URLs that serve no gRPC.</summary>
    public IReadOnlyList<Uri> HttpUrls { get; init; } = [];

    /// <summary>URLs that serve metrics and health checks only, and so may be plaintext anywhere.</summary>
    public IReadOnlyList<Uri> MetricsUrls { get; init; } = [];

    /// <summary>The values allowed in the Host header of plaintext HTTP requests; * allows any.</summary>
    public IReadOnlyList<string> AllowedHosts { get; init; } = ["*"];

    /// <summary>
    /// Whether the JSON gateway serves ordinary clients. It always serves the dashboard and the members.
    /// </summary>
    public bool HasGateway { get; init; } = true;

    /// <summary>The maximum HTTP/2 streams per connection, capped by the memory budget; 0 for that cap.</summary>
    public long StreamsMax { get; init; }

    /// <summary>The idle time before an HTTP/2 ping. Null selects the default, and zero disables pings.</summary>
    public TimeSpan? PingDelay { get; init; }

    /// <summary>How long the response to a ping may take. Null: the default; zero: no pings.</summary>
    public TimeSpan? PingTimeout { get; init; }
}
