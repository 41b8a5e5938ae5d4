using System.Text.Json;

namespace Kvorum.Server.Doctor;

/// <summary>A node's Redis mirror, as its status tells it.</summary>
/// <param name="State">"following" when all is well.</param>
/// <param name="Problem">Null when there is none.</param>
/// <param name="Lag">Revisions it lacks.</param>
/// <param name="LastComparison">Null before the first.</param>
internal sealed record MirrorReport(
    string Url, string State, string? Problem, long Revision, long Lag, MirrorComparisonReport? LastComparison)
{
    /// <summary>How that server drops keys when it is full; null when it refuses new ones instead.</summary>
    public string? EvictionPolicy { get; init; }

    /// <summary>Null when the node has no mirror.</summary>
    public static MirrorReport? Of(JsonElement status)
    {
        if (!status.TryGetProperty("mirror", out var mirror) || mirror.ValueKind != JsonValueKind.Object)
        {
            return null;
        }

        return new MirrorReport(
            mirror.GetProperty("url").GetString() ?? "",
            mirror.GetProperty("state").GetString() ?? "",
            Shown(mirror.GetProperty("problem")),
            mirror.GetProperty("revision").GetInt64(),
            mirror.GetProperty("lag").GetInt64(),
            mirror.GetProperty("last_comparison") is { ValueKind: JsonValueKind.Object } last
                ? new MirrorComparisonReport(
                    last.GetProperty("number").GetInt64(),
                    last.GetProperty("revision").GetInt64(),
                    last.GetProperty("keys").GetInt64(),
                    last.GetProperty("repaired_keys").GetInt64(),
                    last.GetProperty("removed_keys").GetInt64())
                : null)
        {
            EvictionPolicy = mirror.TryGetProperty("eviction_policy", out var policy) ? Shown(policy) : null,
        };
    }

    /// <summary>Earlier releases pass on the Redis server's text as it is.</summary>
    private static string? Shown(JsonElement text) => text.GetString() is { } raw ? TypedText.Escape(raw) : null;
}

/// <summary>What the last comparison of a mirror with its node found.</summary>
/// <param name="Number">It answers whoever asked with this number, or a lower one.</param>
/// <param name="Repaired">Keys that were missing or had another value, and were written again.</param>
/// <param name="Removed">Keys that should not have been there, and were removed.</param>
internal sealed record MirrorComparisonReport(long Number, long Revision, long Keys, long Repaired, long Removed)
{
    public bool IsEqual => Repaired + Removed == 0;
}
