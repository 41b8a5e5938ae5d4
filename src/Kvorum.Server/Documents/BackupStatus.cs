using System.Text.Json.Serialization;

namespace Kvorum.Server.Documents;

/// <summary>A node's scheduled backups, as its status reports them.</summary>
/// <param name="File">The name of the last good backup; null, like its age, while there is none.</param>
/// <param name="Problem">Why the last attempt failed; null if it succeeded.</param>
/// <param name="Failures">Failed attempts since the node started.</param>
internal sealed record BackupStatus(
    string Directory, long IntervalSeconds, string? File, long? AgeSeconds, string? Problem, long Failures)
{
    /// <summary>A backup is due, and waits for the end of a migration.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsPostponed { get; init; }

    /// <summary><see cref="File"/> is no longer in the directory. Releases up to 0.9 do not report it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsMissing { get; init; }

    /// <summary>The size of <see cref="File"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? SizeBytes { get; init; }

    public string Summary => (AgeSeconds is { } age ? $"last backup {TimeText.Of(age)} ago" : "no backup yet")
        + (IsMissing ? ", no longer in the directory" : "")
        + (IsPostponed ? "; the next waits for the end of the migration" : "");
}
