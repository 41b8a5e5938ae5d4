using System.Text.Json.Serialization;

namespace Kvorum.Server.Documents;

/// <summary>The state of archiving on one node, as reported in its status.</summary>
/// <param name="IsWriting">
/// Whether this node writes the archive, which only the leader does. On other nodes, <c>LagSeconds</c> is 0 and
/// <c>Timeline</c> is null.
/// </param>
/// <param name="Revision">The newest revision that can be restored; null while a full backup is missing.</param>
/// <param name="LagSeconds">The time since the archive was last known to be current and restorable.</param>
/// <param name="Problem">Why the last attempt failed; null if it succeeded.</param>
/// <param name="Failures">Failed attempts since the node started.</param>
/// <param name="Gaps">The number of gaps that this node has found in the archive since it started.</param>
internal sealed record ArchiveStatus(
    string Location, bool IsWriting, string? Timeline, long? Revision, long LagSeconds, string? Problem, long Failures,
    long Gaps)
{
    /// <summary>A full backup is due, and waits for the end of a migration.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsPostponed { get; init; }

    /// <summary>
    /// The timeline (history folder) that another cluster is writing in the same archive; null if there is none.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public string? OtherWriter { get; init; }

    /// <summary>
    /// The name of the cluster's previous folder in the archive (its timeline), if the leader could not find that
    /// folder and had to start a new one.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public string? LostTimeline { get; init; }

    /// <summary>
    /// Whether this follower sees none of the leader's new files, which suggests that the archive is not shared.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsUnshared { get; init; }

    /// <summary>
    /// Why this follower cannot read the last file that the leader archived, or cannot write to the archive; null if it
    /// has no such problem.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public string? AccessProblem { get; init; }

    /// <summary>The newest restorable point that this node recorded while it was leader.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ArchiveMoment? Newest { get; init; }

    /// <summary>The most recent gaps that this node has found in the archived history, oldest first.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public IReadOnlyList<ArchiveGap>? Missing { get; init; }

    public string Summary => Revision is { } revision
        ? $"restorable to revision {revision}, lag {TimeText.Of(LagSeconds)}"
        : IsPostponed ? "the first full backup waits for the end of the migration"
        : $"current changes are not restorable, lag {TimeText.Of(LagSeconds)}";
}

internal sealed record ArchiveMoment(string Timeline, long Revision, DateTimeOffset Time);

/// <summary>A gap in the archive: changes between this point and the next full backup cannot be restored.</summary>
internal sealed record ArchiveGap(ArchiveMoment After, string Reason);
