using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>
/// Diagnoses risky configurations: high latency, clock skew, mixed versions, plaintext, and an even number of voters.
/// </summary>
internal static class SettingFindings
{
    /// <summary>
    /// The longest acceptable round trip, in percent of the election timeout: 30% (300 ms with the default timeout),
    /// plus a margin for measurement error.
    /// </summary>
    private const int RoundTripPercentMax = 32;

    private static readonly TimeSpan ClocksApartMax = TimeSpan.FromSeconds(1);

    public static IEnumerable<Finding> Of(Checkup checkup) =>
        new[] { Latency(checkup), Clocks(checkup), Versions(checkup), ClearText(checkup), Voters(checkup) }
            .OfType<Finding>();

    private static Finding? Latency(Checkup checkup)
    {
        // Prefer the round-trip times of a node that was leader, in the same term, in both of the checkup's status
        // probes. High latency can cause repeated elections, so there may be no such node. In that case, use the times
        // that any node measured when it was leader.
        var leader = checkup.Responding.FirstOrDefault(
            node => node.IsLasting(report => report.IsLeader && report.Term == node.Now.Term));
        var timeoutMs = checkup.Responding.Select(node => node.Now.ElectionTimeoutMs).Where(ms => ms > 0)
            .DefaultIfEmpty().Min();
        var (from, to, roundTripMs) = (leader is null ? checkup.Responding : [leader])
            .SelectMany(node => node.Now.PeerRoundTripsMs.Select(peer => (node.Name, peer.Key, Ms: Math.Min(
                peer.Value, leader?.Before?.PeerRoundTripsMs.GetValueOrDefault(peer.Key, peer.Value) ?? peer.Value))))
            .DefaultIfEmpty().MaxBy(link => link.Ms);
        return Latency(from, to, roundTripMs, timeoutMs);
    }

    public static Finding? Latency(string from, string to, long roundTripMs, long timeoutMs)
    {
        if (roundTripMs * 100 <= timeoutMs * RoundTripPercentMax)
        {
            return null;
        }

        var advisedMs = ((roundTripMs / 100) + 1) * 500; // Five round trips, rounded up.
        return new Finding(
            Severity.Weak, "high-latency",
            $"A round trip between {from} and {to} takes {roundTripMs} ms, too long for an election timeout of "
                + $"{timeoutMs} ms. Elections, readiness checks and requests may time out.",
            $"Restart the nodes one by one with --election-timeout {advisedMs}ms --heartbeat-interval "
                + $"{advisedMs / 10}ms --request-timeout {Math.Max(5_000, 5 * advisedMs)}ms, and raise the timeouts "
                + "of clients and probes to match.")
        {
            Nodes = [from, to],
        };
    }

    private static Finding? Clocks(Checkup checkup)
    {
        var clocks = checkup.Responding
            .Select(node => (node.Name, Report: Quicker(node)))
            .Where(node => node.Report.ClockOffset is not null)
            .Select(node => (node.Name, Offset: node.Report.ClockOffset ?? default, Error: node.Report.RoundTrip / 2))
            .OrderBy(node => node.Offset)
            .ToArray();
        if (clocks.Length < 2)
        {
            return null;
        }

        var slowest = clocks[0];
        var fastest = clocks[^1];
        var apart = fastest.Offset - slowest.Offset;
        var error = fastest.Error + slowest.Error;
        return apart - error <= ClocksApartMax
            ? null
            : new Finding(
                Severity.Advice, "clocks-apart",
                $"The clock of {fastest.Name} is {apart.TotalSeconds:0.0} s ahead of {slowest.Name} "
                    + $"(±{error.TotalSeconds:0.000} s). This affects log timestamps and the expiry of tokens and "
                    + "certificates, but not elections, leases or data.",
                "Synchronize all machines with the same time source (NTP, chrony).")
            {
                Nodes = [slowest.Name, fastest.Name],
            };
    }

    /// <summary>Returns the probe with the shorter round trip, whose clock offset is more accurate.</summary>
    private static NodeReport Quicker(NodeCheckup node) =>
        node.Before is { Problem: null } before && before.RoundTrip < node.Now.RoundTrip ? before : node.Now;

    private static Finding? Versions(Checkup checkup)
    {
        var versions = checkup.Responding.Where(node => node.Now.Version.Length > 0)
            .GroupBy(node => node.Now.Version)
            .OrderBy(group => group.Key, StringComparer.Ordinal)
            .Select(group => $"{group.Key} on {string.Join(", ", group.Select(node => node.Name))}")
            .ToArray();
        return versions.Length < 2
            ? null
            : new Finding(
                Severity.Advice, "versions-differ", $"The nodes run different versions: {string.Join("; ", versions)}.",
                "Upgrade the nodes to the same version one at a time, waiting for each to become healthy.");
    }

    private static Finding? ClearText(Checkup checkup)
    {
        var urls = (checkup.Membership?.Members ?? [])
            .SelectMany(member => member.ClientUrls.Append(member.PeerUrl).OfType<string>())
            .Distinct()
            .Where(text => Uri.TryCreate(text, UriKind.Absolute, out var url)
                && url is { Scheme: "http", IsLoopback: false })
            .ToArray();
        return urls.Length == 0
            ? null
            : new Finding(
                Severity.Advice, "clear-text",
                $"Anyone on the network can read and modify traffic to these URLs: {string.Join(", ", urls)}.",
                "Use https:// URLs with certificates (docs/guide/server.md, \"TLS\"), or a private network.");
    }

    private static Finding? Voters(Checkup checkup)
    {
        MemberReport[] members = [.. checkup.Membership?.Members ?? []];
        var voters = members.Count(member => member.Kind == "voter");
        var isChanging = members.Any(member => member.Kind is "joining" or "leaving");
        return voters == 0 || voters % 2 == 1 || isChanging
            ? null
            : new Finding(
                Severity.Advice, "even-voters",
                $"{voters} voters tolerate no more failures than {voters - 1}, and add one more node that can fail.",
                "Add a voter ('kvorum member add') or remove one ('kvorum member remove').");
    }
}
