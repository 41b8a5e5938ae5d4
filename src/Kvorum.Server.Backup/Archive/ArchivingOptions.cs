using Kvorum.Node;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Backup.Archive;

/// <summary>The settings of continuous backup, as the operator gave them.</summary>
internal sealed record ArchivingOptions : IFeatureOptions
{
    /// <summary>A directory that all nodes share, or a bucket. Default: no archive.</summary>
    public string? Location { get; init; }

    /// <summary>A file with the 32-byte key that encrypts the archive. Default: no encryption.</summary>
    public string? KeyPath { get; init; }

    /// <summary>How far back the archive can restore, from 1 second to 10 years. Default: 7 days.</summary>
    public TimeSpan? Retention { get; init; }

    /// <summary>The longest time between full backups in the archive, at least 1 second. Default: 1 day.</summary>
    public TimeSpan? FullInterval { get; init; }

    /// <summary>The interval at which new log files are written, from 100 ms to 5 s. Default: 400 ms.</summary>
    public TimeSpan? Interval { get; init; }

    /// <summary>
    /// Connects to an s3:// archive. Only the kvorum executable sets it, so that embedding applications need no AWS
    /// SDK.
    /// </summary>
    public Func<BucketUrl, IArchiveStore>? OpenBucket { get; init; }

    public static ArchivingOptions Of(ServerOptions server) => server.Feature<ArchivingOptions>() ?? new();

    public void Validate(ServerOptions server) => _ = ArchiveSettings.Of(server);

    public NodeOptions Configure(NodeOptions node) =>
        Location is null ? node : node with { LogCutDelay = ArchiveSettings.LogCutDelay };
}
