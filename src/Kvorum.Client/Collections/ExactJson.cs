using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>Converts values to JSON that reads back as the same value, and refuses the others. Thread-safe.</summary>
/// <remarks>
/// A value is written with the caller's contract wherever that loses nothing, because those bytes identify the set
/// members that are already stored. Otherwise it is written with its public fields.
/// </remarks>
internal sealed class ExactJson<T>
{
    private static readonly ConditionalWeakTable<JsonTypeInfo<T>, ExactJson<T>> Known = [];

    private readonly JsonTypeInfo<T> _given;
    private readonly JsonTypeInfo<T> _whole;
    private readonly JsonTypeInfo<T> _inspected;
    private readonly JsonInspection _inspection = new();

    /// <summary>A number, date or other type that a converter handles alone needs no check.</summary>
    private readonly bool _isScalar;

    private ExactJson(JsonTypeInfo<T> given)
    {
        _given = given;
        _whole = Derive(given, _ => { });
        _inspected = Derive(given, _inspection.AddTo);
        _isScalar = given.Kind is JsonTypeInfoKind.None && Nullable.GetUnderlyingType(typeof(T)) is null
            && typeof(T) != typeof(object) && typeof(T) != typeof(string);
    }

    public static ExactJson<T> Of(JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(type);
        return Known.GetValue(type, given => new ExactJson<T>(given));
    }

    public T? Read(ReadOnlySpan<byte> json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, _whole);
        }
        catch (Exception e) when (IsContractError(e))
        {
            // A field or private setter has a type that JSON cannot create.
            return JsonSerializer.Deserialize(json, _given);
        }
    }

    /// <exception cref="ArgumentException">The value would come back changed.</exception>
    public byte[] Write(T value)
    {
        var (json, loss) = Choose(value);
        return loss is null ? json : throw Refusal(loss, nameof(value));
    }

    /// <param name="isStored">False for a lookup, which also accepts a member that cannot be stored.</param>
    /// <exception cref="ArgumentException">The member would come back changed.</exception>
    public MemberBytes WriteMember(T member, bool isStored)
    {
        var (json, loss) = Choose(member);
        if (isStored && loss is not null)
        {
            throw Refusal(loss, nameof(member));
        }

        var given = JsonSerializer.SerializeToUtf8Bytes(member, _given);
        if (json.AsSpan().SequenceEqual(given))
        {
            return new MemberBytes(json, OmitsFields: TryWriteWhole(member) is { } whole && whole.Length > json.Length);
        }

        // An empty object says nothing about the member that was added.
        return given is [(byte)'{', (byte)'}'] ? new MemberBytes(json) : new MemberBytes(json, Former: given);
    }

    private static bool IsContractError(Exception e) => e is NotSupportedException or InvalidOperationException;

    private static ArgumentException Refusal(string loss, string parameter) => new(
        $"A value of type {typeof(T)} would not be read back as it is, so it was not stored: {loss}", parameter);

    /// <summary>The same contract with public fields and non-public setters, if it can be extended.</summary>
    private static JsonTypeInfo<T> Derive(JsonTypeInfo<T> given, Action<JsonSerializerOptions> configure)
    {
        try
        {
            // Metadata that the caller built or changed by hand is not what its options would create again.
            if (given.Options.TypeInfoResolver is not { } resolver
                || !given.Options.TryGetTypeInfo(typeof(T), out var own) || own != given)
            {
                return given;
            }

            var options = new JsonSerializerOptions(given.Options)
            {
                IncludeFields = true,
                TypeInfoResolver = resolver.WithAddedModifier(type => JsonContracts.Complete(type, given.Options)),
            };
            configure(options);
            options.MakeReadOnly();
            return (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T));
        }
        catch (Exception e) when (IsContractError(e))
        {
            return given; // For example, a field has the JSON name of a property.
        }
    }

    private (byte[] Json, string? Loss) Choose(T value)
    {
        var json = JsonSerializer.SerializeToUtf8Bytes(value, _given);
        if (_isScalar || value is null || FindLoss(value, json) is not { } loss)
        {
            return (json, null);
        }

        return TryWriteWhole(value) is { } whole && !whole.AsSpan().SequenceEqual(json)
            ? (whole, FindLoss(value, whole))
            : (json, loss);
    }

    private byte[]? TryWriteWhole(T value)
    {
        try
        {
            return JsonSerializer.SerializeToUtf8Bytes(value, _whole);
        }
        catch (Exception e) when (e is JsonException || IsContractError(e))
        {
            return null;
        }
    }

    /// <returns>Why the JSON does not restore the value; null if it does.</returns>
    private string? FindLoss(T value, byte[] json)
    {
        var isRead = false;
        try
        {
            var copy = Read(json);
            isRead = true;
            return copy is null ? "it is written as null." : _inspection.FindLoss(value, copy, _inspected);
        }
        catch (InvalidOperationException) when (!isRead && _given.OriginatingResolver is JsonSerializerContext
            && (_whole == _given || TryWriteWhole(value) is null))
        {
            return null; // A context that was generated only for writing cannot be checked.
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            return e.Message; // Also from the type's own constructor and accessors.
        }
    }
}

/// <summary>What identifies a member of a set.</summary>
/// <param name="Former">Its identity in releases up to 0.3, which stored no fields; null if it is the same.</param>
/// <param name="OmitsFields">Its fields have their defaults, so these bytes are also others' former identity.</param>
internal readonly record struct MemberBytes(Bytes Bytes, byte[]? Former = null, bool OmitsFields = false);
