using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>Extends a caller's JSON contract with public fields and non-public setters.</summary>
internal static class JsonContracts
{
    /// <returns>The same contract if it cannot be extended.</returns>
    public static JsonTypeInfo<T> Extend<T>(JsonTypeInfo<T> given, Action<JsonSerializerOptions>? configure)
    {
        // Keep a contract that the caller built or modified by hand, because its options would not recreate it.
        return given.Options.TypeInfoResolver is { } resolver
            && Try(() => given.Options.GetTypeInfo(typeof(T))) == given
            // Fall back to a contract without fields, because a field's JSON name may clash with another member's.
            ? Try(() => Create(hasFields: true)) ?? Try(() => Create(hasFields: false)) ?? given
            : given;

        JsonTypeInfo<T> Create(bool hasFields)
        {
            var options = new JsonSerializerOptions(given.Options)
            {
                IncludeFields = hasFields,
                TypeInfoResolver = resolver.WithAddedModifier(type => Complete(type, given.Options)),
            };
            var untyped = new NameClashConverter(given.Options);
            options.Converters.Add(untyped);
            configure?.Invoke(options);
            options.MakeReadOnly();
            var extended = (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T));
            untyped.IsActive = true;
            return extended;
        }
    }

    /// <returns>Null if the function throws, as it may when it runs code of the user's type.</returns>
    public static T? Try<T>(Func<T?> function)
        where T : class
    {
        try
        {
            return function();
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            return null;
        }
    }

    private static void Complete(JsonTypeInfo type, JsonSerializerOptions given)
    {
        if (type is { Kind: JsonTypeInfoKind.Object, Properties: [], OriginatingResolver: JsonSerializerContext })
        {
            try
            {
                _ = JsonSerializer.Deserialize("{}"u8, given.GetTypeInfo(type.Type));
            }
            catch (Exception e) when (e is not InvalidOperationException)
            {
                // The call only tests whether the context can deserialize. If it was generated for serialization only,
                // the InvalidOperationException propagates and the contract is not extended. Other exceptions are
                // irrelevant.
            }
        }

        foreach (var field in JsonMembers.AddedTo(type, given))
        {
            field.IsRequired = false; // Releases up to 0.3 did not store fields.
            if (Try(() => given.GetTypeInfo(field.PropertyType)) is null)
            {
                type.Properties.Remove(field);
            }
            else if (field.Set is { } set && JsonMembers.IsMarked(type, field))
            {
                // Release 0.4 stored fields that are marked as not serialized, and set members contain them with
                // default values. Reading such a default must not overwrite the field's initial value.
                var none = JsonMembers.DefaultOf(field.PropertyType);
                field.Set = (target, value) => set(target, Equals(value, none) ? field.Get?.Invoke(target) : value);
            }
        }

        type.Properties.ToList().ForEach(PrivateSetters.AddTo);
    }

    /// <summary>
    /// Serializes a value that is declared as <c>object</c> without its fields, if their names clash with other
    /// members.
    /// </summary>
    private sealed class NameClashConverter(JsonSerializerOptions given) : WritingConverter<object>(
        (writer, value) => JsonSerializer.Serialize(writer, value, given.GetTypeInfo(value.GetType())))
    {
        private readonly JsonSerializerOptions _withFields = new(given) { IncludeFields = true };

        /// <summary>
        /// Whether the converter applies. It is off while the contracts of the declared types are created, so that it
        /// handles only types that are first seen at run time.
        /// </summary>
        public bool IsActive { get; set; }

        public override bool CanConvert(Type typeToConvert) => IsActive
            && Try(() => _withFields.TypeInfoResolver?.GetTypeInfo(typeToConvert, _withFields)?.Properties ?? [])
                is null;
    }
}

internal class WritingConverter<T>(Action<Utf8JsonWriter, T> write) : JsonConverter<T>
{
    public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        throw new NotSupportedException("This converter only writes.");

    public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) => write(writer, value);
}
