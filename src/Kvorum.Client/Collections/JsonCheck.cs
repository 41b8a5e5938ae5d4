using System.Collections;
using System.Text.Json;

namespace Kvorum.Client;

/// <summary>
/// Detects data that a JSON round trip would lose. It serializes a value, deserializes the JSON into a copy, serializes
/// the copy, and compares the two serializations.
/// </summary>
/// <remarks>
/// Only two things are compared: the members that deserialization may fail to restore (see <see cref="JsonRisk"/>), and
/// any state that is absent from the JSON but was noted in the <c>JsonRecording</c> during serialization.
/// </remarks>
internal static class JsonCheck
{
    public const string Changed = "comes back changed. Give it a public setter or a constructor parameter, use a "
        + "type that JSON restores, or mark it [JsonIgnore].";

    /// <returns>
    /// A message that describes the first lost data and how to fix the type. Null if no loss was found, or if
    /// <c>recordCopy</c> returns null.
    /// </returns>
    public static string? FindLoss(JsonRecording value, Func<JsonRecording?> recordCopy)
    {
        var risks = value.Risks;
        var isAtRisk = value.Notes.Count > 0 || risks.Values.Any(risk => risk is not JsonRisk.Computed);

        // Serialize the deserialized copy twice, and ignore any member that differs between those two serializations.
        // Such a member changes by itself, for example because it reads the clock.
        return isAtRisk && recordCopy() is { } copy && Differences(value, copy, risks) is [_, ..] losses
            && recordCopy() is { } again
            ? losses.Except(Differences(copy, again, risks)).FirstOrDefault()
            : null;
    }

    private static List<string> Differences(JsonRecording one, JsonRecording other, Dictionary<string, JsonRisk> risks)
    {
        // Compare the documents as multisets of parsed elements, so that neither JSON escaping nor the order of a hash
        // table's items matters.
        var counts = new Dictionary<(string Path, string Text), int>();
        if (!one.Whole.AsSpan().SequenceEqual(other.Whole))
        {
            JsonDocumentOptions options = new() { MaxDepth = int.MaxValue, CommentHandling = JsonCommentHandling.Skip };
            using var first = JsonDocument.Parse(one.Whole, options);
            using var second = JsonDocument.Parse(other.Whole, options);
            Count(first.RootElement, "$", risks.GetValueOrDefault("$"), 1);
            Count(second.RootElement, "$", risks.GetValueOrDefault("$"), -1);
        }

        // Ignore objects that the value and its copy share, such as a logger, because other threads may modify them.
        var shared = other.Notes.Select(note => note.Content).OfType<object>()
            .ToHashSet(ReferenceEqualityComparer.Instance);
        return
        [
            .. one.Notes.Where(note => note.Content is null || !shared.Contains(note.Content)).Select(Summarize)
                .Except(other.Notes.Select(Summarize)).Select(note => note.Reason),
            .. counts.Where(leaf => leaf.Value is not 0).Select(leaf => $"{leaf.Key.Path} {Changed}"),
        ];

        void Count(JsonElement json, string path, JsonRisk risk, int step)
        {
            var children = json.ValueKind switch
            {
                JsonValueKind.Object => json.EnumerateObject().Where(member => member.Name is not ("$id" or "$ref"))
                    .Select(member => (member.Value, $".{member.Name}", risks.GetValueOrDefault(member.Name))),
                JsonValueKind.Array => json.EnumerateArray()
                    .Select((item, index) => (item, risk is JsonRisk.Order ? $"[{index}]" : "[*]", risk)),
                _ => null,
            };
            if (risk is not JsonRisk.None)
            {
                var leaf = (path, $"{json.ValueKind} {(children is null ? json.ToString() : "")}");
                counts[leaf] = counts.GetValueOrDefault(leaf) + step;
            }

            foreach (var (child, name, own) in children?.Where(child => child.Item3 is not JsonRisk.Computed) ?? [])
            {
                Count(child, path + name, own > risk ? own : risk, step);
            }
        }
    }

    private static (string Reason, string Summary) Summarize((string Reason, object? Content) note) =>
        (note.Reason, Summary(note.Content, depth: 2));

    /// <summary>
    /// Describes a value's items or public data as text, for comparison. It reads fields directly, because a getter may
    /// have side effects or depend on the clock.
    /// </summary>
    private static string Summary(object? value, int depth) => value switch
    {
        null or IConvertible or IFormattable => $"{value ?? "null"}",
        _ when depth is 0 => $"{value.GetType()}",
        ICollection items => string.Join(',', items.Cast<object?>().Select(item => Summary(item, depth - 1))),
        _ => value.GetType() + string.Concat(JsonMembers.DataFieldsOf(value.GetType())
            .Where(field => value is ValueType || field.IsPublic || field.Name[0] is '<')
            .Select(field => $",{Summary(field.GetValue(value), depth - 1)}")),
    };
}

/// <summary>
/// The way in which a JSON round trip may change a member, which determines how the member is compared. If several
/// members have the same JSON name, the highest of their enum values is used.
/// </summary>
internal enum JsonRisk
{
    /// <summary>The member has a public setter, so it is assumed to be restored.</summary>
    None,
    Content,

    /// <summary>
    /// The member contains a stack, so the order of its items is compared too, because a JSON round trip reverses a
    /// stack.
    /// </summary>
    Order,

    /// <summary>
    /// The member is not compared, because it is derived from other members or the clock, or is not serialized.
    /// </summary>
    Computed,
}
