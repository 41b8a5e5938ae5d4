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

    /// <summary>Omits the health check, which is named <c>Kvorum</c>, or <c>Kvorum_NAME</c> if keyed.</summary>
    public bool DisableHealthChecks { get; set; }

    /// <summary>Does not subscribe OpenTelemetry to the activity sources <c>Kvorum.*</c>.</summary>
    public bool DisableTracing { get; set; }

    /// <summary>Does not subscribe OpenTelemetry to the meter <c>Kvorum.Client</c>.</summary>
    public bool DisableMetrics { get; set; }
}
