using System.Collections;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// Serializes a value once and records what happens: the JSON that is written, and any state of the value that the JSON
/// omits.
/// </summary>
internal sealed partial class JsonRecording(bool isCopy)
{
    [ThreadStatic]
    private static JsonRecording? _current;

    /// <summary>
    /// The stack of objects that are being serialized, and for each whether its current member is a computed property.
    /// </summary>
    private readonly List<(object Value, bool IsComputed)> _open = [];
    private readonly HashSet<object> _sequences = new(ReferenceEqualityComparer.Instance);

    /// <summary>
    /// The value returned by the most recently called getter. <c>_isRepeated</c> is true if this value is a lazily
    /// evaluated sequence, and an earlier getter returned the same instance.
    /// </summary>
    private object? _memberValue;
    private bool _isRepeated;

    /// <summary>The value's full JSON, including its public fields.</summary>
    public byte[] Whole { get; private set; } = [];

    /// <summary>
    /// The parts of the value's state that its JSON does not contain, each with an error message. Such a part counts as
    /// lost in serialization, unless recording the deserialized copy produces an equal item in this list.
    /// </summary>
    public List<(string Reason, object? Content)> Notes { get; } = [];

    /// <summary>
    /// For each property or field, how serializing and deserializing may change its value. The keys are JSON names, and
    /// <c>$</c> stands for the root value.
    /// </summary>
    public Dictionary<string, JsonRisk> Risks { get; } = [];

    /// <summary>
    /// The JSON name of each property or field that the serializer read. For a computed property, <c>ComputedFrom</c>
    /// is the object that has the property.
    /// </summary>
    public List<(string Name, object? ComputedFrom)> Reads { get; } = [];

    /// <summary>The JSON names of the public fields that were left out.</summary>
    public HashSet<string> OmittedFields { get; } = [];

    /// <summary>Whether the value contains a type with a public field that is marked as not serialized.</summary>
    public bool HasMarkedFields { get; private set; }

    /// <param name="isMember">
    /// Whether the value is an element of a set. Such an element is identified by its JSON.
    /// </param>
    public static JsonTypeInfo<T> WriterFor<T>(JsonTypeInfo<T> given, bool isMember) =>
        JsonContracts.Extend(given, options =>
        {
            options.Converters.Add(new UnicodeConverter());
            options.TypeInfoResolver = JsonTypeInfoResolver.Combine(
                options.TypeInfoResolver?.WithAddedModifier(type => Observe(type, given.Options, isMember)),
                new ElementResolver());
        });

    /// <param name="isCopy">
    /// Whether the value was deserialized. If so, exceptions from computed properties are ignored, because their inputs
    /// may not have been restored.
    /// </param>
    public static JsonRecording Of<T>(T value, JsonTypeInfo<T> writer, bool isCopy)
    {
        var outer = _current;
        var recording = new JsonRecording(isCopy) { _options = writer.Options };
        _current = recording;
        try
        {
            // Serialize the value from inside a converter, because that is the only way to get the Utf8JsonWriter that
            // the serializer uses. The writer's position then gives the offset at which each field starts.
            var root = new WritingConverter<JsonRecording>((output, _) =>
            {
                recording._output = output;
                JsonSerializer.Serialize(output, value, writer);
            });
            recording.Whole = JsonSerializer.SerializeToUtf8Bytes(
                recording, JsonMetadataServices.CreateValueInfo<JsonRecording>(writer.Options, root));
            recording.Plain = recording._starts.Count is 0 ? recording.Whole : recording.CutFields();
            recording.Raise("$", JsonMembers.HasStack(typeof(T)) ? JsonRisk.Order : JsonRisk.None);
            return recording;
        }
        finally
        {
            _current = outer;
        }
    }

    private static void Observe(JsonTypeInfo type, JsonSerializerOptions given, bool isMember)
    {
        if (type.Kind is not JsonTypeInfoKind.Object || Nullable.GetUnderlyingType(type.Type) is not null)
        {
            return;
        }

        var added = JsonMembers.AddedTo(type, given);
        foreach (var member in type.Properties.Where(member => member.Get is not null))
        {
            var isAdded = added.Contains(member);
            var get = member.Get;
            var risk = JsonMembers.RiskOf(type, member, isAdded);
            if (isAdded && JsonMembers.IsMarked(type, member))
            {
                // The field is marked as not serialized, so omit it. If the object is an element of a set, write the
                // field with its default value instead: an element is identified by its JSON, which has included the
                // names of such fields since release 0.4.
                get = isMember ? _ => JsonMembers.DefaultOf(member.PropertyType) : null;
                risk = JsonRisk.Computed;
            }

            member.Get = get is null
                ? null
                : owner => _current is { } now ? now.Get(member, risk, get, owner) : get(owner);
            if (isAdded)
            {
                Guard(type, member, given);
            }
        }

        FieldInfo[] unwritten = [.. JsonMembers.DataFieldsOf(type.Type)
            .Where(field => type.Properties.Count is 0 || (field.IsPublic && !type.Options.IncludeFields))];
        var hasMarkedFields = added.Any(member => JsonMembers.IsMarked(type, member));
        var before = type.OnSerializing;
        var after = type.OnSerialized;
        type.OnSerializing = value =>
        {
            _current?.Open(value, type.Type, unwritten);
            _current?.HasMarkedFields |= hasMarkedFields;
            before?.Invoke(value);
        };
        type.OnSerialized = value =>
        {
            after?.Invoke(value);
            _current?.Close();
        };
    }

    private void Open(object value, Type declared, FieldInfo[] unwritten)
    {
        if (_fieldDepth > 0 && TryCountBackReference(value))
        {
            throw new CycleException(ReferenceEquals(value, _memberValue) ? null : value);
        }

        // Record data loss if the value would be deserialized as its declared base type instead of its actual type. A
        // proxy class generated at run time, such as Entity Framework's, is exempt, because it only stands in for the
        // base type.
        var actual = value.GetType();
        if (actual != declared && !actual.Assembly.IsDynamic)
        {
            Note($"{actual.Name} comes back as {declared.Name}. Add [JsonDerivedType(typeof({actual.Name}), "
                + $"\"NAME\")] to {declared.Name}.");
        }

        foreach (var field in unwritten.Where(field => !IsOpen(field.GetValue(value))))
        {
            var reason = field.IsPublic
                ? "a field in the value has a property's name."
                : "the type has only non-public members. Mark them [JsonInclude], or add a JsonConverter.";
            Note($"{declared.Name}.{field.Name} is lost, because {reason}", field.GetValue(value));
        }

        _open.Add((value, false));
    }

    private void Close()
    {
        _open.RemoveAt(_open.Count - 1);
        _memberValue = null;
    }

    private object? Get(JsonPropertyInfo member, JsonRisk risk, Func<object, object?> get, object owner)
    {
        _open[^1] = (_open[^1].Value, risk is JsonRisk.Computed);
        _memberValue = isCopy && risk is JsonRisk.Computed
            ? JsonContracts.Try(() => get(owner)) ?? JsonMembers.DefaultOf(member.PropertyType)
            : get(owner);

        // The serializer may omit a member that has its type's default value. In the deserialized copy, the member then
        // keeps its initial value, which may be different. So mark the member for comparison with the copy.
        var isUnwritten = risk is JsonRisk.None
            && member is not { ShouldSerialize: null, Options.DefaultIgnoreCondition: JsonIgnoreCondition.Never }
            && Equals(_memberValue, JsonMembers.DefaultOf(member.PropertyType));
        Reads.Add((member.Name, risk is JsonRisk.Computed ? owner : null));
        Raise(member.Name, isUnwritten ? JsonRisk.Content : risk);
        _isRepeated = false;
        if (_memberValue is IEnumerator)
        {
            _isRepeated = !_sequences.Add(_memberValue);
        }

        return _memberValue;
    }

    private void Raise(string name, JsonRisk risk)
    {
        if (risk > Risks.GetValueOrDefault(name))
        {
            Risks[name] = risk;
        }
    }

    private void Note(string reason, object? content = null)
    {
        if (!_open.Exists(open => open.IsComputed))
        {
            Notes.Add((reason, content));
        }
    }

    /// <summary>
    /// Provides serializer metadata for <c>JsonElement</c>, which a source-generated context may lack. It is needed
    /// because a property of type <c>object</c> is deserialized as a <c>JsonElement</c>.
    /// </summary>
    private sealed class ElementResolver : IJsonTypeInfoResolver
    {
        public JsonTypeInfo? GetTypeInfo(Type type, JsonSerializerOptions options) => type == typeof(JsonElement)
            ? JsonMetadataServices.CreateValueInfo<JsonElement>(options, JsonMetadataServices.JsonElementConverter)
            : null;
    }

    /// <summary>
    /// A string converter that records data loss if a string contains an unpaired surrogate, which the JSON writer
    /// would silently replace.
    /// </summary>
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
                _current?.Note("a string has half a surrogate pair, which is not valid Unicode.");
            }

            return text;
        }
    }
}
