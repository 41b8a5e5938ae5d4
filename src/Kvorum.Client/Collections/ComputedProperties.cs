using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// Finds the get-only properties that hold nothing. In a type without hidden state, they follow from members that are
/// compared themselves, or that the user has marked <c>[JsonIgnore]</c>.
/// </summary>
internal static class ComputedProperties
{
    private const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Finds none under native AOT, where reflection does not list every field.</summary>
    public static JsonPropertyInfo[] Of(JsonTypeInfo type)
    {
        if (!RuntimeFeature.IsDynamicCodeSupported)
        {
            return [];
        }

        var members = MembersOf(type.Type).ToArray();
        var ignored = NamesOf(members.Where(member => member is EventInfo
            || member.GetCustomAttribute<JsonIgnoreAttribute>() is { Condition: JsonIgnoreCondition.Always }));
        var automatic = members.OfType<PropertyInfo>().Where(property => property.GetMethod is { IsPublic: true })
            .Select(property => $"<{property.Name}>k__BackingField").ToHashSet();
        var fields = members.OfType<FieldInfo>().ToArray();
        var stored = NamesOf(fields);

        // A property with accessors of its own may show only a part of its field.
        return fields.All(field => field.IsPublic || automatic.Contains(field.Name) || ignored.Contains(NameOf(field)))
            ? [.. type.Properties.Where(property =>
                property.AttributeProvider is PropertyInfo { SetMethod: null } own && !stored.Contains(NameOf(own)))]
            : [];
    }

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A member that was trimmed holds nothing.")]
    private static IEnumerable<MemberInfo> MembersOf(Type? type) =>
        type is null ? [] : type.GetMembers(Declared).Concat(MembersOf(type.BaseType));

    private static HashSet<string> NamesOf(IEnumerable<MemberInfo> members) =>
        members.Select(NameOf).ToHashSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>The same for a property and its field, which is <c>_name</c> or <c>&lt;Name&gt;…</c>.</summary>
    private static string NameOf(MemberInfo member) => member.Name.TrimStart('<', '_').Split('>')[0];
}
