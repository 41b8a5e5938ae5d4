using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>One read of a property or field by the serializer.</summary>
/// <param name="parent">The read that led to <c>owner</c>; null for an object at the root of the value.</param>
/// <param name="get">The member's getter, which records nothing.</param>
internal sealed class MemberRead(
    MemberRead? parent, JsonTypeInfo type, JsonPropertyInfo member, object owner, Func<object, object?> get)
{
    public JsonPropertyInfo Member => member;

    /// <summary>The member's JSON path, without dictionary keys and array indexes.</summary>
    public string Path => field ??= $"{PathOf(parent)}.{member.Name}";

    /// <summary>The member's name in C#, with that of its type.</summary>
    public string Declaration => $"{JsonRemedies.NameOf(type.Type)}.{JsonMembers.NameOf(member)}";

    /// <summary>Whether this member, or one that contains it, is a computed property.</summary>
    public bool IsComputed { get; init; }

    /// <summary>Whether the member is a public field that was left out of the JSON.</summary>
    public bool IsOmitted { get; set; }

    public object? Value { get; set; }

    public static string PathOf(MemberRead? read) => read?.Path ?? "$";

    /// <summary>Names a member for a message; null stands for the whole value.</summary>
    public static string Describe(MemberRead? read) => $"{read?.Declaration ?? "the value"} at {PathOf(read)}";

    public object? ReadAgain() => get(owner);
}

/// <summary>An object or collection that the serializer wrote.</summary>
/// <param name="Holder">The read that led to it; null at the root of the value.</param>
/// <param name="Type">The contract with which it was written.</param>
internal readonly record struct WrittenObject(MemberRead? Holder, JsonTypeInfo Type, object Value)
{
    public string Path => MemberRead.PathOf(Holder);
}
