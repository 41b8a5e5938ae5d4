namespace Kvorum.Server.Mirror;

/// <summary>A mirror as <c>GET /</c> tells it. Without passwords: anybody may ask there.</summary>
internal static class MirrorJson
{
    private const string HiddenProblem = "the cause is in the node's log, and in its status for the root role";

    /// <param name="revision">The node's, as of now.</param>
    /// <param name="isForRoot">A problem may quote keys and responses of the Redis server, so others get none.</param>
    public static MirrorReport ReportOf(MirrorStatus mirror, long revision, bool isForRoot) => new(
        mirror.Target, NameOf(mirror.State), isForRoot || mirror.Problem is null ? mirror.Problem : HiddenProblem,
        mirror.EvictionPolicy, mirror.Revision, LagOf(mirror, revision), mirror.AppliedIndex, $"{mirror.StateHash:x16}",
        mirror.KeysFilled, mirror.Resynchronisations, mirror.Failures, mirror.Repaired, mirror.Removed,
        mirror.LastComparison);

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
