using System.Buffers;
using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

// The public fields that the caller's contract lacks. Release 0.3 ignored them, so none may fail the serialization.
internal sealed partial class JsonRecording
{
    /// <summary>
    /// Limits the back references that one serialization meets, because a densely linked graph has too many paths to
    /// follow.
    /// </summary>
    private const int BackReferencesMax = 100_000;

    /// <summary>The outermost fields: their names by offset in <see cref="Whole"/>, and their JSON.</summary>
    private readonly Dictionary<long, string> _starts = [];
    private readonly List<(string Name, string Json)> _fields = [];

    /// <summary>The writer of <see cref="Whole"/>, or of the innermost field if the JSON is indented.</summary>
    private Utf8JsonWriter? _output;
    private JsonSerializerOptions? _options;

    /// <summary>The JSON of the next field, and the writer at whose depth it is indented, if any.</summary>
    private (byte[]? Json, bool IsIndented, Utf8JsonWriter? Owner) _field;
    private int _fieldDepth;
    private int _fieldCount;
    private int _backReferences;

    /// <summary>The JSON as the caller's contract writes it. Without fields, it is the same array.</summary>
    public byte[] Plain { get; private set; } = [];

    /// <summary>A converter wrote fields to a buffer of its own, so their offsets are unknown.</summary>
    public bool HasUncutFields => _fields.Count < _fieldCount;

    /// <summary>Serializes the value again, without the fields that could not be cut out.</summary>
    /// <returns>False if the value's own code has thrown.</returns>
    public bool TryCompletePlain<T>(T value, JsonTypeInfo<T> given)
    {
        var plain = JsonContracts.Try(() => JsonSerializer.SerializeToUtf8Bytes(value, given));
        Plain = plain is null ? Plain : plain.AsSpan().SequenceEqual(Whole) ? Whole : plain;
        return plain is not null;
    }

    /// <summary>Whether the copy has the same JSON and as many fields. A JSON element has none.</summary>
    public bool IsSameAs(JsonRecording copy) =>
        _fieldCount == copy._fieldCount && Whole.AsSpan().SequenceEqual(copy.Whole);

    /// <summary>Whether the copy's fields are the same. One that was left out here may be null there.</summary>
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

        // These settings apply only while the serializer writes the field as a part of its owner.
        // So does the tracking of references, which concerns only objects and collections.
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

        // ShouldSerialize overrides these options.
        bool IsWanted(object? value) => !isIgnored
            && (options.DefaultIgnoreCondition is JsonIgnoreCondition.Never
                || !Equals(value, options.DefaultIgnoreCondition is JsonIgnoreCondition.WhenWritingNull ? null : none));
    }

    private static bool IsScalar(Type type, JsonSerializerOptions options) =>
        type != typeof(object) && options.GetTypeInfo(type).Kind is JsonTypeInfoKind.None;

    private static bool IsBehaviour(object value) => JsonMembers.IsBehaviour(value.GetType())
        || (value is ICollection { Count: > 0 } && value.GetType() is var type
            && type.GenericTypeArguments.Append(type.GetElementType()).Any(JsonMembers.IsBehaviour));

    /// <summary>A line feed and the writer's current indentation. The options of .NET 8 do not name it.</summary>
    private static string LineStartOf(Utf8JsonWriter output)
    {
        var sample = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(sample, output.Options);
        writer.WriteStartArray();
        writer.WriteNumberValue(0);
        writer.Flush();
        var level = Encoding.UTF8.GetString(sample.WrittenSpan).Split('\n')[1].TrimEnd('0');
        return $"\n{string.Concat(Enumerable.Repeat(level, output.CurrentDepth))}";
    }

    private bool Mark(string name, bool isWritten)
    {
        Raise(name, isWritten ? JsonRisk.None : JsonRisk.Computed);
        if (!isWritten)
        {
            OmittedFields.Add(name);
        }
        else if (_fieldDepth is 0 && _output is not null)
        {
            _starts[_output.BytesCommitted + _output.BytesPending] = name;
            _fieldCount++;
        }

        return isWritten;
    }

    /// <summary>Serializes a field by itself, so that it can be left out without writing anything else again.</summary>
    private bool TryWrite(JsonPropertyInfo field, object value)
    {
        var depth = _open.Count;
        var noteCount = Notes.Count;
        var isNested = _fieldDepth > 0;
        _fieldDepth++;
        var isRepeated = _isRepeated;
        try
        {
            var type = field.Options.GetTypeInfo(field.PropertyType);
            _field = TryCountBackReference(value) ? default
                : _backReferences > BackReferencesMax ? throw new JsonException("Too many fields lead back.")
                : depth > Math.Max(field.Options.MaxDepth, 64) ? throw new JsonException("It is nested too deeply.")
                : type is { Kind: JsonTypeInfoKind.Object, Type.IsAbstract: true, CreateObject: null }
                    and { PolymorphismOptions: null } ? throw new JsonException("JSON cannot create its type.")
                : Serialize(value, type);

            // A sequence that a property has consumed must not replace that property's items.
            return _field.Json is not null && !(isRepeated && _field.Json is [(byte)'[', (byte)']']);
        }
        catch (Exception e) when (e is not OutOfMemoryException
            && !(e is CycleException { Item: not null } && value is IEnumerable && isNested))
        {
            _open.RemoveRange(depth, _open.Count - depth);
            Notes.RemoveRange(noteCount, Notes.Count - noteCount);

            // A parent is not part of the value. It lists an object that encloses this field.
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

    /// <summary>Writes at the owner's depth. Indenting afterwards would also change a converter's raw JSON.</summary>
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

    /// <summary>Inserts the field as text if it can: parsing changes escapes, which identify a set member.</summary>
    private void Insert(Utf8JsonWriter writer)
    {
        var (json, isIndented, owner) = _field;
        if (isIndented != writer.Options.Indented && json is [(byte)'[' or (byte)'{', ..])
        {
            // A converter's own writer overrides the layout of the options, and only parsing can change that.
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

        // A converter has its own buffer or its own options.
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
                    _fieldCount -= starts.Dequeue() > start ? 1 : 0; // A nested field is cut with this one.
                }

                continue;
            }

            // A token includes the separator before it, which an object's first one has not.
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
        /// <summary>The object that was met again in a collection; null if a property led to it.</summary>
        public object? Item => item;
    }
}
