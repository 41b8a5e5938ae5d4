using System.Text.Json;

namespace Kvorum.Server.Mirror;

/// <summary>A mirror as <c>GET /</c> tells it. Without passwords: anybody may ask there.</summary>
internal static class MirrorJson
{
    private const string HiddenProblem = "the cause is in the node's log, and in its status for the root role";

    /// <param name="mirror">Null on a node without one.</param>
    /// <param name="revision">The node's, as of now.</param>
    /// <param name="isForRoot">A problem may quote keys and responses of the Redis server, so others get none.</param>
    public static void Write(Utf8JsonWriter json, MirrorStatus? mirror, long revision, bool isForRoot)
    {
        if (mirror is null)
        {
            json.WriteNull("mirror"u8);
            return;
        }

        json.WriteStartObject("mirror"u8);
        json.WriteString("url"u8, mirror.Target);
        json.WriteString("state"u8, NameOf(mirror.State));
        json.WriteString("problem"u8, isForRoot || mirror.Problem is null ? mirror.Problem : HiddenProblem);
        json.WriteString("eviction_policy"u8, mirror.EvictionPolicy);
        json.WriteNumber("revision"u8, mirror.Revision);
        json.WriteNumber("lag"u8, LagOf(mirror, revision));
        json.WriteNumber("applied_index"u8, mirror.AppliedIndex);
        json.WriteString("state_hash"u8, mirror.StateHash.ToString("x16", null));
        json.WriteNumber("keys_filled"u8, mirror.KeysFilled);
        json.WriteNumber("resynchronisations"u8, mirror.Resynchronisations);
        json.WriteNumber("failures"u8, mirror.Failures);
        json.WriteNumber("repaired_keys"u8, mirror.Repaired);
        json.WriteNumber("removed_keys"u8, mirror.Removed);
        if (mirror.LastComparison is { } last)
        {
            json.WriteStartObject("last_comparison"u8);
            json.WriteNumber("number"u8, last.Number);
            json.WriteNumber("revision"u8, last.Revision);
            json.WriteNumber("keys"u8, last.Keys);
            json.WriteNumber("repaired_keys"u8, last.Repaired);
            json.WriteNumber("removed_keys"u8, last.Removed);
            json.WriteString("time"u8, last.At);
            json.WriteEndObject();
        }
        else
        {
            json.WriteNull("last_comparison"u8);
        }

        json.WriteEndObject();
    }

    /// <summary>Revisions that the node has and the mirror has not.</summary>
    public static long LagOf(MirrorStatus mirror, long revision) => Math.Max(0, revision - mirror.Revision);

    public static string NameOf(MirrorState state) => state switch
    {
        MirrorState.Connecting => "connecting",
        MirrorState.Filling => "filling",
        MirrorState.Following => "following",
        MirrorState.Unreachable => "unreachable",
        MirrorState.Refused => "refused",
        MirrorState.Full => "full",
        _ => "node-away",
    };
}
