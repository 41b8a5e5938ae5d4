using System.Text.Json;
using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Kvorum.Server.Documents;

/// <param name="Kind">"voter", "joining", "learner" or "leaving".</param>
/// <param name="LeaderPriority">Null when the responding node does not know it.</param>
/// <param name="Replaces">The member that this learner will replace.</param>
/// <param name="EntriesBehind">
/// The member's replication lag in log entries. Only the leader reports it and the match index.
/// </param>
internal sealed record MemberReport(
    string Name, string Id, string Kind, bool IsLeader, string? PeerUrl, IReadOnlyList<string> ClientUrls,
    bool IsConnected, bool MayVote,
    [property: JsonIgnore(Condition = WhenWritingNull)] int? LeaderPriority = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Replaces = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] ulong? MatchIndex = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] ulong? EntriesBehind = null);

/// <summary>The membership as one node knows it: the response of <c>GET /v1/members</c>.</summary>
/// <param name="Removed">The ids of former members; only the peer port reports them.</param>
internal sealed record MembersReport(
    string ClusterId, string Node, string? Leader, ulong Term, int Quorum, int FailuresTolerated,
    IReadOnlyList<MemberReport> Members,
    [property: JsonIgnore(Condition = WhenWritingNull)] IReadOnlyList<string>? Removed = null,
    bool ChangeInProgress = false)
{
    [JsonIgnore]
    public IEnumerable<string> Voters =>
        Members.Where(member => member.Kind is "voter" or "leaving").Select(member => member.Name);

    public MemberReport? Find(string name) => Members.FirstOrDefault(member => member.Name == name);

    /// <exception cref="FormatException">The response is not from a Kvorum node.</exception>
    public static MembersReport Parse(byte[] body)
    {
        try
        {
            var report = ServerJson.Read<MembersReport>(body);
            return report.Members.Any(member => member is null) ? throw new JsonException() : report;
        }
        catch (JsonException e)
        {
            throw new FormatException(
                "The response is not a member list: is the endpoint a Kvorum node of this version?", e);
        }
    }
}

/// <summary>
/// The first fields of the response to a membership change. In the response, they are followed by the fields of
/// <c>ChangePlan</c> and by the membership.
/// </summary>
internal sealed record ChangeResult(
    string? Name = null, string? Id = null, bool DryRun = false, bool Allowed = true, string? Refusal = null);

/// <summary>
/// The voters and quorum that a membership change results in. The response to a refused change has these fields too.
/// </summary>
internal sealed record ChangePlan(
    IReadOnlyList<string> VotersBefore, IReadOnlyList<string> VotersAfter, int QuorumAfter, int FailuresToleratedAfter);
