using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Server.Doctor;

namespace Kvorum.Server;

/// <summary>A node's scheduled backups, as its status reports them.</summary>
/// <param name="File">The name of the last good backup; null, like its age, while there is none.</param>
/// <param name="Problem">Why the last attempt failed; null if it succeeded.</param>
/// <param name="Failures">Failed attempts since the node started.</param>
internal sealed record BackupStatus(
    string Directory, long IntervalSeconds, string? File, long? AgeSeconds, string? Problem, long Failures)
{
    public string Summary => AgeSeconds is { } age ? $"last backup {TimeText.Of(age)} ago" : "no backup yet";

    /// <returns>Null for a node without scheduled backups.</returns>
    public static BackupStatus? Of(JsonElement status) => !status.TryGetProperty("backup", out var backup)
        ? null
        : new BackupStatus(
            backup.GetProperty("directory").GetString() ?? "",
            backup.GetProperty("interval_seconds").GetInt64(),
            backup.GetProperty("file").GetString(),
            backup.GetProperty("age_seconds") is { ValueKind: JsonValueKind.Number } age ? age.GetInt64() : null,
            backup.GetProperty("problem").GetString(),
            backup.GetProperty("failures").GetInt64());

    public JsonObject ToJson() => new()
    {
        ["directory"] = Directory,
        ["interval_seconds"] = IntervalSeconds,
        ["file"] = File,
        ["age_seconds"] = AgeSeconds,
        ["problem"] = Problem,
        ["failures"] = Failures,
    };

    public void Write(Utf8JsonWriter status)
    {
        status.WritePropertyName("backup"u8);
        ToJson().WriteTo(status);
    }
}
