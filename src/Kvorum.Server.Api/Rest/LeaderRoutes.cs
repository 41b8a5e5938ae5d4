using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Shows the leader and transfers leadership: <c>/v1/leader</c>.</summary>
internal sealed class LeaderRoutes(MemberDirectory directory)
{
    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/leader", Access.User, GetAsync),
        new(Verbs.Post, "/v1/leader", Access.Root, PostAsync),
    ];

    private Task GetAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        return RespondAsync(http);
    }

    private async Task PostAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var to = await ReadTargetAsync(http).ConfigureAwait(false);
        if (to is null || to != directory.Status.Leader)
        {
            await TransferAsync(to, http).ConfigureAwait(false);
            // Wait for this node to catch up with the cluster, so that the response names the new leader.
            await ClientRequest.Of(http).TryCatchUpAsync().ConfigureAwait(false);
        }

        await RespondAsync(http).ConfigureAwait(false);
    }

    private async Task TransferAsync(ulong? to, HttpContext http)
    {
        var before = directory.Status.Leader;
        try
        {
            await ClientRequest.Of(http).TransferLeadershipAsync(to).ConfigureAwait(false);
        }
        catch (OutcomeUnknownException) when (directory.Status.Leader is { } leader)
        {
            // The transfer's outcome is unknown, so decide whether it succeeded by checking who the leader is now. A
            // failed transfer is harmless.
            if (to is null ? leader == before : leader != to)
            {
                throw new ProblemException(Problem.NotTakenOver, DescribeFailedTransfer(to, leader, leader == before));
            }
        }
    }

    private string DescribeFailedTransfer(ulong? to, ulong leader, bool isSameLeader)
    {
        var status = directory.Status;
        var behind = "";
        foreach (var member in status.Members)
        {
            if (member.Node == to && status.Role is NodeRole.Leader && member.Match < status.LastLogIndex)
            {
                behind = $"; it is {status.LastLogIndex - member.Match} entries behind";
            }
        }

        return $"{(to is { } node ? directory.NameOf(node) : "Another voter")} did not take over in time{behind}. "
            + $"{directory.NameOf(leader)} {(isSameLeader ? "remains the leader" : "became leader instead")}.";
    }

    /// <summary>
    /// Returns the id of the node that a body such as <c>{"to": "n2"}</c> names; null if the body is missing or names
    /// no node.
    /// </summary>
    private async Task<ulong?> ReadTargetAsync(HttpContext http)
    {
        if (http.Request.ContentType is null && http.Request.ContentLength is null or 0)
        {
            return null;
        }

        using var document = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        JsonInput.CheckObject(document.RootElement, "Body", "to");
        if (!document.RootElement.TryGetProperty("to", out var property)
            || property.ValueKind is System.Text.Json.JsonValueKind.Null)
        {
            return null;
        }

        var name = property.ValueKind is System.Text.Json.JsonValueKind.String
            ? System.Text.Encoding.UTF8.GetString(JsonInput.BytesOf(property, "to"))
            : throw JsonInput.Wrong("to", "the name of a voter, or null");
        await ClientRequest.Of(http).CatchUpAsync().ConfigureAwait(false);
        return directory.Find(name)?.Node ?? throw new ProblemException(
            Problem.MemberNotFound, $"to: expected the name of a member, found {Problem.Quote(name)}.");
    }

    /// <summary>
    /// Returns the connected voter with the highest leader priority, if that exceeds the leader's; otherwise null.
    /// </summary>
    private static ulong? Preferred(NodeStatus status)
    {
        var priority = status.Members.FirstOrDefault(member => member.Node == status.Leader).LeaderPriority;
        return status.Members.Where(member => member is { IsVoter: true, IsConnected: true })
            .Where(member => member.LeaderPriority > priority).OrderByDescending(member => member.LeaderPriority)
            .Select(member => (ulong?)member.Node).FirstOrDefault();
    }

    private Task RespondAsync(HttpContext http)
    {
        var status = directory.Status;
        return JsonResponse.SendAsync(http, new LeaderReport(
            status.Leader is { } leader ? directory.NameOf(leader) : null, status.Term,
            status.Leader is { } found ? directory.ClientUrlOf(found, http.Request) : null,
            Preferred(status) is { } preferred ? directory.NameOf(preferred) : null));
    }
}
