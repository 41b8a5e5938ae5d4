using System.Text.Json.Serialization;

namespace Kvorum.Server.Documents;

/// <summary>A node's Redis mirror: the <c>mirror</c> field of its status.</summary>
/// <param name="State">"following" in normal operation.</param>
/// <param name="EvictionPolicy">The Redis server's maxmemory-policy; null if it never evicts keys.</param>
/// <param name="Lag">The number of revisions by which the mirror is behind.</param>
internal sealed record MirrorReport(
    string Url, string State, string? Problem, string? EvictionPolicy, long Revision, long Lag, ulong AppliedIndex = 0,
    string StateHash = "", long KeysFilled = 0, long Resynchronisations = 0, long Failures = 0, long RepairedKeys = 0,
    long RemovedKeys = 0, MirrorComparison? LastComparison = null);

/// <summary>The result of comparing a Redis mirror with its node, key by key.</summary>
/// <param name="Number">
/// Requests for a comparison are numbered consecutively. This is the number of the latest request that this result
/// answers.
/// </param>
/// <param name="Repaired">
/// The number of keys that were missing from the mirror, or had a different value or type there.
/// </param>
/// <param name="Removed">The number of keys that were in the mirror but should not have been.</param>
/// <param name="Revision">The node's revision when the comparison ended.</param>
/// <param name="At">When the comparison ended.</param>
internal sealed record MirrorComparison(
    [property: JsonPropertyOrder(-2)] long Number,
    long Keys,
    [property: JsonPropertyName("repaired_keys")] long Repaired,
    [property: JsonPropertyName("removed_keys")] long Removed,
    [property: JsonPropertyOrder(-1)] long Revision,
    [property: JsonPropertyName("time")] DateTimeOffset At)
{
    public bool IsEqual => Repaired + Removed == 0;
}

/// <summary>
/// The response to a request to compare the Redis mirror with its node. It holds the <c>Number</c> that the
/// comparison's result will have.
/// </summary>
internal sealed record ScheduledComparison(long Comparison);
