using System.Text.Json;
using Kvorum.Server.Http;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Lab;

/// <summary>Converts faults to and from JSON.</summary>
internal static class FaultJson
{
    private static readonly string[] Names =
    [
        "id", "kind", "from", "to", "nodes", "groups", "amount", "text", "owner", "started", "until", "ended", "missed",
    ];

    public static LabFault ReportOf(Fault fault) => new(
        fault.Id, fault.Kind.Name, fault.From, fault.To, fault.Nodes, fault.Groups.Count > 0 ? fault.Groups : null,
        fault.Amount, fault.Text, fault.Owner, fault.Started, fault.Until);

    /// <summary>
    /// Parses a <see cref="LabState"/>, skipping unknown kinds of faults. Expiry times are adjusted for the difference
    /// between the two nodes' clocks.
    /// </summary>
    /// <param name="now">This node's current time.</param>
    /// <exception cref="ProblemException">The JSON is not a valid list of faults.</exception>
    public static IReadOnlyList<Fault> ReadState(JsonElement root, DateTimeOffset now)
    {
        var faults = JsonInput.Required(root, "faults", "Body");
        if (faults.ValueKind is not JsonValueKind.Array
            || faults.GetArrayLength() > LabLimits.FaultsMax + LabLimits.EndedMax)
        {
            throw JsonInput.Wrong("faults", $"at most {LabLimits.FaultsMax + LabLimits.EndedMax} faults");
        }

        var ahead = TimeOf(root, "now") is { } theirs ? now - theirs : TimeSpan.Zero;
        return
        [
            .. faults.EnumerateArray().Select(Read).OfType<Fault>()
                .Select(fault => fault with { Until = fault.Until + ahead }),
        ];
    }

    /// <summary>Reads a property as a list of node names; empty if the property is missing or null.</summary>
    public static IReadOnlyList<string> NamesOf(JsonElement element, string property)
    {
        if (!element.TryGetProperty(property, out var list) || list.ValueKind is JsonValueKind.Null)
        {
            return [];
        }

        return NamesIn(list, property);
    }

    public static IReadOnlyList<string> NamesIn(JsonElement list, string where) =>
        list.ValueKind is JsonValueKind.Array && list.GetArrayLength() <= ServerLimits.MembersMax
        && list.EnumerateArray().All(name => name.ValueKind is JsonValueKind.String)
            ? [.. list.EnumerateArray().Select(name => JsonInput.TextOf(name, where))]
            : throw JsonInput.Wrong(where, $"a list of at most {ServerLimits.MembersMax} node names");

    public static double? NumberOf(JsonElement element, string property, string expected)
    {
        if (!element.TryGetProperty(property, out var number) || number.ValueKind is JsonValueKind.Null)
        {
            return null;
        }

        return number.ValueKind is JsonValueKind.Number && number.TryGetDouble(out var found)
            ? found
            : throw JsonInput.Wrong(property, expected);
    }

    private static Fault? Read(JsonElement element)
    {
        JsonInput.CheckObject(element, "faults", Names);
        if (FaultKind.Find(JsonInput.TextOf(JsonInput.Required(element, "kind", "faults"), "kind")) is not { } kind)
        {
            return null;
        }

        return new Fault
        {
            Id = JsonInput.TextOf(JsonInput.Required(element, "id", "faults"), "id"),
            Kind = kind,
            From = NamesOf(element, "from"),
            To = NamesOf(element, "to"),
            Nodes = NamesOf(element, "nodes"),
            Groups = GroupsOf(element),
            Amount = NumberOf(element, "amount", "a number"),
            Owner = JsonInput.TextOf(JsonInput.Required(element, "owner", "faults"), "owner"),
            Started = TimeOf(element, "started") ?? throw JsonInput.Wrong("started", "a time"),
            Until = TimeOf(element, "until"),
            HasEnded = element.TryGetProperty("ended", out var ended) && ended.ValueKind is JsonValueKind.True,
        };
    }

    /// <exception cref="ProblemException">"groups" is not a list of lists of names.</exception>
    public static IReadOnlyList<IReadOnlyList<string>> GroupsOf(JsonElement element)
    {
        if (!element.TryGetProperty("groups", out var groups))
        {
            return [];
        }

        return groups.ValueKind is JsonValueKind.Array && groups.GetArrayLength() <= ServerLimits.MembersMax
            ? [.. groups.EnumerateArray().Select(group => NamesIn(group, "groups"))]
            : throw JsonInput.Wrong("groups", "a list of groups, each a list of node names");
    }

    private static DateTimeOffset? TimeOf(JsonElement element, string property)
    {
        if (!element.TryGetProperty(property, out var text) || text.ValueKind is JsonValueKind.Null)
        {
            return null;
        }

        return text.ValueKind is JsonValueKind.String && text.TryGetDateTimeOffset(out var time)
            ? time
            : throw JsonInput.Wrong(property, "a time such as 2026-01-31T12:00:00.000Z");
    }
}
