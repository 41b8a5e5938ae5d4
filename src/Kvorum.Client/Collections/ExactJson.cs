using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>Converts values to JSON, and refuses those that it finds would come back changed. Thread-safe.</summary>
/// <remarks>
/// A value is serialized once, because its getters, callbacks and sequences may have effects. Its public fields are
/// cut out again if it comes back with them anyway, because those bytes identify the set members already stored.
/// </remarks>
internal sealed class ExactJson<T>
{
    /// <summary>The largest key, and so an upper limit for a member of a set.</summary>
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

        // A converter is trusted with a number or date, and a context that was generated only for writing cannot read.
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

    /// <exception cref="ArgumentException">The value would come back changed.</exception>
    /// <remarks>Releases 0.4 and 0.5 of the package Kvorum call this overload, so its signature must stay.</remarks>
    public byte[] Write(T value) => Write(value, policy: null);

    /// <exception cref="ArgumentException">The value would come back changed.</exception>
    public byte[] Write(T value, ChangedValuePolicy? policy) =>
        Write(value, isMember: false, nameof(value), policy).Json;

    /// <param name="isStored">False for a lookup, which also accepts a member that cannot be stored.</param>
    /// <exception cref="ArgumentException">The member would come back changed.</exception>
    public MemberBytes WriteMember(T member, bool isStored, ChangedValuePolicy? policy = null)
    {
        var (json, recording) = Write(member, isMember: true, isStored ? nameof(member) : null, policy);

        // An empty object says nothing about the member that was added.
        var bytes = json == recording.Plain
            ? new MemberBytes(json, OmitsFields: recording.Whole.Length > json.Length)
            : new MemberBytes(json, Former: recording.Plain is [(byte)'{', (byte)'}'] ? null : recording.Plain);
        return recording.HasMarkedFields ? bytes with { Marked = WriteMarked(member, recording) } : bytes;
    }

    /// <summary>The getters of a task or a lazy value in a marked field could block or start work.</summary>
    private static void RefuseBehaviour(JsonTypeInfo type)
    {
        if (type.Kind is JsonTypeInfoKind.Object && Nullable.GetUnderlyingType(type.Type) is null
            && (JsonMembers.IsBehaviour(type.Type) || type.Type.Name is "Lazy`1"))
        {
            type.OnSerializing = _ => throw new NotSupportedException($"{type.Type} holds no data.");
        }
    }

    /// <returns>What release 0.4 stored for the member, with its marked fields cleared and as they are.</returns>
    private Bytes[] WriteMarked(T member, JsonRecording first) => JsonContracts.Try<Bytes[]>(() =>
    {
        // A marked field may hold a large cache. The stream throws when it is full, which ends the serialization.
        var buffer = new byte[KeyBytesMax];
        using var stream = new MemoryStream(buffer);
        JsonSerializer.Serialize(stream, member, _markedWriter.Value);

        // If the first pass consumed a sequence, these bytes identify a different member.
        var isRepeatable = first.IsSameAs(JsonRecording.Of(member, _memberWriter.Value, isCopy: false));
        return isRepeatable ? [first.Whole, buffer[..(int)stream.Position]] : null;
    }) ?? [first.Whole];

    /// <param name="parameter">The parameter name for the exception; null to skip the check.</param>
    private (byte[] Json, JsonRecording Recording) Write(
        T value, bool isMember, string? parameter, ChangedValuePolicy? policy)
    {
        var writer = (isMember ? _memberWriter : _valueWriter).Value;
        var recording = JsonRecording.Of(value, writer, isCopy: false);

        // A copy comes first, because a sequence in the value may be enumerable only once.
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

    /// <summary>Reads the value back; null unless the result is written the same again.</summary>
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
                var changed = JsonContracts.Try(() => ChangedMembers.Find(value, last ?? RecordCopy(), RecordCopy));
                var refused = policy.Apply(typeof(T), changed ?? []);
                loss = refused is null ? null : $"{refused} {JsonCheck.Changed}";
            }

            return loss is null ? null : failure ?? loss;

            JsonRecording RecordCopy() => last = JsonRecording.Of(copy, writer, isCopy: true);
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            return e.Message; // Also from the type's own constructor and setters.
        }
    }

    /// <param name="failure">Why the value was read without its fields and private setters, if it was.</param>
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

/// <summary>What identifies a member of a set.</summary>
/// <param name="Former">Its identity in releases up to 0.3, which stored no fields; null if it is the same.</param>
/// <param name="OmitsFields">Its fields have their defaults, so these bytes are also others' former identity.</param>
internal readonly record struct MemberBytes(Bytes Bytes, byte[]? Former = null, bool OmitsFields = false)
{
    /// <summary>Its possible identities in release 0.4, which stored the fields marked as not serialized.</summary>
    public Bytes[] Marked { get; init; } = [];
}
