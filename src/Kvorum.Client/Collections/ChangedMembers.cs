using System.Collections;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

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
    /// Serializes the deserialized copy once more. Its argument receives each object before the object is written.
    /// </param>
    /// <returns>
    /// The outermost members that differ, except those that are computed from the clock or from ignored members.
    /// </returns>
    public static ChangedMember[] Find(
        JsonRecording value, JsonRecording copy, Func<Action<WrittenObject>?, JsonRecording> recordAgain,
        ChangedValuePolicy policy)
    {
        ChangedMember[] objects = [.. ChangedObjects.Find(value, copy)];
        if (objects.Length > 0 || value.Whole.AsSpan().SequenceEqual(copy.Whole))
        {
            return objects;
        }

        var reads = value.Reads.Concat(copy.Reads).ToLookup(read => read.Path);
        var exempt = reads.Where(all => all.Any(read => read.IsOmitted)).Select(all => all.Key).ToHashSet();

        // Do not compare computed properties if all private fields survived the round trip. Any difference in them then
        // comes from the clock, from ignored members, or from other members, which are compared separately.
        var isSame = policy.SeesPrivateFields;
        copy.Objects.ForEach(Pair(value, (original, own) => isSame = isSame && HaveSamePrivateState(original, own)));
        if (isSame)
        {
            exempt.UnionWith(reads.Where(all => all.All(read => read.IsComputed)).Select(all => all.Key));
        }

        var changed = Differences(value, copy, reads, exempt);
        if (changed.Count > 0)
        {
            // Drop the members that change by themselves, such as the current time.
            changed.ExceptWith(Differences(copy, recordAgain(null), reads, exempt));
        }

        if (changed.Count > 0)
        {
            // Drop the members that return when the copy gets the ignored members.
            var restore = Pair(value, (original, own) => IgnoredMembers.Copy(original, own, policy.SeesPrivateFields));
            changed.IntersectWith(Differences(value, recordAgain(restore), reads, exempt));
        }

        // A coarse clock may have ticked just once, after the value was serialized. Only reading the value's own member
        // again shows that. A getter can have side effects, so this is done only to avoid a refusal.
        changed.RemoveWhere(path => policy.Refuses && HasTicked(value, path));
        return
        [
            .. changed.Where(IsOutermost).Select(path => new ChangedMember(
                path, $"{MemberRead.Describe(reads[path].FirstOrDefault())} {JsonRemedies.Changed}")),
        ];

        bool IsOutermost(string path) => !changed.Any(outer => IsInside(path, outer));
    }

    private static bool IsInside(string path, string outer) => path.StartsWith($"{outer}.", StringComparison.Ordinal);

    private static bool HasTicked(JsonRecording value, string path) => value.Reads
        .Where(read => read.Path == path || (read.IsComputed && IsInside(path, read.Path)))
        .Any(JsonRecording.HasChanged);

    /// <returns>
    /// A function that takes a copy's objects in the order in which they are written, and passes each to
    /// <paramref name="visit"/> together with the object at the same place in the value.
    /// </returns>
    private static Action<WrittenObject> Pair(JsonRecording value, Action<WrittenObject, object> visit)
    {
        var originals = value.Objects.Where(one => one.Type.Kind is JsonTypeInfoKind.Object)
            .GroupBy(one => (one.Path, one.Type))
            .ToDictionary(ones => ones.Key, ones => new Queue<WrittenObject>(ones));
        return own =>
        {
            if (originals.GetValueOrDefault((own.Path, own.Type)) is { Count: > 0 } waiting)
            {
                visit(waiting.Dequeue(), own.Value);
            }
        };
    }

    private static HashSet<string> Differences(
        JsonRecording one, JsonRecording other, ILookup<string, MemberRead> reads, HashSet<string> exempt)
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
                foreach (var child in json.EnumerateObject().Where(child => child.Name is not ("$id" or "$ref")))
                {
                    var inner = $"{member}.{child.Name}";
                    if (!exempt.Contains(inner))
                    {
                        Count(child.Value, reads.Contains(inner) ? inner : member, $"{path}.{child.Name}", step);
                    }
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

    private static bool HaveSamePrivateState(WrittenObject original, object copy) =>
        HaveSame(JsonMembers.PrivateFieldsOf(original.Type.Type), original.Value, copy, StateDepthMax);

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
