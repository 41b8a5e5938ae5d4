using System.Globalization;
using System.Text.Json;
using Kvorum.Server.Rest;

namespace Kvorum.Server.Lab;

/// <summary>Faults in requests and answers.</summary>
internal static class FaultJson
{
    private static readonly string[] Names =
    [
        "id", "kind", "from", "to", "nodes", "groups", "amount", "text", "owner", "started", "until", "ended", "missed",
    ];

    /// <summary>Into the object that is open.</summary>
    public static void Write(Utf8JsonWriter json, Fault fault)
    {
        json.WriteString("id"u8, fault.Id);
        json.WriteString("kind"u8, fault.Kind.Name);
        WriteTarget(json, fault);
        if (fault.Amount is { } amount)
        {
            json.WriteNumber("amount"u8, amount);
        }
        else
        {
            json.WriteNull("amount"u8);
        }

        json.WriteString("text"u8, fault.Text);
        json.WriteString("owner"u8, fault.Owner);
        json.WriteString("started"u8, TimeText(fault.Started));
        json.WriteString("until"u8, fault.Until is { } until ? TimeText(until) : null);
    }

    public static void WriteTarget(Utf8JsonWriter json, Fault fault)
    {
        WriteNames(json, "from", fault.From);
        WriteNames(json, "to", fault.To);
        WriteNames(json, "nodes", fault.Nodes);
        if (fault.Groups.Count > 0)
        {
            json.WriteStartArray("groups"u8);
            foreach (var group in fault.Groups)
            {
                json.WriteStartArray();
                WriteValues(json, group);
            }

            json.WriteEndArray();
        }
    }

    /// <summary>Everything one node knows, for another.</summary>
    /// <param name="now">What this node's clock shows, by which the faults end.</param>
    public static void WriteBook(Utf8JsonWriter json, IReadOnlyList<Fault> faults, DateTimeOffset now)
    {
        json.WriteString("now"u8, TimeText(now));
        json.WriteStartArray("faults"u8);
        foreach (var fault in faults)
        {
            json.WriteStartObject();
            Write(json, fault);
            json.WriteBoolean("ended"u8, fault.HasEnded);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    /// <summary>
    /// What <see cref="WriteBook"/> wrote; kinds that this version does not know are left out. A fault lasts as long
    /// here as there, however much the clocks differ.
    /// </summary>
    /// <param name="now">What this node's clock shows.</param>
    /// <exception cref="ProblemException">It is none of ours.</exception>
    public static IReadOnlyList<Fault> ReadBook(JsonElement root, DateTimeOffset now)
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

    public static void WriteNames(Utf8JsonWriter json, string property, IEnumerable<string> names)
    {
        json.WriteStartArray(property);
        WriteValues(json, names);
    }

    /// <summary>A list of strings, or nothing where the property is missing or null.</summary>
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
            ? [.. list.EnumerateArray().Select(name => TextOf(name, where))]
            : throw JsonInput.Wrong(where, $"a list of at most {ServerLimits.MembersMax} node names");

    public static string TextOf(JsonElement element, string where) =>
        element.ValueKind is JsonValueKind.String
            ? System.Text.Encoding.UTF8.GetString(JsonInput.BytesOf(element, where))
            : throw JsonInput.Wrong(where, "a string");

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
        if (FaultKind.Find(TextOf(JsonInput.Required(element, "kind", "faults"), "kind")) is not { } kind)
        {
            return null;
        }

        return new Fault
        {
            Id = TextOf(JsonInput.Required(element, "id", "faults"), "id"),
            Kind = kind,
            From = NamesOf(element, "from"),
            To = NamesOf(element, "to"),
            Nodes = NamesOf(element, "nodes"),
            Groups = GroupsOf(element),
            Amount = NumberOf(element, "amount", "a number"),
            Owner = TextOf(JsonInput.Required(element, "owner", "faults"), "owner"),
            Started = TimeOf(element, "started") ?? throw JsonInput.Wrong("started", "a time"),
            Until = TimeOf(element, "until"),
            HasEnded = element.TryGetProperty("ended", out var ended) && ended.ValueKind is JsonValueKind.True,
        };
    }

    /// <exception cref="ProblemException">It is no list of lists.</exception>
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

    private static string TimeText(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    private static void WriteValues(Utf8JsonWriter json, IEnumerable<string> names)
    {
        foreach (var name in names)
        {
            json.WriteStringValue(name);
        }

        json.WriteEndArray();
    }
}
