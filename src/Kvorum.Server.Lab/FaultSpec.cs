using System.Text.Json;
using Kvorum.Server.Http;

namespace Kvorum.Server.Lab;

/// <summary>A validated request for a fault.</summary>
/// <param name="Fault">The fault, without its id and times.</param>
/// <param name="Duration">The duration; null for a fault that lasts until it is ended.</param>
internal readonly record struct FaultSpec(Fault Fault, TimeSpan? Duration)
{
    private const string SecondsExpected = "seconds, more than 0 and at most 86400, or null";

    /// <summary>Parses the body of <c>POST /lab/faults</c>.</summary>
    /// <exception cref="ProblemException">The body is invalid.</exception>
    public static FaultSpec Read(JsonElement root, IReadOnlyList<string> known, string owner)
    {
        JsonInput.CheckObject(root, "Body", "kind", "from", "to", "nodes", "amount", "seconds", "owner");
        var kinds = FaultKind.All.Where(kind => kind.Target is not FaultTarget.Groups).ToArray();
        var name = JsonInput.TextOf(JsonInput.Required(root, "kind", "Body"), "kind");
        var kind = Array.Find(kinds, kind => kind.Name == name) ?? throw new ProblemException(
            Problem.BadBody,
            $"kind: expected one of {string.Join(", ", kinds.Select(one => one.Name))}, found {Problem.Quote(name)}.");
        var isOnLinks = kind.Target is FaultTarget.Links;
        var fault = Empty(kind, root, owner) with
        {
            From = NamesOf(root, "from", isOnLinks, kind, known),
            To = NamesOf(root, "to", isOnLinks, kind, known),
            Nodes = NamesOf(root, "nodes", !isOnLinks, kind, known),
            Amount = AmountOf(root, kind),
        };
        if (isOnLinks && !fault.From.Any(from => fault.To.Any(to => to != from)))
        {
            throw JsonInput.Wrong("to", $"a node that is not in from ({string.Join(", ", fault.From)})");
        }

        if (kind == FaultKind.DropNext && fault.From.Count != 1)
        {
            throw JsonInput.Wrong("from", "one node, because each node counts its own drops");
        }

        return new FaultSpec(fault, DurationOf(root));
    }

    /// <summary>Parses the body of <c>POST /lab/partition</c>.</summary>
    /// <exception cref="ProblemException">The body is invalid.</exception>
    public static FaultSpec ReadPartition(JsonElement root, IReadOnlyList<string> known, string owner)
    {
        JsonInput.CheckObject(root, "Body", "groups", "seconds", "owner");
        var groups = FaultJson.GroupsOf(root);
        if (groups.Count < 2 || groups.Any(group => group.Count == 0))
        {
            throw JsonInput.Wrong("groups", """at least two, with a node in each, such as [["n1"],["n2","n3"]]""");
        }

        var names = groups.SelectMany(group => group).ToArray();
        RequireKnown("groups", names, known);
        if (names.GroupBy(name => name).FirstOrDefault(group => group.Count() > 1) is { } twice)
        {
            throw new ProblemException(Problem.BadBody, $"groups: expected each node once, found '{twice.Key}' twice.");
        }

        return new FaultSpec(
            Empty(FaultKind.Partition, root, owner) with
            {
                Groups = [.. groups.Select(group => group.Order(StringComparer.Ordinal).ToArray())],
            },
            DurationOf(root));
    }

    /// <summary>Parses the optional body of <c>POST /lab/nodes/{name}/{action}</c>.</summary>
    /// <exception cref="ProblemException">The body is invalid.</exception>
    public static FaultSpec ReadOn(string node, FaultKind kind, JsonElement? root, string owner)
    {
        if (root is { } body)
        {
            JsonInput.CheckObject(body, "Body", "seconds", "owner");
        }

        return new FaultSpec(
            Empty(kind, root, owner) with { Nodes = [node] }, root is { } given ? DurationOf(given) : null);
    }

    private static TimeSpan? DurationOf(JsonElement root) => FaultJson.NumberOf(root, "seconds", SecondsExpected) switch
    {
        null => null,
        > 0 and <= LabLimits.SecondsMax and var seconds => TimeSpan.FromSeconds(seconds),
        _ => throw JsonInput.Wrong("seconds", SecondsExpected),
    };

    private static Fault Empty(FaultKind kind, JsonElement? root, string owner) => new()
    {
        Id = "",
        Kind = kind,
        Owner = OwnerOf(root) ?? owner,
        Started = default,
    };

    private static string? OwnerOf(JsonElement? root)
    {
        if (root?.TryGetProperty("owner", out var owner) != true || owner.ValueKind is JsonValueKind.Null)
        {
            return null;
        }

        var text = JsonInput.TextOf(owner, "owner").Trim();
        return text.Length is > 0 and <= LabLimits.OwnerCharactersMax && !text.Any(char.IsControl)
            ? text
            : throw JsonInput.Wrong("owner",
                $"1 to {LabLimits.OwnerCharactersMax} characters that identify the requester");
    }

    private static IReadOnlyList<string> NamesOf(
        JsonElement root, string property, bool applies, FaultKind kind, IReadOnlyList<string> known)
    {
        var names = FaultJson.NamesOf(root, property);
        if (names.Count > 0 != applies)
        {
            throw JsonInput.Wrong(
                property, applies ? $"node names for '{kind.Name}'" : $"none with '{kind.Name}'");
        }

        RequireKnown(property, names, known);
        return [.. names.Distinct().Order(StringComparer.Ordinal)];
    }

    private static void RequireKnown(string property, IEnumerable<string> names, IReadOnlyList<string> known)
    {
        if (names.FirstOrDefault(name => !known.Contains(name)) is { } unknown)
        {
            throw new ProblemException(
                Problem.BadBody,
                $"{property}: expected node names ({string.Join(", ", known)}), found {Problem.Quote(unknown)}.");
        }
    }

    private static double? AmountOf(JsonElement root, FaultKind kind)
    {
        var expected = kind.Amount is { } rule ? rule.Expected : $"none with '{kind.Name}'";
        var amount = FaultJson.NumberOf(root, "amount", expected) ?? kind.Amount?.Default;
        return (amount, kind.Amount) switch
        {
            (null, null) => null,
            ({ } number, { } limits) when limits.Holds(number) => number,
            _ => throw JsonInput.Wrong("amount", expected),
        };
    }
}
