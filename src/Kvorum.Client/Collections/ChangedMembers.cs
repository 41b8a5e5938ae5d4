using System.Collections;
using System.Reflection;
using System.Text.Json;

namespace Kvorum.Client;

/// <summary>
/// Finds the members of a value that differ after a serialization round trip. Unlike <c>JsonCheck</c>, which skips the
/// members that it assumes deserialization restores, this class compares all members.
/// </summary>
internal static class ChangedMembers
{
    /// <summary>How deeply private fields are compared. Anything nested more deeply is treated as changed.</summary>
    private const int StateDepthMax = 6;

    /// <param name="recordAgain">
    /// Serializes the deserialized copy a second time. Members that differ between the two runs, such as the current
    /// time, are not reported.
    /// </param>
    /// <returns>The paths of the outermost members that differ, without dictionary keys and array indexes.</returns>
    public static string[] Find(JsonRecording value, JsonRecording copy, Func<JsonRecording> recordAgain)
    {
        if (value.Whole.AsSpan().SequenceEqual(copy.Whole))
        {
            return [];
        }

        var owners = value.Reads.ToLookup(read => read.Name, read => read.ComputedFrom);
        var copies = copy.Reads.ToLookup(read => read.Name, read => read.ComputedFrom);
        var names = owners.Concat(copies).Select(member => member.Key).ToHashSet();

        // Do not compare a computed property if the private fields of its object survived the round trip. Any
        // difference in the property then comes from the clock, from ignored members, or from other members, which are
        // compared separately.
        var exempt = names.Where(name => owners[name].Zip(copies[name], HaveSamePrivateState).All(isSame => isSame))
            .Concat(value.OmittedFields).Concat(copy.OmittedFields).ToHashSet();
        var changed = Differences(value, copy, names, exempt);
        if (changed.Count > 0)
        {
            changed.ExceptWith(Differences(copy, recordAgain(), names, exempt));
        }

        return [.. changed.Where(IsOutermost)];

        bool IsOutermost(string path) => !changed.Any(outer => path.StartsWith($"{outer}.", StringComparison.Ordinal));
    }

    private static HashSet<string> Differences(
        JsonRecording one, JsonRecording other, HashSet<string> names, HashSet<string> exempt)
    {
        // Compare the documents as multisets of parsed elements, so that neither JSON escaping nor the order of a hash
        // table's items matters.
        var counts = new Dictionary<(string Member, string Path, JsonValueKind Kind, string Text), int>();
        JsonDocumentOptions options = new() { MaxDepth = int.MaxValue, CommentHandling = JsonCommentHandling.Skip };
        using var first = JsonDocument.Parse(one.Whole, options);
        using var second = JsonDocument.Parse(other.Whole, options);
        Count(first.RootElement, "$", "$", 1);
        Count(second.RootElement, "$", "$", -1);
        return [.. counts.Where(element => element.Value is not 0).Select(element => element.Key.Member)];

        void Count(JsonElement json, string member, string path, int step)
        {
            var text = "";
            if (json.ValueKind is JsonValueKind.Object)
            {
                foreach (var child in json.EnumerateObject()
                    .Where(child => child.Name is not ("$id" or "$ref") && !exempt.Contains(child.Name)))
                {
                    var inner = names.Contains(child.Name) ? $"{member}.{child.Name}" : member;
                    Count(child.Value, inner, $"{path}.{child.Name}", step);
                }
            }
            else if (json.ValueKind is JsonValueKind.Array)
            {
                foreach (var item in json.EnumerateArray())
                {
                    Count(item, member, $"{path}[*]", step);
                }
            }
            else
            {
                text = json.ToString();
            }

            var element = (member, path, json.ValueKind, text);
            counts[element] = counts.GetValueOrDefault(element) + step;
        }
    }

    private static bool HaveSamePrivateState(object? one, object? other) =>
        one is not null && one.GetType() == other?.GetType()
        && HaveSame(JsonMembers.PrivateFieldsOf(one.GetType()), one, other, StateDepthMax);

    private static bool HaveSame(FieldInfo[] fields, object one, object other, int depth) =>
        fields.All(field => AreSame(field.GetValue(one), field.GetValue(other), depth));

    private static bool AreSame(object? one, object? other, int depth) => (one, other) switch
    {
        _ when ReferenceEquals(one, other) => true,
        (null, _) or (_, null) => false,
        (IConvertible, _) => one.Equals(other),
        _ when depth is 0 => false,
        (ICollection items, ICollection copies) => items.Count == copies.Count && items.Cast<object?>()
            .Zip(copies.Cast<object?>()).All(pair => AreSame(pair.First, pair.Second, depth - 1)),
        _ => one.GetType() == other.GetType()
            && HaveSame(JsonMembers.DataFieldsOf(one.GetType()), one, other, depth - 1),
    };
}
