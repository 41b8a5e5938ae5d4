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
/// <param name="isCopy">
/// Whether the value was deserialized. If so, exceptions from computed properties are ignored, because their inputs may
/// not have been restored.
/// </param>
/// <param name="skipped">Members whose getters are not called. They are written with their default values.</param>
/// <param name="onObject">Receives each object before its members are read. It may change the object.</param>
internal sealed partial class JsonRecording(
    bool isCopy, HashSet<JsonPropertyInfo>? skipped = null, Action<WrittenObject>? onObject = null)
{
    [ThreadStatic]
    private static JsonRecording? _current;

    /// <summary>The stack of objects that are being serialized, each with the member that was read last.</summary>
    private readonly List<(object Value, MemberRead? Member)> _open = [];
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

    /// <summary>Each property or field that the serializer read.</summary>
    public List<MemberRead> Reads { get; } = [];

    /// <summary>
    /// The objects that were written, and those collections that are sorted or have data besides their items. The
    /// results of computed properties are left out.
    /// </summary>
    public List<WrittenObject> Objects { get; } = [];

    /// <summary>The innermost member that is being written. After a failure, the one that caused it.</summary>
    public MemberRead? Current => _open.Count > 0 ? _open[^1].Member ?? Holder : null;

    /// <summary>The first member that was written although it is marked as not serialized.</summary>
    public MemberRead? StoredDespiteMark { get; private set; }

    /// <summary>A message about the first object that was written as an abstract type or an interface.</summary>
    public string? AbstractProblem { get; private set; }

    /// <summary>Whether the value contains a type with a public field that is marked as not serialized.</summary>
    public bool HasMarkedFields { get; private set; }

    /// <summary>The member that holds the innermost open object.</summary>
    private MemberRead? Holder => _open.Count > 1 ? _open[^2].Member : null;

    /// <param name="isMember">
    /// Whether the value is an element of a set. Such an element is identified by its JSON.
    /// </param>
    /// <param name="onUnion">Receives each union that a value can contain.</param>
    public static JsonTypeInfo<T> WriterFor<T>(JsonTypeInfo<T> given, bool isMember, Action<Type> onUnion) =>
        JsonContracts.Extend(given, options =>
        {
            options.Converters.Add(new UnicodeConverter());
            options.TypeInfoResolver = JsonTypeInfoResolver.Combine(
                options.TypeInfoResolver?.WithAddedModifier(type => Observe(type, given.Options, isMember))
                    .WithAddedModifier(type => ObserveOthers(type, onUnion)),
                new ElementResolver());
        });

    public static JsonRecording Of<T>(T value, JsonTypeInfo<T> writer, bool isCopy) =>
        new JsonRecording(isCopy).Record(value, writer);

    /// <summary>
    /// Records a deserialized copy. A member that cannot be written gets its default value, so that a comparison with
    /// the original names it.
    /// </summary>
    public static JsonRecording OfDamagedCopy<T>(T copy, JsonTypeInfo<T> writer, Action<WrittenObject>? onObject)
    {
        HashSet<JsonPropertyInfo> failed = [];
        while (true)
        {
            var recording = new JsonRecording(isCopy: true, failed, onObject);
            try
            {
                return recording.Record(copy, writer);
            }
            catch (Exception e) when (e is not OutOfMemoryException
                && recording.Current is { } read && !failed.Contains(read.Member))
            {
                failed.Add(read.Member);
            }
        }
    }

    /// <summary>
    /// Whether a member now has another value than when it was read. False for a lazy sequence, which may have been
    /// consumed.
    /// </summary>
    public static bool HasChanged(MemberRead read)
    {
        var outer = _current;
        _current = null;
        try
        {
            return JsonContracts.Try<object>(() => read.Value switch
            {
                IEnumerator => false,
                IConvertible or IFormattable => !read.Value.Equals(read.ReadAgain()),
                _ => JsonOf(read.Value) != JsonOf(read.ReadAgain()),
            }) is true;
        }
        finally
        {
            _current = outer;
        }

        string JsonOf(object? value) =>
            JsonSerializer.Serialize(value, read.Member.Options.GetTypeInfo(read.Member.PropertyType));
    }

    /// <summary>Serializes the value. Call it only once.</summary>
    /// <returns>This recording.</returns>
    public JsonRecording Record<T>(T value, JsonTypeInfo<T> writer)
    {
        var outer = _current;
        _options = writer.Options;
        _current = this;
        try
        {
            // Serialize the value from inside a converter, because that is the only way to get the Utf8JsonWriter that
            // the serializer uses. The writer's position then gives the offset at which each field starts.
            var root = new WritingConverter<JsonRecording>((output, _) =>
            {
                _output = output;
                JsonSerializer.Serialize(output, value, writer);
            });
            Whole = JsonSerializer.SerializeToUtf8Bytes(
                this, JsonMetadataServices.CreateValueInfo<JsonRecording>(writer.Options, root));
            Plain = _starts.Count is 0 ? Whole : CutFields();
            Raise("$", JsonMembers.HasStack(typeof(T)) ? JsonRisk.Order : JsonRisk.None);
            return this;
        }
        finally
        {
            _current = outer;
        }
    }

    /// <summary>Observes unions, and the collections that JSON may not restore, wherever a value has them.</summary>
    private static void ObserveOthers(JsonTypeInfo type, Action<Type> onUnion)
    {
        if (type.Kind is JsonTypeInfoKind.Union)
        {
            onUnion(type.Type);
        }

        if (type.Kind is JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary
            && (JsonMembers.IsStack(type.Type) || JsonMembers.IsSorted(type.Type)
                || JsonMembers.OwnDataOf(type.Type).Any()))
        {
            var before = type.OnSerializing;
            type.OnSerializing = value =>
            {
                before?.Invoke(value);
                _current?.AddCollection(value, type);
            };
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
            var isLeftOut = isAdded && JsonMembers.IsMarked(member);
            if (isLeftOut)
            {
                // The field is marked as not serialized, so omit it. If the object is an element of a set, write the
                // field with its default value instead: an element is identified by its JSON, which has included the
                // names of such fields since release 0.4.
                get = isMember ? _ => JsonMembers.DefaultOf(member.PropertyType) : null;
                risk = JsonRisk.Computed;
            }

            var isMarked = !isLeftOut && JsonMembers.IsMarkedForOthers(member);
            member.Get = get is null
                ? null
                : owner => _current is { } now ? now.Get(type, member, risk, isMarked, get, owner) : get(owner);
            if (isAdded)
            {
                Guard(type, member, given);
            }
        }

        FieldInfo[] unwritten = [.. JsonMembers.DataFieldsOf(type.Type)
            .Where(field => type.Properties.Count is 0 || (field.IsPublic && !type.Options.IncludeFields))];
        var hasMarkedFields = added.Any(member => JsonMembers.IsMarked(member));
        var before = type.OnSerializing;
        var after = type.OnSerialized;
        type.OnSerializing = value =>
        {
            _current?.Open(value, type, unwritten);
            _current?.HasMarkedFields |= hasMarkedFields;
            before?.Invoke(value);
        };
        type.OnSerialized = value =>
        {
            after?.Invoke(value);
            _current?.Close();
        };
    }

    private void AddCollection(object value, JsonTypeInfo type)
    {
        if (JsonMembers.IsStack(type.Type))
        {
            Raise(Current?.Member.Name ?? "$", JsonRisk.Order);
        }

        if (Current is not { IsComputed: true })
        {
            Objects.Add(new(Current, type, value));
        }
    }

    private void Open(object value, JsonTypeInfo type, FieldInfo[] unwritten)
    {
        if (_fieldDepth > 0 && TryCountBackReference(value))
        {
            throw new CycleException(ReferenceEquals(value, _memberValue) ? null : value);
        }

        // Record data loss if the value would be deserialized as its declared base type instead of its actual type. A
        // proxy class generated at run time, such as Entity Framework's, is exempt, because it only stands in for the
        // base type.
        var actual = value.GetType();
        var declared = type.Type;
        if (actual != declared && !actual.Assembly.IsDynamic && Current is not { IsComputed: true })
        {
            var own = JsonRemedies.NameOf(actual);
            var other = JsonRemedies.NameOf(declared);
            var problem = declared.IsAbstract
                ? $"{own} is written as the abstract type or interface {other}, which JSON cannot create."
                : $"{own} comes back as {other}.";
            var reason = $"in {MemberRead.Describe(Current)}, {problem} {JsonRemedies.Derived(actual, declared)}";
            Note(reason);
            AbstractProblem ??= declared.IsAbstract ? reason : null;
        }

        foreach (var field in unwritten.Where(field => !IsOpen(field.GetValue(value))))
        {
            var reason = field.IsPublic
                ? "a field in the value has a property's name."
                : JsonRemedies.OnlyPrivate;
            Note($"{declared.Name}.{field.Name} is lost, because {reason}", field.GetValue(value));
        }

        // Native AOT hides private fields, but a struct still shows that it has content by differing from its default.
        if (!JsonMembers.SeesPrivateFields && value is ValueType && type.Properties.Count is 0
            && !JsonMembers.IsBehaviour(declared) && !value.Equals(JsonMembers.DefaultOf(declared)))
        {
            Note($"the content of {declared.Name} is lost, because {JsonRemedies.OnlyPrivate}");
        }

        if (Current is not { IsComputed: true })
        {
            Objects.Add(new(Current, type, value));
            onObject?.Invoke(Objects[^1]);
        }

        _open.Add((value, null));
    }

    private void Close()
    {
        _open.RemoveAt(_open.Count - 1);
        _memberValue = null;
    }

    /// <param name="isMarked">Whether the member is written although it is marked as not serialized.</param>
    private object? Get(
        JsonTypeInfo type, JsonPropertyInfo member, JsonRisk risk, bool isMarked, Func<object, object?> get,
        object owner)
    {
        var read = new MemberRead(Holder, type, member, owner, get)
        {
            IsComputed = risk is JsonRisk.Computed || Holder is { IsComputed: true },
        };
        _open[^1] = (_open[^1].Value, read);
        StoredDespiteMark ??= isMarked ? read : null;
        _memberValue = skipped?.Contains(member) is true ? JsonMembers.DefaultOf(member.PropertyType)
            : isCopy && risk is JsonRisk.Computed
                ? JsonContracts.Try(() => get(owner)) ?? JsonMembers.DefaultOf(member.PropertyType)
                : get(owner);
        read.Value = _memberValue;
        if (JsonMembers.IsSomeNull(member.PropertyType, _memberValue))
        {
            Note($"{MemberRead.Describe(read)} is Some(null), which comes back as None. Wrap the content in a record.");
        }

        // The serializer may omit a member that has its type's default value. In the deserialized copy, the member then
        // keeps its initial value, which may be different. So mark the member for comparison with the copy.
        var isUnwritten = risk is JsonRisk.None
            && member is not { ShouldSerialize: null, Options.DefaultIgnoreCondition: JsonIgnoreCondition.Never }
            && Equals(_memberValue, JsonMembers.DefaultOf(member.PropertyType));
        Reads.Add(read);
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
        if (Current is not { IsComputed: true })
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
                _current?.Note($"{MemberRead.Describe(_current.Current)} has half a surrogate pair, which is not valid "
                    + "Unicode. Cut text between characters, or store it as bytes.");
            }

            return text;
        }
    }
}
