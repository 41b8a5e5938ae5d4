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
    /// <returns>
    /// A message that describes the first lost data and how to fix the type. Null if no loss was found, or if
    /// <c>recordCopy</c> returns null.
    /// </returns>
    public static string? FindLoss(JsonRecording value, Func<JsonRecording?> recordCopy)
    {
        var isAtRisk = value.Notes.Count > 0 || value.Risks.Values.Any(risk => risk is not JsonRisk.Computed);

        // Serialize the deserialized copy twice, and ignore any member that differs between those two serializations.
        // Such a member changes by itself, for example because it reads the clock.
        return isAtRisk && recordCopy() is { } copy && Differences(value, copy, value) is [_, ..] losses
            && recordCopy() is { } again
            ? losses.Except(Differences(copy, again, value)).FirstOrDefault()
            : null;
    }

    /// <summary>
    /// Describes a value's items or public data as text, for comparison. It reads fields directly, because a getter may
    /// have side effects or depend on the clock.
    /// </summary>
    public static string Summary(object? value, int depth) => value switch
    {
        null or IConvertible or IFormattable => $"{value ?? "null"}",
        _ when depth is 0 => $"{value.GetType()}",
        ICollection items => string.Join(',', items.Cast<object?>().Select(item => Summary(item, depth - 1))),
        _ => value.GetType() + string.Concat(JsonMembers.DataFieldsOf(value.GetType())
            .Where(field => value is ValueType || field.IsPublic || field.Name[0] is '<')
            .Select(field => $",{Summary(field.GetValue(value), depth - 1)}")),
    };

    /// <param name="value">The recording of the original, which gives the members' risks and declarations.</param>
    private static List<string> Differences(JsonRecording one, JsonRecording other, JsonRecording value)
    {
        var risks = value.Risks;
        var declarations = new Lazy<Dictionary<string, string>>(() => value.Reads
            .OrderBy(read => read.Member.Set is not null).DistinctBy(read => read.Member.Name)
            .ToDictionary(read => read.Member.Name, read => read.Declaration));

        // Compare the documents as multisets of parsed elements, so that neither JSON escaping nor the order of a hash
        // table's items matters.
        var counts = new Dictionary<(string Path, string Text, string? Member, JsonRisk Risk), int>();
        if (!one.Whole.AsSpan().SequenceEqual(other.Whole))
        {
            JsonDocumentOptions options = new() { MaxDepth = int.MaxValue, CommentHandling = JsonCommentHandling.Skip };
            using var first = JsonDocument.Parse(one.Whole, options);
            using var second = JsonDocument.Parse(other.Whole, options);
            Count(first.RootElement, "$", member: null, risks.GetValueOrDefault("$"), 1);
            Count(second.RootElement, "$", member: null, risks.GetValueOrDefault("$"), -1);
        }

        // Ignore objects that the value and its copy share, such as a logger, because other threads may modify them.
        var shared = other.Notes.Select(note => note.Content).OfType<object>()
            .ToHashSet(ReferenceEqualityComparer.Instance);
        return
        [
            .. one.Notes.Where(note => note.Content is null || !shared.Contains(note.Content)).Select(Summarize)
                .Except(other.Notes.Select(Summarize)).Select(note => note.Reason),
            .. counts.Where(leaf => leaf.Value is not 0).Select(leaf => leaf.Key).Select(leaf =>
                (leaf.Member is null ? "" : $"{declarations.Value.GetValueOrDefault(leaf.Member, leaf.Member)} at ")
                + $"{leaf.Path} {(leaf.Risk is JsonRisk.Order ? JsonRemedies.Reordered : JsonRemedies.Changed)}"),
        ];

        // 'member' is the JSON name of the member that puts this element at risk; null for the root.
        void Count(JsonElement json, string path, string? member, JsonRisk risk, int step)
        {
            var children = json.ValueKind switch
            {
                JsonValueKind.Object => json.EnumerateObject().Where(child => child.Name is not ("$id" or "$ref"))
                    .Select(child => (child.Value, $".{child.Name}", risks.GetValueOrDefault(child.Name))),
                JsonValueKind.Array => json.EnumerateArray()
                    .Select((item, index) => (item, risk is JsonRisk.Order ? $"[{index}]" : "[*]", risk)),
                _ => null,
            };
            if (risk is not JsonRisk.None)
            {
                var leaf = (path, $"{json.ValueKind} {(children is null ? json.ToString() : "")}", member, risk);
                counts[leaf] = counts.GetValueOrDefault(leaf) + step;
            }

            foreach (var (child, name, own) in children?.Where(child => child.Item3 is not JsonRisk.Computed) ?? [])
            {
                Count(child, path + name, own > risk ? name[1..] : member, own > risk ? own : risk, step);
            }
        }
    }

    private static (string Reason, string Summary) Summarize((string Reason, object? Content) note) =>
        (note.Reason, Summary(note.Content, depth: 2));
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
