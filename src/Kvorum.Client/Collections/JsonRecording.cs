using System.Collections;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>Records one serialization of a value, including the state that its JSON omits.</summary>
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
    /// The value that the last getter returned. <c>_isRepeated</c> is true if that value is a lazy sequence that an
    /// earlier getter also returned.
    /// </summary>
    private object? _memberValue;
    private bool _isRepeated;

    /// <summary>The value's full JSON, including its public fields.</summary>
    public byte[] Whole { get; private set; } = [];

    /// <summary>
    /// State that the JSON does not contain, each with an error message. It counts as lost unless the deserialized copy
    /// produces an equal entry.
    /// </summary>
    public List<(string Reason, object? Content)> Notes { get; } = [];

    /// <summary>How a round trip may change each member, by JSON name. The root value has the name <c>$</c>.</summary>
    public Dictionary<string, JsonRisk> Risks { get; } = [];

    /// <summary>Each member that was read, by JSON name, with its owner if the member is computed.</summary>
    public List<(string Name, object? ComputedFrom)> Reads { get; } = [];

    /// <summary>The JSON names of the public fields that were left out.</summary>
    public HashSet<string> OmittedFields { get; } = [];

    /// <summary>Whether the value contains a type with a public field that is marked as not serialized.</summary>
    public bool HasMarkedFields { get; private set; }

    /// <param name="isMember">Whether the value is a member of a set, which its JSON identifies.</param>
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
            // Wrap the value in a converter, which is the only way to get the serializer's own writer. The writer's
            // position gives the offset at which each field starts.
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
                // The field is marked as not serialized, so omit it. In a set member, write it with its default value
                // instead, because since release 0.4 the bytes that identify a member include such a field's name.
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

        // Record a loss if the value would be deserialized as its base type. A run-time proxy, such as Entity
        // Framework's, is exempt, because it only stands in for that type.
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

        // If a default value is omitted from the JSON, the copy gets the member's initial value instead. That may
        // differ, so the member must be compared.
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
    /// Provides metadata for <c>JsonElement</c>. A member of type <c>object</c> is deserialized as one, and a
    /// source-generated context may not include that type.
    /// </summary>
    private sealed class ElementResolver : IJsonTypeInfoResolver
    {
        public JsonTypeInfo? GetTypeInfo(Type type, JsonSerializerOptions options) => type == typeof(JsonElement)
            ? JsonMetadataServices.CreateValueInfo<JsonElement>(options, JsonMetadataServices.JsonElementConverter)
            : null;
    }

    /// <summary>
    /// Records an unpaired surrogate in a string as a loss, because the JSON writer would replace it silently.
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
