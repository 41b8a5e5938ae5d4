using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks invariant S1: in a healthy cluster, a member may stay above its storage quota, or keep its NOSPACE alarm,
/// only because of live data. History that could be compacted must never be the cause.
/// </summary>
internal sealed class SpaceInvariants(CoverageCounters coverage) : WorldObserver
{
    /// <param name="members">The status of every member, taken while there are no faults or writes.</param>
    /// <returns>A description of the unresolved problem, or null.</returns>
    public static string? Check(IReadOnlyList<NodeStatus> members)
    {
        foreach (var member in members)
        {
            if (member.DataBytes > member.EngineBytesMax && member.CompactedRevision < member.Revision
                && member.LiveBytes <= member.EngineBytesMax)
            {
                return $"Node {member.Node} keeps {member.HistoryBytes} bytes of history above its quota.";
            }

            foreach (var alarm in member.Alarms)
            {
                var owner = members.FirstOrDefault(other => other.Node == alarm.Node);
                if (owner is null
                    ? member.Members.All(other => other.Node != alarm.Node)
                    : owner.LiveBytes <= owner.EngineBytesMax / 10 * 9)
                {
                    return $"The alarm of node {alarm.Node} stands, although it has room or is no member.";
                }
            }
        }

        return null;
    }

    public override void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
        foreach (ref readonly var entry in entries)
        {
            if (entry.Kind is EntryKind.Command && CommandCodec.TryDecode(entry.Payload, out var command))
            {
                coverage.ReachIf(command is Compact { IsTrim: true }, "space.history.trimmed");
                coverage.ReachIf(command is SetAlarm { IsRaised: true }, "space.alarm.raised");
                coverage.ReachIf(command is SetAlarm { IsRaised: false }, "space.alarm.cleared");
            }
        }
    }
}
