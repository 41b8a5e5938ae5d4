using Kvorum.Client;

namespace Kvorum.Orleans;

/// <summary>A silo's stored row. The property names are the stored format.</summary>
internal sealed record MemberRow(
    string Address, int Status, int ProxyPort, string? HostName, string? SiloName, string? RoleName, int UpdateZone,
    int FaultZone, DateTime StartTime, DateTime AliveTime, MemberRow.Suspicion[] Suspicions)
{
    public static Bytes Encode(MembershipEntry entry) => Rows.Encode(new MemberRow(
        entry.SiloAddress.ToParsableString(), (int)entry.Status, entry.ProxyPort, entry.HostName, entry.SiloName,
        entry.RoleName, entry.UpdateZone, entry.FaultZone, entry.StartTime, entry.IAmAliveTime,
        [.. (entry.SuspectTimes ?? []).Select(vote => new Suspicion(vote.Item1.ToParsableString(), vote.Item2))]));

    /// <summary>
    /// Decodes a silo's membership entry. Both the row and the separate heartbeat key store an <c>IAmAliveTime</c>. The
    /// later one is used, because the row's writer may have copied the time from an outdated read.
    /// </summary>
    public static MembershipEntry Decode(KeyValue item, KeyValue? heartbeat)
    {
        var row = Rows.Decode<MemberRow>(item);
        var heartbeatTime = heartbeat is null ? default : Rows.Decode<DateTime>(heartbeat);
        return new MembershipEntry
        {
            SiloAddress = SiloAddress.FromParsableString(row.Address),
            Status = (SiloStatus)row.Status,
            ProxyPort = row.ProxyPort,
            HostName = row.HostName!, // Null only if Orleans passed null.
            SiloName = row.SiloName!,
            RoleName = row.RoleName!,
            UpdateZone = row.UpdateZone,
            FaultZone = row.FaultZone,
            StartTime = row.StartTime,
            IAmAliveTime = heartbeatTime > row.AliveTime ? heartbeatTime : row.AliveTime,
            SuspectTimes =
                [.. row.Suspicions.Select(vote => Tuple.Create(SiloAddress.FromParsableString(vote.By), vote.Time))],
        };
    }

    internal sealed record Suspicion(string By, DateTime Time);
}
