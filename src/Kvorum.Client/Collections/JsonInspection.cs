using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// Compares a value with the copy that was read from its JSON. Both are serialized with their fields, which needs
/// neither <see cref="object.Equals(object)"/> nor reflection.
/// </summary>
internal sealed class JsonInspection
{
    private static readonly Type[] Stacks =
        [typeof(Stack<>), typeof(ConcurrentStack<>), typeof(ImmutableStack<>), typeof(IImmutableStack<>)];

    /// <summary>What the running serialization has met that its JSON does not show.</summary>
    [ThreadStatic]
    private static List<string>? _notes;

    /// <summary>JSON reverses a stack. Other collections keep their order, or have none.</summary>
    private volatile bool _hasStack;

    public void AddTo(JsonSerializerOptions options)
    {
        options.Converters.Add(new UnicodeConverter());
        options.TypeInfoResolver =
            JsonTypeInfoResolver.Combine(options.TypeInfoResolver?.WithAddedModifier(Observe), new ElementResolver());
    }

    /// <returns>The first difference, with a remedy; null if there is none.</returns>
    public string? FindLoss<T>(T value, T copy, JsonTypeInfo<T> type)
    {
        var (before, notes) = Inspect(value, type);
        var (after, copyNotes) = Inspect(copy, type);
        if (notes.Except(copyNotes).FirstOrDefault() is { } note)
        {
            return note;
        }

        if (before.AsSpan().SequenceEqual(after))
        {
            return null;
        }

        var options = new JsonDocumentOptions { MaxDepth = type.Options.MaxDepth };
        using var first = JsonDocument.Parse(before, options);
        using var copied = JsonDocument.Parse(after, options);
        using var second = JsonDocument.Parse(Inspect(value, type).Json, options);
        return FindDifference(first.RootElement, copied.RootElement, second.RootElement, "$") is not { } path
            ? null
            : $"{path} comes back changed. Give it a public setter or a constructor parameter, use a type that JSON "
                + "restores, or mark it [JsonIgnore].";
    }

    private static (byte[] Json, List<string> Notes) Inspect<T>(T value, JsonTypeInfo<T> type)
    {
        var (outer, notes) = (_notes, new List<string>());
        _notes = notes;
        try
        {
            return (JsonSerializer.SerializeToUtf8Bytes(value, type), notes);
        }
        finally
        {
            _notes = outer;
        }
    }

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "Without metadata, the type is accepted.")]
    private static bool HasPrivateFields(Type type) =>
        type.GetFields(BindingFlags.Instance | BindingFlags.NonPublic).Length > 0;

    private static Dictionary<string, JsonElement> MembersOf(JsonElement parent) =>
        parent.ValueKind is JsonValueKind.Object
            ? parent.EnumerateObject().DistinctBy(member => member.Name).ToDictionary(one => one.Name, one => one.Value)
            : [];

    private static string TextOf(JsonElement element) =>
        element.ValueKind is JsonValueKind.Undefined ? "" : element.GetRawText();

    private static IEnumerable<string> SortedItems(JsonElement array) =>
        array.EnumerateArray().Select(TextOf).Order(StringComparer.Ordinal);

    private void Observe(JsonTypeInfo type)
    {
        if (type.Type.IsGenericType && Stacks.Contains(type.Type.GetGenericTypeDefinition()))
        {
            _hasStack = true;
        }

        if (type.Kind is not JsonTypeInfoKind.Object || Nullable.GetUnderlyingType(type.Type) is not null)
        {
            return;
        }

        var isOpaque = type.Properties.Count == 0 && HasPrivateFields(type.Type);
        foreach (var computed in type.Type.IsInterface || type.Type.IsAbstract ? [] : ComputedProperties.Of(type))
        {
            computed.Get = null;
        }

        var own = type.OnSerializing;
        type.OnSerializing = value =>
        {
            own?.Invoke(value);
            if (isOpaque)
            {
                throw new NotSupportedException(
                    $"{type.Type} has only non-public members. Mark them [JsonInclude], or add a JsonConverter.");
            }

            // A run-time proxy, such as Entity Framework's, stands for its base type.
            if (value.GetType() is var actual && actual != type.Type && !actual.Assembly.IsDynamic)
            {
                _notes?.Add(
                    $"{actual.Name} comes back as {type.Type.Name}. Add [JsonDerivedType(typeof({actual.Name}), "
                    + $"\"NAME\")] to {type.Type.Name}.");
            }
        };
    }

    /// <param name="again">The value, serialized after the copy. What changes by itself is computed, not lost.</param>
    /// <returns>The JSON path of the first difference.</returns>
    private string? FindDifference(JsonElement value, JsonElement copy, JsonElement again, string path)
    {
        if (TextOf(value) == TextOf(copy))
        {
            return null;
        }

        if (value.ValueKind is JsonValueKind.Object && copy.ValueKind is JsonValueKind.Object)
        {
            var (first, copied, second) = (MembersOf(value), MembersOf(copy), MembersOf(again));
            return first.Keys.Union(copied.Keys)
                .Select(name => FindDifference(
                    first.GetValueOrDefault(name), copied.GetValueOrDefault(name), second.GetValueOrDefault(name),
                    $"{path}.{name}"))
                .FirstOrDefault(found => found is not null);
        }

        if ((value.ValueKind, copy.ValueKind, again.ValueKind)
                is (JsonValueKind.Array, JsonValueKind.Array, JsonValueKind.Array)
            && value.GetArrayLength() == copy.GetArrayLength())
        {
            return !_hasStack && SortedItems(value).SequenceEqual(SortedItems(copy))
                ? null
                : value.EnumerateArray().Zip(copy.EnumerateArray(), again.EnumerateArray())
                    .Select((item, index) => FindDifference(item.First, item.Second, item.Third, $"{path}[{index}]"))
                    .FirstOrDefault(found => found is not null);
        }

        return TextOf(value) == TextOf(again) ? path : null;
    }

    /// <summary>A member of type object comes back as an element, which a generated context need not know.</summary>
    private sealed class ElementResolver : IJsonTypeInfoResolver
    {
        public JsonTypeInfo? GetTypeInfo(Type type, JsonSerializerOptions options) => type == typeof(JsonElement)
            ? JsonMetadataServices.CreateValueInfo<JsonElement>(options, JsonMetadataServices.JsonElementConverter)
            : null;
    }

    /// <summary>The JSON writer replaces half a surrogate pair without an error.</summary>
    private sealed class UnicodeConverter : JsonConverter<string>
    {
        public override string? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            reader.GetString();

        public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
            writer.WriteStringValue(Checked(value));

        public override void WriteAsPropertyName(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
            writer.WritePropertyName(Checked(options.DictionaryKeyPolicy?.ConvertName(value) ?? value));

        private static string Checked(string text)
        {
            if (text.AsSpan().ContainsAnyInRange('\uD800', '\uDFFF')
                && Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text)) != text)
            {
                _notes?.Add("a string has half a surrogate pair, which is not valid Unicode.");
            }

            return text;
        }
    }
}
