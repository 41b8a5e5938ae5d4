using Kvorum.Client;

namespace Kvorum.Aspire.Client;

/// <summary>
/// The settings of a client. They are read from the configuration section <c>Aspire:Kvorum:Client</c>, then from its
/// subsection with the connection's name, and then from <c>ConnectionStrings</c>.
/// </summary>
public sealed class KvorumClientSettings
{
    /// <summary>The connection string, in the format of <see cref="KvorumClientOptions.Parse(string)"/>.</summary>
    public string? ConnectionString { get; set; }

    /// <summary>
    /// Whether to skip registering the health check. The check is named <c>Kvorum</c>, or <c>Kvorum_NAME</c> for a
    /// client that is registered as a keyed service.
    /// </summary>
    public bool DisableHealthChecks { get; set; }

    /// <summary>Whether to skip subscribing OpenTelemetry to the activity sources <c>Kvorum.*</c>.</summary>
    public bool DisableTracing { get; set; }

    /// <summary>Whether to skip subscribing OpenTelemetry to the meter <c>Kvorum.Client</c>.</summary>
    public bool DisableMetrics { get; set; }
}
