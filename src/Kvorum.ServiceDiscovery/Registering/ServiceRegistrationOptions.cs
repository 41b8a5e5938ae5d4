namespace Kvorum.Client;

/// <summary>How an application is listed as an instance of a service.</summary>
public sealed class ServiceRegistrationOptions
{
    /// <summary>
    /// The URLs that callers dial, such as <c>http://10.0.0.5:8080</c>, without a path. Port 0 stands for the port on
    /// which the server listens with that scheme. If the list is empty, the server's own addresses are used, which
    /// fails for a wildcard such as <c>http://*:8080</c>, and for several ports with one scheme.
    /// </summary>
    public IList<string> Urls { get; } = [];

    /// <summary>
    /// The tag of the health checks that decide whether the instance is listed. They run every 2 s. <c>Unhealthy</c>,
    /// or no result within 5 s, withdraws the instance; <c>Degraded</c> does not. Default <c>ready</c>.
    /// </summary>
    public string HealthTag { get; set; } = RegistrationSettings.DefaultHealthTag;

    /// <summary>How long a crashed instance stays listed. Default 10 s; from 1 s to 1 hour.</summary>
    public TimeSpan Ttl { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long a stopping host keeps serving after the withdrawal, so that callers learn of it first. It counts
    /// towards the host's <c>ShutdownTimeout</c>. Default 2 s; from zero to 1 hour.
    /// </summary>
    public TimeSpan DrainTime { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The instance's key is this prefix followed by <c>NAME/HOST:PORT</c>. Default <c>services/</c>; it must be empty
    /// or end in <c>/</c>.
    /// </summary>
    public string KeyPrefix { get; set; } = ServiceNames.DefaultPrefix;
}
