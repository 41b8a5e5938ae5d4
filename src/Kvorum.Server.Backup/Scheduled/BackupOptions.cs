using Kvorum.Server.Settings;

namespace Kvorum.Server.Backup.Scheduled;

/// <summary>The settings of scheduled backups, as the operator gave them.</summary>
internal sealed record BackupOptions : IFeatureOptions
{
    /// <summary>The directory for the backups, outside of the data directory. Default: no backups.</summary>
    public string? Path { get; init; }

    /// <summary>Time between backups, from 1 second to 366 days. Default: 1 hour.</summary>
    public TimeSpan? Interval { get; init; }

    /// <summary>How many of its backups this node keeps, from 1 to 10,000. Default: 24.</summary>
    public int? Kept { get; init; }

    public static BackupOptions Of(ServerOptions server) => server.Feature<BackupOptions>() ?? new();

    public void Validate(ServerOptions server) => _ = BackupSettings.Of(server);
}
