using System.Text.Json.Serialization;
using Kvorum.Server.Input;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Kvorum.Server.Documents;

/// <summary>The response of <c>/v1/leader</c>.</summary>
/// <param name="Preferred">A connected voter whose priority is higher than the leader's.</param>
internal sealed record LeaderReport(
    string? Leader = null, ulong Term = 0, string? ClientUrl = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Preferred = null);

/// <summary>The response of <c>/v1/upgrade</c>.</summary>
/// <param name="RollbackRelease">
/// The oldest release that can open this node's data; null if a rollback is not possible.
/// </param>
internal sealed record UpgradeReport(
    int ClusterVersion, int SupportedVersion, bool RollbackPossible, string? Advice,
    IReadOnlyList<MemberVersion> Members,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? RollbackRelease = null);

internal sealed record MemberVersion(string Name, string Id, int? Version, bool Connected);

/// <summary>The response of <c>/v1/revision</c>: a revision, and a time by which the store had reached it.</summary>
/// <param name="Exact">
/// False if the result is only the closest one that the node knows, and may be off by more than a second.
/// </param>
/// <param name="Dated">
/// Set only if <c>Exact</c> is false. True if <c>Revision</c> was the store's current revision at <c>Time</c>.
/// </param>
/// <param name="Latest">
/// Set if later revisions, up to this one, may also have been written by <c>Time</c>.
/// </param>
internal sealed record RevisionTime(
    long Revision, DateTimeOffset Time, bool Exact,
    [property: JsonIgnore(Condition = WhenWritingNull)] bool? Dated = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] long? Latest = null);

/// <summary>The response of <c>/v1/migration</c>.</summary>
internal sealed record MigrationReport(
    [property: JsonConverter(typeof(HexConverter))] ulong Cluster, long Revision, long CompactedRevision, string Phase,
    [property: JsonIgnore(Condition = WhenWritingNull)] long? PhaseRevision = null,
    [property: JsonIgnore(Condition = WhenWritingNull), JsonConverter(typeof(HexConverter))] ulong? Source = null);
