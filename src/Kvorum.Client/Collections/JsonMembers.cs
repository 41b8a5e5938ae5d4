using System.Collections;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>Classifies a type's members by their declarations.</summary>
internal static class JsonMembers
{
    private static readonly ConditionalWeakTable<Type, FieldInfo[]> DataFields = [];
    private static readonly ConditionalWeakTable<Type, FieldInfo[]> PrivateFields = [];
    private static readonly ConditionalWeakTable<JsonTypeInfo, MemberInfo[]> IgnoredMembersOf = [];

    /// <summary>Whether reflection finds private fields. Native AOT keeps no metadata for them.</summary>
    public static bool SeesPrivateFields => RuntimeFeature.IsDynamicCodeSupported;

    /// <summary>
    /// Returns the members, such as public fields, that this library adds to a type's JSON. These are the members that
    /// <paramref name="type"/> writes but that the caller's own serializer options would leave out.
    /// </summary>
    public static JsonPropertyInfo[] AddedTo(JsonTypeInfo type, JsonSerializerOptions given)
    {
        var known = given.TypeInfoResolver?.GetTypeInfo(type.Type, given)?.Properties ?? type.Properties;
        return [.. type.Properties.Where(member => known.FirstOrDefault(one => one.Name == member.Name) is not { } own
            || (given.IgnoreReadOnlyProperties && member.Set is not null && own.ShouldSerialize is null
                && own.AttributeProvider?.IsDefined(typeof(JsonIgnoreAttribute), inherit: false) is not true
                && IsReadOnly(own, given)))];
    }

    /// <summary>
    /// Whether <c>IgnoreReadOnlyProperties</c> or <c>IgnoreReadOnlyFields</c> would skip the member. Those options do
    /// not apply to collections, except ones that a converter writes as a single value, such as byte arrays and JSON
    /// nodes.
    /// </summary>
    public static bool IsReadOnly(JsonPropertyInfo member, JsonSerializerOptions given) => member.Set is null
        && (member.CustomConverter is not null || JsonContracts.Try(() => given.GetTypeInfo(member.PropertyType))
            is not { Kind: JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary });

    /// <summary>Whether the member is marked as not serialized.</summary>
    public static bool IsMarked(JsonPropertyInfo member) =>
        member.AttributeProvider is MemberInfo declared && IsMarked(declared);

    /// <summary>
    /// Whether the member is marked as not serialized only for other serializers, and <c>[JsonInclude]</c> does not
    /// confirm that this one should store it.
    /// </summary>
    public static bool IsMarkedForOthers(JsonPropertyInfo member) =>
        member.AttributeProvider is MemberInfo declared
        && !declared.IsDefined(typeof(JsonIncludeAttribute), inherit: false)
        && DeclaredBy(declared.DeclaringType).Where(one => one.Name == $"<{declared.Name}>k__BackingField")
            .Append(declared).Any(one => one.GetCustomAttributes(inherit: false).Any(IsMarkOfOthers));

    /// <summary>
    /// The fields and properties that are marked as not serialized, the fields behind such properties, and the
    /// properties that are declared as <c>object</c>.
    /// </summary>
    public static MemberInfo[] IgnoredBy(JsonTypeInfo type) => IgnoredMembersOf.GetValue(type, _ =>
        [.. DeclaredBy(type.Type).Where(one => one is PropertyInfo property
            ? property.PropertyType == typeof(object) || IsIgnored(type, property)
            : one is FieldInfo && IsMarked(type.Type, one.Name))]);

    public static string NameOf(JsonPropertyInfo member) =>
        (member.AttributeProvider as MemberInfo)?.Name ?? member.Name;

    /// <summary>Whether the compiler wrote the property's getter, which then only returns a field.</summary>
    public static bool IsAutomatic(PropertyInfo property) =>
        property.GetMethod?.IsDefined(typeof(CompilerGeneratedAttribute), inherit: false) is true;

    /// <summary>Whether the type is declared <c>closed</c>.</summary>
    public static bool IsClosed(Type type) => type.IsDefined(typeof(IsClosedTypeAttribute), inherit: false);

    /// <summary>Whether the value is an F# option that holds null, which has the same JSON as an empty one.</summary>
    public static bool IsSomeNull(Type declared, object? value) => value is not null && declared.IsGenericType
        && declared.Name is "FSharpOption`1" && DataFieldsOf(declared) is [var content]
        && content.GetValue(value) is null;

    public static JsonRisk RiskOf(JsonTypeInfo type, JsonPropertyInfo member, bool isAdded) =>
        member.Set is null && !isAdded && !HoldsState(type, member) ? JsonRisk.Computed
        : HasStack(member.PropertyType) ? JsonRisk.Order
        : member.Set is null || isAdded || member.AttributeProvider is PropertyInfo { SetMethod.IsPublic: false }
            ? JsonRisk.Content
            : JsonRisk.None;

    public static bool HasStack(Type? type) => typeof(IEnumerable).IsAssignableFrom(type)
        && (IsStack(type) || HasStack(type.GetElementType()) || type.GenericTypeArguments.Any(HasStack));

    public static bool IsStack(Type? type) => type is not null
        && (type.Name is "Stack`1" or "ConcurrentStack`1" or "ImmutableStack`1" or "IImmutableStack`1" or "Stack"
            || IsStack(type.BaseType));

    public static bool IsSorted(Type? type) => type is not null
        && (type.Name is "SortedSet`1" or "SortedDictionary`2" or "SortedList`2" or "ImmutableSortedSet`1"
            or "ImmutableSortedDictionary`2" || IsSorted(type.BaseType));

    /// <summary>The fields behind the public data that an application's collection has besides its items.</summary>
    public static IEnumerable<FieldInfo> OwnDataOf(Type collection) => DataFieldsOf(collection)
        .Except(PrivateFieldsOf(collection))
        .Where(field => field.DeclaringType?.Namespace?.Split('.')[0] is not ("System" or "Microsoft"));

    /// <summary>
    /// Whether the type is a delegate, token, task, lock, timer or handle. Such objects are not data, and have no
    /// meaning in another process.
    /// </summary>
    public static bool IsBehaviour(Type? type) => type is { IsEnum: false }
        && (type == typeof(Delegate) || type == typeof(IntPtr) || type == typeof(Stopwatch)
            || type.Namespace is "System.Threading" or "System.Threading.Tasks" || IsBehaviour(type.BaseType));

    public static FieldInfo[] DataFieldsOf(Type type) => DataFields.GetValue(type, _ =>
        [.. DeclaredBy(type).OfType<FieldInfo>()
            .Where(field => !IsBehaviour(field.FieldType) && !IsMarked(type, field.Name))]);

    /// <summary>The data fields that are neither public nor the backing field of a public property.</summary>
    public static FieldInfo[] PrivateFieldsOf(Type type) => PrivateFields.GetValue(type, _ =>
        [.. DataFieldsOf(type).Where(field => !field.IsPublic && !DeclaredBy(type).Any(member =>
            member is PropertyInfo { GetMethod.IsPublic: true } && field.Name == $"<{member.Name}>k__BackingField"))]);

    [UnconditionalSuppressMessage("Trimming", "IL2067", Justification = "A struct needs no constructor.")]
    public static object? DefaultOf(Type type) => type.IsValueType && Nullable.GetUnderlyingType(type) is null
        ? RuntimeHelpers.GetUninitializedObject(type)
        : null;

    /// <summary>The name without the prefix of a private field or the decoration of a backing field.</summary>
    public static string? Stem(string? name) =>
        (name is ['m', '_', .. var rest] ? rest : name)?.TrimStart('<', '_').Split('>')[0];

    /// <summary>Guesses whether a get-only property returns stored state rather than a computed value. Returns true if
    /// any of these holds:
    /// <list type="bullet">
    /// <item>The property is automatic, or the declaring type has a field whose name matches its own.</item>
    /// <item>The property has a reference type, and there is a private field of that type.</item>
    /// <item>There is a private value-type field, and deserialization sets no member at all.</item>
    /// <item>The fields cannot be inspected: the type is abstract or an interface, or the property returns an object
    /// and the program runs under native AOT.</item>
    /// </list>
    /// </summary>
    private static bool HoldsState(JsonTypeInfo type, JsonPropertyInfo property)
    {
        var declared = property.AttributeProvider as MemberInfo;
        var name = declared?.Name;
        var shown = property.PropertyType;
        var isObject = !shown.IsValueType && shown != typeof(string) && shown != typeof(object);
        var setsNothing = type.CreateObject is not null && type.Properties.All(one => one.Set is null);
        return type.Type.IsAbstract || (isObject && !SeesPrivateFields)
            || (declared is PropertyInfo own && IsAutomatic(own))
            || DataFieldsOf(type.Type).Any(field => AreRelated(name, field.Name) || (!field.IsPublic
                && field.Name[0] is not '<'
                && (field.FieldType.IsValueType ? setsNothing : isObject && field.FieldType.IsAssignableTo(shown))));
    }

    private static bool IsMarked(Type type, string name) =>
        DeclaredBy(type).Any(member => AreRelated(member.Name, name) && IsMarked(member));

    /// <summary>
    /// Whether the member has an attribute that excludes it from serialization. Some attributes are matched by type
    /// name, so that Json.NET's <c>[JsonIgnore]</c> is also recognized. <c>[XmlIgnore]</c> does not count, because it
    /// often marks real data that XML cannot represent.
    /// </summary>
    private static bool IsMarked(MemberInfo member) => member.GetCustomAttributes(inherit: false).Any(mark =>
        mark is JsonIgnoreAttribute { Condition: JsonIgnoreCondition.Always } || IsMarkOfOthers(mark));

    private static bool IsMarkOfOthers(object mark) => mark is not JsonIgnoreAttribute
        && (mark is NonSerializedAttribute
            || mark.GetType().Name is "IgnoreDataMemberAttribute" or "JsonIgnoreAttribute");

    private static bool IsIgnored(JsonTypeInfo type, PropertyInfo member) => IsMarked(member)
        && !type.Properties.Any(written => written.Get is not null && NameOf(written) == member.Name);

    /// <summary>
    /// Whether two names match as a property and its backing field do: <c>Name</c> matches <c>_name</c>, <c>m_name</c>
    /// and <c>&lt;Name&gt;…</c>.
    /// </summary>
    private static bool AreRelated(string? one, string other) =>
        string.Equals(Stem(one), Stem(other), StringComparison.OrdinalIgnoreCase);

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "Without metadata, the value is accepted.")]
    private static IEnumerable<MemberInfo> DeclaredBy(Type? type) => type is null ? [] : type
        .GetMembers(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly)
        .Concat(DeclaredBy(type.BaseType));
}
