using Kvorum.Server.Documents;

namespace Kvorum.Server.Mirror;

/// <summary>
/// Builds the mirror's part of <c>GET /</c>. It contains no passwords, because any client may read it.
/// </summary>
internal static class MirrorJson
{
    private const string HiddenProblem = "the cause is in the node's log, and in its status for the root role";

    /// <param name="revision">The node's current revision.</param>
    /// <param name="isForRoot">
    /// Whether the caller is root. Other callers do not get the error text, because it may quote keys and Redis
    /// responses.
    /// </param>
    public static MirrorReport ReportOf(MirrorStatus mirror, long revision, bool isForRoot) => new(
        mirror.Target, NameOf(mirror.State), isForRoot || mirror.Problem is null ? mirror.Problem : HiddenProblem,
        mirror.EvictionPolicy, mirror.Revision, LagOf(mirror, revision), mirror.AppliedIndex, $"{mirror.StateHash:x16}",
        mirror.KeysFilled, mirror.Resynchronisations, mirror.Failures, mirror.Repaired, mirror.Removed,
        mirror.LastComparison);

    /// <summary>The number of revisions by which the mirror lags behind the node.</summary>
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
