using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// Extends a caller's JSON contract (<c>JsonTypeInfo</c>), so that it also serializes public fields and uses non-public
/// setters.
/// </summary>
internal static class JsonContracts
{
    /// <returns>The same contract if it cannot be extended.</returns>
    public static JsonTypeInfo<T> Extend<T>(JsonTypeInfo<T> given, Action<JsonSerializerOptions>? configure)
    {
        // If the caller built or modified the contract by hand, return it unchanged. The extended contract is created
        // from the serializer options, so it would lack the caller's changes.
        return given.Options.TypeInfoResolver is { } resolver
            && Try(() => given.Options.GetTypeInfo<T>()) == given
            // If including fields fails, try without them: a field's JSON name may clash with another member's.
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
            var extended = options.GetTypeInfo<T>();
            untyped.IsActive = true;
            return extended;
        }
    }

    /// <returns>
    /// The function's result; null if it throws, which can happen when it calls code in the user's type.
    /// </returns>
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
                // This call only tests whether the source-generated context can deserialize. If the context was
                // generated for serialization only, the call throws InvalidOperationException, which propagates so that
                // the contract is not extended. Any other exception is ignored.
            }
        }

        foreach (var field in JsonMembers.AddedTo(type, given))
        {
            field.IsRequired = false; // Values written by releases up to 0.3 have no fields.
            if (Try(() => given.GetTypeInfo(field.PropertyType)) is null)
            {
                type.Properties.Remove(field);
            }
            else if (field.Set is { } set && JsonMembers.IsMarked(field))
            {
                // This field is marked as not serialized, but release 0.4 stored such fields, and the stored elements
                // of sets contain them with default values. When a default value is read, keep the field's initial
                // value instead.
                var none = JsonMembers.DefaultOf(field.PropertyType);
                field.Set = (target, value) => set(target, Equals(value, none) ? field.Get?.Invoke(target) : value);
            }
        }

        type.Properties.ToList().ForEach(PrivateSetters.AddTo);
    }

    /// <summary>
    /// Handles values that are declared as <c>object</c>. If the JSON names of a value's fields clash with those of its
    /// other members, the value is serialized without its fields.
    /// </summary>
    private sealed class NameClashConverter(JsonSerializerOptions given) : WritingConverter<object>(
        (writer, value) => JsonSerializer.Serialize(writer, value, given.GetTypeInfo(value.GetType())))
    {
        private readonly JsonSerializerOptions _withFields = new(given) { IncludeFields = true };

        /// <summary>
        /// Whether the converter is enabled. It is disabled while the contracts for the statically declared types are
        /// being created, so that it handles only the types that are first encountered at run time.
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
