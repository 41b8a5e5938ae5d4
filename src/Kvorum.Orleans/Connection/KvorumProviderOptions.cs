using Kvorum.Client;
using Orleans.Storage;

namespace Kvorum.Orleans;

/// <summary>
/// The options that all providers share. With neither <see cref="ClientOptions"/> nor <see cref="Client"/>, a provider
/// uses the <see cref="KvorumClient"/> registered in the application's services.
/// </summary>
public abstract class KvorumProviderOptions
{
    private protected KvorumProviderOptions()
    {
    }

    /// <summary>Settings for a client that the provider creates and disposes.</summary>
    [Redact]
    public KvorumClientOptions? ClientOptions { get; set; }

    /// <summary>A shared client, which the provider does not dispose.</summary>
    public KvorumClient? Client { get; set; }

    /// <summary>
    /// The prefix of every key, before the Orleans service id. It must end with a slash. Default <c>orleans/</c>.
    /// </summary>
    public string KeyPrefix { get; set; } = "orleans/";

    /// <summary>How long startup retries while Kvorum is unavailable. Default 5 minutes; above zero.</summary>
    public TimeSpan StartTimeout { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Returns an error message that starts with the invalid setting's name, or null if the options are valid.
    /// </summary>
    internal virtual string? FindProblem() => this switch
    {
        { Client: not null, ClientOptions: not null } => "Client, ClientOptions: expected one of them, found both.",
        { KeyPrefix: not [.., '/'] } => $"KeyPrefix: expected text that ends with '/', found '{KeyPrefix}'.",
        _ when StartTimeout <= TimeSpan.Zero => $"StartTimeout: expected a time above zero, found {StartTimeout}.",
        _ => null,
    };
}

/// <summary>Options for the membership table of silos and the gateway list of clients.</summary>
public sealed class KvorumClusteringOptions : KvorumProviderOptions;

/// <summary>Options for the reminder table.</summary>
public sealed class KvorumReminderTableOptions : KvorumProviderOptions;

/// <summary>
/// Options for grain storage. Keys do not contain the provider's name, so providers with the same
/// <see cref="KvorumProviderOptions.KeyPrefix"/> share their records.
/// </summary>
public sealed class KvorumStorageOptions : KvorumProviderOptions, IStorageProviderSerializerOptions
{
    private const int RequestBytesFloor = 1024;
    private const int RequestBytesCeiling = 32 * 1024 * 1024;

    /// <summary>Whether clearing state deletes its key. By default a marker with a new ETag remains.</summary>
    public bool DeleteStateOnClear { get; set; }

    /// <summary>The stage of the silo's lifecycle in which the provider waits for Kvorum.</summary>
    public int InitStage { get; set; } = ServiceLifecycleStage.ApplicationServices;

    /// <summary>Converts state to bytes. Defaults to the silo's <see cref="IGrainStorageSerializer"/>.</summary>
    public IGrainStorageSerializer GrainStorageSerializer { get; set; } = null!; // Orleans sets the default.

    /// <summary>
    /// The nodes' <c>--max-request-bytes</c>, which limits the serialized state and its key. Default 1.5 MiB, as on a
    /// node; from 1 KiB to 32 MiB.
    /// </summary>
    public int RequestBytesMax { get; set; } = 1536 * 1024;

    internal override string? FindProblem() => RequestBytesMax is < RequestBytesFloor or > RequestBytesCeiling
        ? $"RequestBytesMax: expected {RequestBytesFloor} to {RequestBytesCeiling} bytes, found {RequestBytesMax}."
        : base.FindProblem();
}
