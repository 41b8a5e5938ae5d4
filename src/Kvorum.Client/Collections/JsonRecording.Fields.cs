using System.Buffers;
using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

// This part of the class serializes the public fields that the caller's serializer settings would omit. Release 0.3
// ignored such fields, so for compatibility a field that cannot be serialized must not cause an exception.
internal sealed partial class JsonRecording
{
    /// <summary>
    /// The maximum number of back references (from an object to an object that contains it) in one serialization. The
    /// limit is needed because a densely linked object graph has too many paths to follow them all.
    /// </summary>
    private const int BackReferencesMax = 100_000;

    /// <summary>
    /// <c>_starts</c> maps an offset in <see cref="Whole"/> to the name of the public field that starts there, for
    /// fields that are not nested in another such field. <c>CutFields</c> removes these fields from the JSON, and
    /// stores the name and JSON of each in <c>_fields</c>.
    /// </summary>
    private readonly Dictionary<long, string> _starts = [];
    private readonly List<(string Name, string Json)> _fields = [];

    /// <summary>
    /// The writer that produces <see cref="Whole"/>. While a field is being serialized separately with indentation,
    /// this temporarily refers to the writer for that field instead.
    /// </summary>
    private Utf8JsonWriter? _output;
    private JsonSerializerOptions? _options;

    /// <summary>
    /// The JSON of the next field to write, which has already been serialized into a separate buffer. <c>Owner</c> is
    /// the writer for whose nesting depth that JSON was indented, if any.
    /// </summary>
    private (byte[]? Json, bool IsIndented, Utf8JsonWriter? Owner) _field;
    private int _fieldDepth;
    private int _fieldCount;
    private int _backReferences;

    /// <summary>
    /// The JSON that the caller's serializer settings would produce, without the public fields that this class adds. If
    /// the value has no such fields, this is the same array as <see cref="Whole"/>.
    /// </summary>
    public byte[] Plain { get; private set; } = [];

    /// <summary>
    /// Whether <see cref="Plain"/> still contains some of the added public fields, because they could not be removed.
    /// This happens if a converter wrote them to its own buffer, so that their offsets are unknown.
    /// </summary>
    public bool HasUncutFields => _fields.Count < _fieldCount;

    /// <summary>
    /// Recomputes <see cref="Plain"/> by serializing the value again with the caller's own type info. This gets rid of
    /// the added public fields that <c>CutFields</c> could not remove from the JSON.
    /// </summary>
    /// <returns>False if the serialization threw.</returns>
    public bool TryCompletePlain<T>(T value, JsonTypeInfo<T> given)
    {
        var plain = JsonContracts.Try(() => JsonSerializer.SerializeToUtf8Bytes(value, given));
        Plain = plain is null ? Plain : plain.AsSpan().SequenceEqual(Whole) ? Whole : plain;
        return plain is not null;
    }

    /// <summary>
    /// Whether the copy has the same JSON and the same number of public fields. The count differs if an object was
    /// deserialized as a <c>JsonElement</c>, which has the same JSON but no fields.
    /// </summary>
    public bool IsSameAs(JsonRecording copy) =>
        _fieldCount == copy._fieldCount && Whole.AsSpan().SequenceEqual(copy.Whole);

    /// <summary>
    /// Whether the public fields of <c>copy</c> have the same JSON as those of this recording. A field that is omitted
    /// from this recording is allowed to be null in <c>copy</c>.
    /// </summary>
    public bool HasFieldsOf(JsonRecording copy)
    {
        return HasUncutFields
            ? Whole.AsSpan().SequenceEqual(copy.Whole)
            : _fields.Where(Counts).SequenceEqual(copy._fields.Where(Counts));

        bool Counts((string Name, string Json) field) =>
            field.Json is not "null" || Risks.GetValueOrDefault(field.Name) is not JsonRisk.Computed;
    }

    private static void Guard(JsonTypeInfo type, JsonPropertyInfo field, JsonSerializerOptions given)
    {
        var options = type.Options;
        var own = field.ShouldSerialize;
        var none = JsonMembers.DefaultOf(field.PropertyType);
        var isIgnored = options.IgnoreReadOnlyFields && JsonMembers.IsReadOnly(field, given);
        var hasConverter = field.CustomConverter is not null
            || options.Converters.Any(converter => converter.CanConvert(field.PropertyType));

        // Serialize the field into a separate buffer if possible. That is not possible if it has a custom converter,
        // number handling or extension data, because these settings apply only while the field is written as part of
        // its owner. Reference tracking has the same restriction, except for scalars, which it does not affect.
        var isApart = field is { CustomConverter: null, NumberHandling: null, IsExtensionData: false }
            && type.NumberHandling is null
            && (options.ReferenceHandler is null || IsScalar(field.PropertyType, given));
        if (isApart)
        {
            field.CustomConverter = new WritingConverter<object>((writer, _) => _current?.Insert(writer));
            field.ObjectCreationHandling = null;
        }

        field.ShouldSerialize = (owner, value) => _current is { } now && (own?.Invoke(owner, value) ?? IsWanted(value))
            && now.Mark(field.Name, isWritten: value is null
                || ((hasConverter || !IsBehaviour(value)) && (!isApart || now.TryWrite(field, value))));

        // Check the serializer's ignore options here, because the serializer no longer applies them once
        // ShouldSerialize is set.
        bool IsWanted(object? value) => !isIgnored
            && (options.DefaultIgnoreCondition is JsonIgnoreCondition.Never
                || !Equals(value, options.DefaultIgnoreCondition is JsonIgnoreCondition.WhenWritingNull ? null : none));
    }

    private static bool IsScalar(Type type, JsonSerializerOptions options) =>
        type != typeof(object) && options.GetTypeInfo(type).Kind is JsonTypeInfoKind.None;

    private static bool IsBehaviour(object value)
    {
        var type = value.GetType();
        return JsonMembers.IsBehaviour(type)
            || (value is ICollection { Count: > 0 }
                && type.GenericTypeArguments.Append(type.GetElementType()).Any(JsonMembers.IsBehaviour));
    }

    /// <summary>
    /// Returns a line feed followed by the writer's current indentation. It ignores the option <c>NewLine</c>, because
    /// these bytes identify stored set members.
    /// </summary>
    private static string LineStartOf(Utf8JsonWriter output) =>
        "\n" + new string(output.Options.IndentCharacter, output.Options.IndentSize * output.CurrentDepth);

    private bool Mark(string name, bool isWritten)
    {
        Raise(name, isWritten ? JsonRisk.None : JsonRisk.Computed);
        if (!isWritten)
        {
            Current?.IsOmitted = true;
        }
        else if (_fieldDepth is 0 && _output is not null)
        {
            _starts[_output.BytesCommitted + _output.BytesPending] = name;
            _fieldCount++;
        }

        return isWritten;
    }

    /// <summary>
    /// Serializes a field into its own buffer. If that fails, the field can be omitted without serializing the rest of
    /// the value again.
    /// </summary>
    private bool TryWrite(JsonPropertyInfo field, object value)
    {
        var depth = _open.Count;
        var noteCount = Notes.Count;
        var objectCount = Objects.Count;
        var marked = StoredDespiteMark;
        var isNested = _fieldDepth > 0;
        _fieldDepth++;
        var isRepeated = _isRepeated;
        try
        {
            var type = field.Options.GetTypeInfo(field.PropertyType);
            if (TryCountBackReference(value))
            {
                _field = default;
                return false;
            }

            if (_backReferences > BackReferencesMax)
            {
                throw new JsonException("Too many fields lead back.");
            }

            if (depth > Math.Max(field.Options.MaxDepth, 64))
            {
                throw new JsonException("It is nested too deeply.");
            }

            if (type is { Kind: JsonTypeInfoKind.Object, Type.IsAbstract: true, CreateObject: null }
                and { PolymorphismOptions: null })
            {
                throw new JsonException(
                    $"JSON cannot create its type. {JsonRemedies.Derived(value.GetType(), type.Type)}");
            }

            _field = Serialize(value, type);

            // Omit the field if it is a lazy sequence that came out empty because a property has already consumed it.
            // On deserialization, the empty array would overwrite that property's items.
            return _field.Json is not null && !(isRepeated && _field.Json is [(byte)'[', (byte)']']);
        }
        catch (Exception e) when (e is not OutOfMemoryException
            && !(e is CycleException { Item: not null } && value is IEnumerable && isNested))
        {
            _open.RemoveRange(depth, _open.Count - depth);
            Notes.RemoveRange(noteCount, Notes.Count - noteCount);
            Objects.RemoveRange(objectCount, Objects.Count - objectCount);
            StoredDespiteMark = marked;

            // Record that the field cannot be stored, unless it is only a reference to a parent object, which is not
            // part of the value. An object counts as a parent if one of its collections contains an object that
            // encloses this field.
            if (!(e is CycleException cycle && value is not IEnumerable && IsOpen(cycle.Item)))
            {
                Note($"the field '{field.Name}' cannot be stored. Mark it [JsonIgnore]. {e.Message}", value);
            }

            return false;
        }
        finally
        {
            _fieldDepth--;
        }
    }

    /// <summary>
    /// Serializes a field's value with the indentation that it needs inside the object that owns the field. Indenting
    /// the text afterwards would be wrong, because that would also change any raw JSON that a converter wrote.
    /// </summary>
    private (byte[] Json, bool IsIndented, Utf8JsonWriter? Owner) Serialize(object value, JsonTypeInfo type)
    {
        if (_output is not { Options.Indented: true } owner || type.Options != _options)
        {
            return (JsonSerializer.SerializeToUtf8Bytes(value, type), type.Options.WriteIndented, null);
        }

        var buffer = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(buffer, owner.Options);
        while (writer.CurrentDepth < owner.CurrentDepth)
        {
            writer.WriteStartObject();
            writer.WritePropertyName("");
        }

        var start = (int)writer.BytesCommitted + writer.BytesPending;
        try
        {
            _output = writer;
            JsonSerializer.Serialize(writer, value, type);
            return (buffer.WrittenSpan[start..].ToArray(), true, owner);
        }
        finally
        {
            _output = owner;
        }
    }

    /// <summary>
    /// Writes the separately serialized field to the output. Where possible it is copied as raw text, because parsing
    /// it would change its escaping. That matters because the members of a distributed set are identified by their
    /// exact bytes.
    /// </summary>
    private void Insert(Utf8JsonWriter writer)
    {
        var (json, isIndented, owner) = _field;
        if (isIndented != writer.Options.Indented && json is [(byte)'[' or (byte)'{', ..])
        {
            // Only one of the field and the writer is indented, because a converter created a writer with its own
            // options. Parse the field to change its layout.
            using var field = JsonDocument.Parse(
                json, new() { MaxDepth = int.MaxValue, CommentHandling = JsonCommentHandling.Skip });
            field.WriteTo(writer);
            return;
        }

        if (owner == writer || !writer.Options.Indented)
        {
            writer.WriteRawValue(json, skipInputValidation: true);
            return;
        }

        // Re-indent the field's JSON for this writer's depth. It was indented for a different depth, because a
        // converter uses its own buffer or options.
        var text = Encoding.UTF8.GetString(json ?? [])
            .Replace(owner is null ? "\n" : LineStartOf(owner), LineStartOf(writer), StringComparison.Ordinal);
        writer.WriteRawValue(text, skipInputValidation: true);
    }

    private byte[] CutFields()
    {
        var plain = new List<byte>(Whole.Length);
        var starts = new Queue<long>(_starts.Keys.Order());
        var json = new Utf8JsonReader(
            Whole, new() { MaxDepth = int.MaxValue, CommentHandling = JsonCommentHandling.Skip });
        for (var start = 0; json.Read(); start = (int)json.BytesConsumed)
        {
            var end = (int)json.BytesConsumed;
            if (json.TokenType is JsonTokenType.PropertyName && _starts.TryGetValue(start, out var name)
                && json.ValueTextEquals(name))
            {
                json.Skip();
                _fields.Add((name, Encoding.UTF8.GetString(Whole, end, (int)json.BytesConsumed - end).Trim()));
                while (starts.TryPeek(out var next) && next < json.BytesConsumed)
                {
                    starts.Dequeue();
                    if (next > start)
                    {
                        // A nested field is removed together with this one, so do not count it separately.
                        _fieldCount--;
                    }
                }

                continue;
            }

            // Copy the token with the separator before it. Drop the separator if removing a field has made this the
            // first token in its object.
            var separator = json.TokenType is JsonTokenType.EndObject ? " \t\r\n"u8 : ","u8;
            plain.AddRange(Whole.AsSpan(start..end).TrimStart(plain is [.., (byte)'{'] ? separator : []));
        }

        return _fields.Count is 0 ? Whole : [.. plain];
    }

    private bool IsOpen(object? value) => _open.Exists(open => ReferenceEquals(open.Value, value));

    private bool TryCountBackReference(object value)
    {
        if (!IsOpen(value))
        {
            return false;
        }

        _backReferences++;
        return true;
    }

    [SuppressMessage("Design", "CA1064", Justification = "The field that led here catches it.")]
    private sealed class CycleException(object? item) : Exception("It contains a cycle.")
    {
        /// <summary>
        /// The object that caused the cycle, if it was reached again as an item of a collection inside itself. It is
        /// null if a field or property referred back to the object directly.
        /// </summary>
        public object? Item => item;
    }
}
