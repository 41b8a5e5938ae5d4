using System.Text.Json.Serialization;

namespace Kvorum.Server;

/// <summary>A node's Redis mirror: the <c>mirror</c> field of its status.</summary>
/// <param name="State">"following" when all is well.</param>
/// <param name="EvictionPolicy">How the server drops keys when it is full; null when it refuses new ones.</param>
/// <param name="Lag">Revisions that the mirror lacks.</param>
internal sealed record MirrorReport(
    string Url, string State, string? Problem, string? EvictionPolicy, long Revision, long Lag, ulong AppliedIndex = 0,
    string StateHash = "", long KeysFilled = 0, long Resynchronisations = 0, long Failures = 0, long RepairedKeys = 0,
    long RemovedKeys = 0, MirrorComparison? LastComparison = null);

/// <summary>The result of comparing a mirror with its node, key by key.</summary>
/// <param name="Number">Counts requested comparisons: this one covers all requests up to that number.</param>
/// <param name="Repaired">Keys that were missing, or had another value or type.</param>
/// <param name="Removed">Keys that should not have been there.</param>
/// <param name="Revision">The node's revision when it ended.</param>
/// <param name="At">When it ended.</param>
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

/// <summary>The number that a requested comparison will have.</summary>
internal sealed record ScheduledComparison(long Comparison);
