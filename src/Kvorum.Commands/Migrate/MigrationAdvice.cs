namespace Kvorum.Commands.Migrate;

/// <summary>What a migration tells the operator about the source's clients and scripts, which it cannot move.</summary>
internal static class MigrationAdvice
{
    public const string StartScripts =
        "A node's data directory has member/wal only once it was started as etcd, and never member/snap/db. A start "
        + "script that misses them takes the node for empty, and may restore an old backup or remove the member.";

    public const string StopSource =
        "Stop etcd now, on every member, before clients connect to Kvorum. A client that still reaches etcd keeps its "
        + "locks there, so a lock or an election could have a holder on each side.";

    private const int LeasesShownMax = 3;

    public static string OfLateLogins(bool isCertain) =>
        (isCertain
            ? "Warning: the source lists its members without a login, although authentication is on."
            : "Could not check whether the source lists its members without a login; it may require a certificate.")
        + " Kvorum requires a login for member lists and status, as current etcd does. Clients that make these calls "
        + "first, such as Patroni up to 4.1.0, can fail. Try your clients against the target before the cut-over.";

    /// <summary>Returns the refusal if any lease was renewed between two readings, and otherwise null.</summary>
    public static string? OfRenewals(IEnumerable<LeaseReading> earlier, IEnumerable<LeaseReading> later)
    {
        var earlierById = earlier.ToLookup(lease => lease.Id);
        var renewed = later.Where(lease => earlierById[lease.Id].Any(lease.IsRenewedSince)).ToList();
        var ids = string.Join(", ", renewed.Take(LeasesShownMax).Select(lease => $"{lease.Id:x16}"));
        var more = renewed.Count > LeasesShownMax ? $" and {renewed.Count - LeasesShownMax} more" : "";
        return renewed.Count == 0
            ? null
            : $"Leases are still being renewed on the source: {ids}{more}. It is not quiet, and a lock could get a "
                + "holder on each side, so the target stays closed. Stop all of the source's clients and run the "
                + "cut-over again.";
    }
}
