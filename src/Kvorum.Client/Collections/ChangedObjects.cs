using System.Collections;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// Finds the changes of a round trip that a comparison of JSON elements cannot show: in an object's type, in the order
/// of a sorted collection, and in the properties of a collection, of which JSON holds only the items.
/// </summary>
internal static class ChangedObjects
{
    public static IEnumerable<ChangedMember> Find(JsonRecording value, JsonRecording copy)
    {
        if (value.Objects.TrueForAll(one => one.Type.Kind is JsonTypeInfoKind.Object)
            && value.Objects.Select(one => one.Type).SequenceEqual(copy.Objects.Select(one => one.Type)))
        {
            return [];
        }

        // A member that is declared as object comes back as a JsonElement, so it has no counterpart and is skipped.
        var copies = copy.Objects.ToLookup(one => one.Path);
        return
            from place in value.Objects.GroupBy(one => one.Path)
            let problem = FindOtherType([.. place], [.. copies[place.Key]]) ?? place.GroupBy(one => one.Type)
                .Select(ones => FindInCollections([.. ones], [.. copies[place.Key].Where(one => one.Type == ones.Key)]))
                .FirstOrDefault(found => found is not null)
            where problem is not null
            select new ChangedMember(place.Key, $"{MemberRead.Describe(place.First().Holder)} {problem}");
    }

    private static string? FindOtherType(WrittenObject[] values, WrittenObject[] copies)
    {
        var before = values.ToLookup(one => one.Type.Type);
        var after = copies.ToLookup(one => one.Type.Type);
        var lost = before.FirstOrDefault(ones => ones.Count() > after[ones.Key].Count())?.Key;
        var gained = after.FirstOrDefault(ones => ones.Count() > before[ones.Key].Count())?.Key;
        return lost is null || gained is null
            ? null
            : $"comes back changed: {JsonRemedies.NameOf(lost)} comes back as {JsonRemedies.NameOf(gained)}. "
                + (lost.IsAssignableTo(gained)
                    ? JsonRemedies.Derived(lost, gained)
                    : "Correct the converter or the classifier that chooses the type.");
    }

    private static string? FindInCollections(WrittenObject[] values, WrittenObject[] copies)
    {
        var type = values[0].Type;
        if (type.Kind is JsonTypeInfoKind.Object || values.Length != copies.Length)
        {
            return null;
        }

        if (JsonMembers.OwnDataOf(type.Type).FirstOrDefault(
            field => Differ(one => JsonCheck.Summary(field.GetValue(one), depth: 2))) is { } lost)
        {
            return $"comes back changed: {JsonRemedies.NameOf(type.Type)}.{JsonMembers.Stem(lost.Name)} is lost, "
                + "because JSON holds only the items of a collection. Make the collection a property of its class, or "
                + "mark the member [JsonIgnore].";
        }

        return JsonMembers.IsSorted(type.Type) && Differ(one => string.Join('\n', Items(one)))
            && !Differ(one => string.Join('\n', Items(one).Order(StringComparer.Ordinal)))
                ? JsonRemedies.Reordered
                : null;

        // Sort the descriptions, because the collections may themselves be the items of a hash table.
        bool Differ(Func<object, string> describe) => !values.Select(one => describe(one.Value))
            .Order(StringComparer.Ordinal)
            .SequenceEqual(copies.Select(one => describe(one.Value)).Order(StringComparer.Ordinal));
    }

    private static IEnumerable<string> Items(object collection) =>
        ((collection as IDictionary)?.Keys ?? (IEnumerable)collection).Cast<object?>()
            .Select(item => JsonCheck.Summary(item, depth: 2));
}
