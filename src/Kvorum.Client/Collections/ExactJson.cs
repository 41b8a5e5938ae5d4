using System.Collections;
using System.Collections.Concurrent;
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
/// value survives a round trip even without its public fields, those fields are removed from the JSON. Earlier releases
/// did not write public fields, and a set member is identified by its bytes, so this keeps existing members matching.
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

    /// <summary>The unions that a value can contain, as a set. The writers find them.</summary>
    private readonly ConcurrentDictionary<Type, bool> _unions = new();

    private ExactJson(JsonTypeInfo<T> given)
    {
        _given = given;
        _reader = JsonContracts.Extend(given, configure: null);
        _valueWriter = new(() => JsonRecording.WriterFor(given, isMember: false, union => _unions[union] = true));
        _memberWriter = new(() => JsonRecording.WriterFor(given, isMember: true, union => _unions[union] = true));
        _markedWriter = new(() => JsonContracts.Extend(
            given, options => options.TypeInfoResolver = options.TypeInfoResolver?.WithAddedModifier(RefuseBehaviour)));

        // Written values are normally deserialized again to check that nothing is lost. Skip that check for a scalar
        // such as a number or date, whose converter is trusted, and for a source-generated context that cannot
        // deserialize.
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

    /// <param name="policy">Null for the default, which refuses every change.</param>
    /// <exception cref="ArgumentException">The value would not survive a round trip.</exception>
    public byte[] Write(T value, ChangedValuePolicy? policy = null) =>
        Write(value, isMember: false, nameof(value), policy).Json;

    /// <param name="isStored">
    /// True if the set member will be stored. False if it is only being looked up, which skips the round-trip check.
    /// </param>
    /// <exception cref="ArgumentException">The member would not survive a round trip.</exception>
    public MemberBytes WriteMember(T member, bool isStored, ChangedValuePolicy? policy = null)
    {
        var (json, recording) = Write(member, isMember: true, isStored ? nameof(member) : null, policy);

        // Releases up to 0.3 identified a set member by its JSON without public fields, so return that form as Former.
        // Omit it if it is the empty object {}, which does not identify any particular member.
        var bytes = json == recording.Plain
            ? new MemberBytes(json, OmitsFields: recording.Whole.Length > json.Length)
            : new MemberBytes(json, Former: recording.Plain is [(byte)'{', (byte)'}'] ? null : recording.Plain);
        return recording.HasMarkedFields ? bytes with { Marked = WriteMarked(member, recording) } : bytes;
    }

    /// <summary>
    /// Modifies a JSON contract so that serializing a task, lazy value, iterator or similar object throws. Such objects
    /// may occur in fields whose attributes exclude them from serialization, and reading one could block, start work or
    /// consume items.
    /// </summary>
    private static void RefuseBehaviour(JsonTypeInfo type)
    {
        if (type.Kind is JsonTypeInfoKind.Object && Nullable.GetUnderlyingType(type.Type) is null
            && (JsonMembers.IsBehaviour(type.Type) || type.Type.Name is "Lazy`1"))
        {
            type.OnSerializing = _ => throw new NotSupportedException($"{type.Type} holds no data.");
        }

        foreach (var member in type.Properties.Where(member => JsonMembers.IsMarked(member)))
        {
            // Only fields need this check. A property is written even if it has an attribute such as
            // [IgnoreDataMember], so the normal serialization, which runs before this one, has already read it.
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
    /// One or two byte sequences under which release 0.4 may have stored the set member. In the first sequence, fields
    /// whose attributes exclude them from serialization have their default values. In the second, if present, those
    /// fields have their actual values.
    /// </returns>
    private Bytes[] WriteMarked(T member, JsonRecording first) => JsonContracts.Try<Bytes[]>(() =>
    {
        // Write to a fixed-size buffer, because a field that is marked as not serialized may hold a large cache. The
        // stream throws when it is full, which aborts the serialization.
        var buffer = new byte[KeyBytesMax];
        using var stream = new MemoryStream(buffer);
        JsonSerializer.Serialize(stream, member, _markedWriter.Value);

        // Return the bytes just written only if serializing the set member again gives the same result as 'first'. The
        // first serialization may have consumed a lazy sequence, and the new bytes would then describe a different set
        // member.
        var isRepeatable = first.IsSameAs(JsonRecording.Of(member, _memberWriter.Value, isCopy: false));
        return isRepeatable ? [first.Whole, buffer[..(int)stream.Position]] : null;
    }) ?? [first.Whole];

    /// <param name="parameter">
    /// The parameter name for the <c>ArgumentException</c> that is thrown if the value would not survive a round trip;
    /// null to skip the round-trip check.
    /// </param>
    private (byte[] Json, JsonRecording Recording) Write(
        T value, bool isMember, string? parameter, ChangedValuePolicy? policy)
    {
        var writer = (isMember ? _memberWriter : _valueWriter).Value;
        var recording = new JsonRecording(isCopy: false);
        try
        {
            recording.Record(value, writer);
        }
        catch (Exception e) when (parameter is not null
            && e is not (OutOfMemoryException or OperationCanceledException))
        {
            var member = MemberRead.Describe(recording.Current);
            throw Refusal($"{member} cannot be written. {JsonRemedies.Unwritable} {e.Message}", parameter, e);
        }

        if (parameter is not null && recording.StoredDespiteMark is { } marked)
        {
            throw Refusal($"{MemberRead.Describe(marked)} {JsonRemedies.Marked}", parameter);
        }

        // The public fields could not be removed from the recorded JSON, so serialize again without them. Serialize a
        // deserialized copy if possible, because a sequence in the original value may be enumerable only once.
        if (isMember && recording.HasUncutFields
            && !(FindEqualCopy(recording, writer) is T equal && recording.TryCompletePlain(equal, _given)))
        {
            recording.TryCompletePlain(value, _given);
        }

        var copy = recording.Plain == recording.Whole ? null : JsonContracts.Try(
            () => Read(recording.Plain) is { } read ? JsonRecording.Of(read, writer, isCopy: true) : null);
        var json = copy is not null && recording.HasFieldsOf(copy) ? recording.Plain : recording.Whole;
        var isChecked = parameter is not null && _isChecked && value is not null;
        var loss = isChecked ? FindLoss(recording, json, writer, policy ?? ChangedValuePolicy.Default) : null;
        return loss is null ? (json, recording) : throw Refusal(loss, parameter);
    }

    private static ArgumentException Refusal(string reason, string? parameter, Exception? cause = null) =>
        new($"A value of type {typeof(T)} was not stored: {reason}", parameter, cause);

    /// <summary>Deserializes a copy of the value. Returns null unless the copy serializes to the same JSON.</summary>
    private object? FindEqualCopy(JsonRecording value, JsonTypeInfo<T> writer) => JsonContracts.Try<object>(() =>
        Read(value.Whole) is { } copy && value.IsSameAs(JsonRecording.Of(copy, writer, isCopy: true)) ? copy : null);

    private string? FindLoss(JsonRecording value, byte[] json, JsonTypeInfo<T> writer, ChangedValuePolicy policy)
    {
        try
        {
            var copy = Read(json, out var failure);
            if (copy is null)
            {
                return failure ?? "it is written as null.";
            }

            JsonRecording? last = null;
            var loss = JsonCheck.FindLoss(
                value, () => last = JsonContracts.Try(() => JsonRecording.Of(copy, writer, isCopy: true)));
            if (loss is null && policy.IsEnabled)
            {
                ChangedMember[]? changes = JsonContracts.Try(() => last ?? RecordCopy(null)) is { } recorded
                    ? JsonContracts.Try(() => ChangedMembers.Find(value, recorded, RecordCopy, policy))
                    : [new("$", $"it {JsonRemedies.Changed}")];
                loss = policy.Apply(typeof(T), changes ?? []);
            }

            return loss is null ? null : failure is null ? loss : $"{loss} {failure}";

            JsonRecording RecordCopy(Action<WrittenObject>? onObject) =>
                JsonRecording.OfDamagedCopy(copy, writer, onObject);
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            // Any exception means that the value does not survive a round trip, even one thrown by the type's own
            // constructor or setters.
            return e is NotSupportedException && value.AbstractProblem is { } problem ? problem : Explain(e, value);
        }
    }

    /// <summary>Describes a failure to deserialize, with the member if the serializer gives its path.</summary>
    private string Explain(Exception failure, JsonRecording value)
    {
        var path = (failure as JsonException)?.Path;
        var read = value.Reads.Where(read => path?.EndsWith($".{read.Member.Name}", StringComparison.Ordinal) is true)
            .MaxBy(read => read.Path == path);
        var subject = path is null ? "it" : $"{read?.Declaration ?? "the value"} at {path}";
        var isUnion = _unions.Keys.Any(union => failure.Message.Contains($"'{union}'", StringComparison.Ordinal));
        return $"{subject} cannot be read back. {(isUnion ? JsonRemedies.Union : JsonRemedies.Unreadable)} "
            + failure.Message;
    }

    /// <summary>
    /// Deserializes a value, including its public fields and private setters. If that is not supported, falls back to
    /// the caller's unmodified <c>JsonTypeInfo</c>, which ignores those members.
    /// </summary>
    /// <param name="failure">The message of the error that caused the fallback; null if there was no fallback.</param>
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
/// The bytes under which releases up to 0.3, which did not store public fields, stored the member. Null if those bytes
/// equal <c>Bytes</c>, or are an empty JSON object and so identify no particular member.
/// </param>
/// <param name="OmitsFields">
/// Whether <c>Bytes</c> leaves out public fields because deserialization restores their values anyway. Releases up to
/// 0.3 also used these same bytes for members whose fields had other values.
/// </param>
internal readonly record struct MemberBytes(Bytes Bytes, byte[]? Former = null, bool OmitsFields = false)
{
    /// <summary>
    /// The byte sequences under which release 0.4 may have stored this set member. That release also serialized fields
    /// whose attributes exclude them from serialization.
    /// </summary>
    public Bytes[] Marked { get; init; } = [];
}
