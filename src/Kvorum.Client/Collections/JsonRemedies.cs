namespace Kvorum.Client;

/// <summary>The texts that say how to repair a type whose values are refused.</summary>
internal static class JsonRemedies
{
    public const string Changed = "comes back changed. Give it a public setter or a constructor parameter (a struct "
        + "also needs [JsonConstructor]), use a type that JSON restores, or mark it [JsonIgnore].";

    public const string Reordered =
        "comes back changed, in another order. Use a list or an array instead of a stack or a comparer.";

    public const string OnlyPrivate =
        "the type has only non-public members. Mark them [JsonInclude], or add a JsonConverter.";

    public const string Unwritable =
        "Give it a value or a type that JSON can write, add a JsonConverter, or mark it [JsonIgnore].";

    public const string Unreadable = "Give the type a constructor and setters that JSON can use, add a JsonConverter, "
        + "or mark the member [JsonIgnore].";

    public const string Union = "If the union has a string and a number among its cases, mark it "
        + "[JsonNumberHandling(JsonNumberHandling.Strict)]. If it has several objects with different properties, mark "
        + "it [JsonUnion(TypeClassifier = typeof(JsonUnionTypeStructuralClassifier))]. Otherwise use a closed "
        + "hierarchy.";

    public const string Marked = "is marked as not serialized, but System.Text.Json would store it. Add "
        + "[System.Text.Json.Serialization.JsonIgnore] to leave it out, or [JsonInclude] to store it.";

    /// <summary>Says how to make an object come back as its own type instead of as a base type or interface.</summary>
    public static string Derived(Type actual, Type declared) => JsonMembers.IsClosed(declared)
        ? $"Add [JsonPolymorphic(InferClosedTypePolymorphism = true)] to {NameOf(declared)}."
        : $"Add [JsonDerivedType(typeof({NameOf(actual)}), \"NAME\")] to {NameOf(declared)}.";

    /// <summary>A type's name without its namespace and its number of type arguments.</summary>
    public static string NameOf(Type type) => type.Name.Split('`')[0];
}
