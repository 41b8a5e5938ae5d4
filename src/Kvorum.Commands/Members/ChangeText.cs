using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Members;

/// <summary>Formats membership changes as text and JSON.</summary>
internal static class ChangeText
{
    /// <summary>
    /// Describes the voters after a change, such as "voters n1, n2, n3 (quorum 2, 1 may fail)"; null if the response
    /// does not contain them.
    /// </summary>
    public static string? Plan(byte[] response) =>
        PlanIn(response) is { } plan ? Voters(plan.VotersAfter, plan.QuorumAfter, plan.FailuresToleratedAfter) : null;

    /// <summary>Whether the node was already a voter before the requested change.</summary>
    public static bool VotedBefore(byte[] response, string node) =>
        PlanIn(response)?.VotersBefore.Contains(node) == true;

    public static string Voters(MembersReport report) => Voters(report.Voters, report.Quorum, report.FailuresTolerated);

    /// <summary>Formats a number with thousands separators.</summary>
    public static string Number(ulong number) => number.ToString("N0", CultureInfo.InvariantCulture);

    /// <summary>
    /// Formats a node's response to a membership change as JSON. If <paramref name="membersAfter"/> is given, its
    /// fields replace the membership fields of the response.
    /// </summary>
    public static string Json(byte[] response, byte[]? membersAfter = null)
    {
        var document = NodeResponse.Read<JsonObject>(response);
        if (membersAfter is not null)
        {
            foreach (var (name, value) in NodeResponse.Read<JsonObject>(membersAfter))
            {
                document[name] = value?.DeepClone();
            }
        }

        return Pretty(document);
    }

    /// <summary>
    /// Formats a response with the snake_case names that all commands use, such as <c>client_urls</c>.
    /// </summary>
    private static string Pretty(JsonNode document) =>
        OutputFormat.Document(Renamed(document)!); // Renamed returns null only for a null argument.

    private static ChangePlan? PlanIn(byte[] response)
    {
        try
        {
            return ServerJson.Read<ChangePlan>(response);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static JsonNode? Renamed(JsonNode? node) => node switch
    {
        JsonObject members => new JsonObject(members.Select(member => KeyValuePair.Create(
            JsonNamingPolicy.SnakeCaseLower.ConvertName(member.Key), Renamed(member.Value)))),
        JsonArray items => new JsonArray([.. items.Select(Renamed)]),
        _ => node?.DeepClone(),
    };

    private static string Voters(IEnumerable<string> names, int quorum, int tolerated) =>
        $"voters {string.Join(", ", names)} (quorum {quorum}, {(tolerated == 0 ? "none" : $"{tolerated}")} may fail)";
}
