using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// Converts values to JSON, and refuses a value if it detects that a round trip would change it. Thread-safe.
/// </summary>
/// <remarks>
/// A value is serialized only once, because its getters, callbacks and lazy sequences may have side effects. If the
/// value also survives a round trip without its public fields, they are then cut from the JSON. This keeps the bytes
/// equal to those that identify set members stored by earlier releases.
/// </remarks>
internal sealed class ExactJson<T>
{
    /// <summary>The maximum size of a key, which also limits the serialized size of a set member.</summary>
    public const int KeyBytesMax = ushort.MaxValue;

    private static readonly ConditionalWeakTable<JsonTypeInfo<T>, ExactJson<T>> Known = [];

    private readonly JsonTypeInfo<T> _given;
    private readonly JsonTypeInfo<T> _reader;
    private readonly Lazy<JsonTypeInfo<T>> _valueWriter;
    private readonly Lazy<JsonTypeInfo<T>> _memberWriter;
    private readonly Lazy<JsonTypeInfo<T>> _markedWriter;
    private readonly bool _isChecked;

    private ExactJson(JsonTypeInfo<T> given)
    {
        _given = given;
        _reader = JsonContracts.Extend(given, configure: null);
        _valueWriter = new(() => JsonRecording.WriterFor(given, isMember: false));
        _memberWriter = new(() => JsonRecording.WriterFor(given, isMember: true));
        _markedWriter = new(() => JsonContracts.Extend(
            given, options => options.TypeInfoResolver = options.TypeInfoResolver?.WithAddedModifier(RefuseBehaviour)));

        // Skip the round-trip check for a scalar such as a number or date, whose converter is trusted. Also skip it for
        // a source-generated context that supports only serialization.
        var isScalar = given.Kind is JsonTypeInfoKind.None && Nullable.GetUnderlyingType(typeof(T)) is null
            && typeof(T) != typeof(object) && typeof(T) != typeof(string);
        _isChecked = !isScalar && (_reader != given || given.OriginatingResolver is not JsonSerializerContext);
    }

    public static ExactJson<T> Of(JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(type);
        return Known.GetValue(type, given => new ExactJson<T>(given));
    }

    public T? Read(ReadOnlySpan<byte> json) => Read(json, out _);

    /// <exception cref="ArgumentException">The value would not survive a round trip.</exception>
    /// <remarks>Releases 0.4 and 0.5 of the package Kvorum call this overload, so its signature must stay.</remarks>
    public byte[] Write(T value) => Write(value, policy: null);

    /// <exception cref="ArgumentException">The value would not survive a round trip.</exception>
    public byte[] Write(T value, ChangedValuePolicy? policy) =>
        Write(value, isMember: false, nameof(value), policy).Json;

    /// <param name="isStored">False for a lookup, which also accepts a member that cannot be stored.</param>
    /// <exception cref="ArgumentException">The member would not survive a round trip.</exception>
    public MemberBytes WriteMember(T member, bool isStored, ChangedValuePolicy? policy = null)
    {
        var (json, recording) = Write(member, isMember: true, isStored ? nameof(member) : null, policy);

        // The JSON without fields is the member's key in releases up to 0.3. It is not used if it is an empty object,
        // because that does not identify any particular member.
        var bytes = json == recording.Plain
            ? new MemberBytes(json, OmitsFields: recording.Whole.Length > json.Length)
            : new MemberBytes(json, Former: recording.Plain is [(byte)'{', (byte)'}'] ? null : recording.Plain);
        return recording.HasMarkedFields ? bytes with { Marked = WriteMarked(member, recording) } : bytes;
    }

    /// <summary>
    /// Makes the serialization of tasks, lazy values, iterators and similar objects throw. They may occur in fields
    /// that are marked as not serialized, and reading them could block, start work or consume items.
    /// </summary>
    private static void RefuseBehaviour(JsonTypeInfo type)
    {
        if (type.Kind is JsonTypeInfoKind.Object && Nullable.GetUnderlyingType(type.Type) is null
            && (JsonMembers.IsBehaviour(type.Type) || type.Type.Name is "Lazy`1"))
        {
            type.OnSerializing = _ => throw new NotSupportedException($"{type.Type} holds no data.");
        }

        foreach (var member in type.Properties.Where(member => JsonMembers.IsMarked(type, member)))
        {
            // A property is stored despite its mark, so the first pass has read it already.
            if (member is { Get: { } get, AttributeProvider: not PropertyInfo })
            {
                member.Get = owner => RefuseLazySequence(get(owner));
            }
        }

        static object? RefuseLazySequence(object? value) => value is IEnumerator or IQueryable
            ? throw new NotSupportedException($"{value.GetType()} is a lazy sequence.")
            : value;
    }

    /// <returns>
    /// The bytes under which release 0.4 may have stored the member. In the first, the fields that are marked as not
    /// serialized have their defaults; in the second, if there is one, they have their actual values.
    /// </returns>
    private Bytes[] WriteMarked(T member, JsonRecording first) => JsonContracts.Try<Bytes[]>(() =>
    {
        // Write to a fixed-size buffer, because a field that is marked as not serialized may hold a large cache. The
        // stream throws when it is full, which aborts the serialization.
        var buffer = new byte[KeyBytesMax];
        using var stream = new MemoryStream(buffer);
        JsonSerializer.Serialize(stream, member, _markedWriter.Value);

        // Use the new bytes only if the member serializes the same way twice. If the first pass consumed a lazy
        // sequence, they would identify a different member.
        var isRepeatable = first.IsSameAs(JsonRecording.Of(member, _memberWriter.Value, isCopy: false));
        return isRepeatable ? [first.Whole, buffer[..(int)stream.Position]] : null;
    }) ?? [first.Whole];

    /// <param name="parameter">The parameter name for the exception; null to skip the check.</param>
    private (byte[] Json, JsonRecording Recording) Write(
        T value, bool isMember, string? parameter, ChangedValuePolicy? policy)
    {
        var writer = (isMember ? _memberWriter : _valueWriter).Value;
        var recording = JsonRecording.Of(value, writer, isCopy: false);

        // Serialize again without the fields. Prefer a deserialized copy for this, because a sequence in the original
        // value may be enumerable only once.
        if (isMember && recording.HasUncutFields
            && !(FindEqualCopy(recording, writer) is T equal && recording.TryCompletePlain(equal, _given)))
        {
            recording.TryCompletePlain(value, _given);
        }

        var copy = recording.Plain == recording.Whole ? null : JsonContracts.Try(
            () => Read(recording.Plain) is { } read ? JsonRecording.Of(read, writer, isCopy: true) : null);
        var json = copy is not null && recording.HasFieldsOf(copy) ? recording.Plain : recording.Whole;
        var isChecked = parameter is not null && _isChecked && value is not null;
        var loss = isChecked ? FindLoss(recording, json, writer, policy) : null;
        return loss is not null
            ? throw new ArgumentException(
                $"A value of type {typeof(T)} would not be read back as it is, so it was not stored: {loss}", parameter)
            : (json, recording);
    }

    /// <summary>Deserializes a copy of the value. Returns null unless the copy serializes to the same JSON.</summary>
    private object? FindEqualCopy(JsonRecording value, JsonTypeInfo<T> writer) => JsonContracts.Try<object>(() =>
        Read(value.Whole) is { } copy && value.IsSameAs(JsonRecording.Of(copy, writer, isCopy: true)) ? copy : null);

    private string? FindLoss(JsonRecording value, byte[] json, JsonTypeInfo<T> writer, ChangedValuePolicy? policy)
    {
        try
        {
            var copy = Read(json, out var failure);
            if (copy is null)
            {
                return failure ?? "it is written as null.";
            }

            JsonRecording? last = null;
            var loss = JsonCheck.FindLoss(value, () => JsonContracts.Try(RecordCopy));
            if (loss is null && policy is { IsEnabled: true })
            {
                // If a getter throws on the copy but not on the value, the member is unknown, so report the root.
                var recorded = last ?? JsonContracts.Try(RecordCopy);
                var changed = recorded is null
                    ? ["$"]
                    : JsonContracts.Try(() => ChangedMembers.Find(value, recorded, RecordCopy));
                var refused = policy.Apply(typeof(T), changed ?? []);
                loss = refused is null ? null : $"{refused} {JsonCheck.Changed}";
            }

            return loss is null ? null : failure ?? loss;

            JsonRecording RecordCopy() => last = JsonRecording.Of(copy, writer, isCopy: true);
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            // Report any exception as a loss, including one from the type's own constructor or setters.
            return e.Message;
        }
    }

    /// <param name="failure">
    /// The error that forced a fallback to the caller's contract, which ignores public fields and private setters; null
    /// if there was none.
    /// </param>
    private T? Read(ReadOnlySpan<byte> json, out string? failure)
    {
        try
        {
            failure = null;
            return PrivateSetters.Read(json, _reader);
        }
        catch (Exception e) when (e is NotSupportedException or InvalidOperationException)
        {
            failure = e.Message;
            return JsonSerializer.Deserialize(json, _given);
        }
    }
}

/// <summary>The serialized forms that identify a member of a set.</summary>
/// <param name="Former">
/// The member's bytes in releases up to 0.3, which did not store public fields; null if they are the same, or identify
/// no particular member.
/// </param>
/// <param name="OmitsFields">
/// Whether the bytes omit public fields that deserialization restores anyway. In releases up to 0.3, members with other
/// field values had these same bytes.
/// </param>
internal readonly record struct MemberBytes(Bytes Bytes, byte[]? Former = null, bool OmitsFields = false)
{
    /// <summary>
    /// The member's possible bytes in release 0.4, which also stored fields that are marked as not serialized.
    /// </summary>
    public Bytes[] Marked { get; init; } = [];
}
