using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>Values as JSON, as <see cref="TextKeys"/> has them as text: the same limits, waits and failures.</summary>
/// <remarks>
/// Each call comes twice: with the type's metadata from a source generator, which trimmed programs need, and without
/// it, by reflection with the settings of the web (<see cref="JsonSerializerOptions.Web"/>).
/// </remarks>
public static class JsonKeys
{
    private const string Trimming = "Reflection over T; trimmed programs pass a JsonTypeInfo<T>.";

    /// <summary>The object under a key; default when there is no such key.</summary>
    /// <exception cref="ReadTimeoutException">No quorum confirmed the read in time; never of a local one.</exception>
    /// <exception cref="JsonException">The value is no JSON of this type.</exception>
    public static async Task<T?> GetJsonAsync<T>(
        this IKvorum kvorum, string key, JsonTypeInfo<T> type, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancel = default) =>
        await KeyCalls.FindAsync(kvorum, key, consistency, cancel).ConfigureAwait(false) is { } found
            ? JsonSerializer.Deserialize(found.Value, type)
            : default;

    /// <inheritdoc cref="GetJsonAsync{T}(IKvorum, string, JsonTypeInfo{T}, Consistency, CancellationToken)"/>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static Task<T?> GetJsonAsync<T>(
        this IKvorum kvorum, string key, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancel = default) =>
        kvorum.GetJsonAsync(key, TypeOf<T>(), consistency, cancel);

    /// <summary>
    /// The object with the revision that wrote it, for <c>TryPutJsonAsync</c>; null when there is no such key.
    /// </summary>
    /// <exception cref="JsonException">The value is no JSON of this type.</exception>
    public static async Task<Versioned<T?>?> FindJsonAsync<T>(
        this IKvorum kvorum, string key, JsonTypeInfo<T> type, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancel = default) =>
        await KeyCalls.FindAsync(kvorum, key, consistency, cancel).ConfigureAwait(false) is { } found
            ? new Versioned<T?>(JsonSerializer.Deserialize(found.Value, type), found.ModRevision)
            : null;

    /// <inheritdoc cref="FindJsonAsync{T}(IKvorum, string, JsonTypeInfo{T}, Consistency, CancellationToken)"/>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static Task<Versioned<T?>?> FindJsonAsync<T>(
        this IKvorum kvorum, string key, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancel = default) =>
        kvorum.FindJsonAsync(key, TypeOf<T>(), consistency, cancel);

    /// <summary>Writes an object; as <see cref="TextKeys.PutTextAsync"/>.</summary>
    /// <returns>The revision that wrote it.</returns>
    public static Task<long> PutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, JsonTypeInfo<T> type, CancellationToken cancel = default) =>
        value is null
            ? throw new ArgumentNullException(nameof(value),
                "Expected an object, found null, which is indistinguishable from a missing key.")
            : KeyCalls.PutAsync(kvorum, key, JsonSerializer.SerializeToUtf8Bytes(value, type), cancel);

    /// <inheritdoc cref="PutJsonAsync{T}(IKvorum, string, T, JsonTypeInfo{T}, CancellationToken)"/>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static Task<long> PutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, CancellationToken cancel = default) =>
        kvorum.PutJsonAsync(key, value, TypeOf<T>(), cancel);

    /// <summary>
    /// Writes an object if nobody has changed the key since a revision; as <see cref="TextKeys.TryPutTextAsync"/>.
    /// </summary>
    /// <param name="expectedRevision">As <c>FindJsonAsync</c> told it; 0: only if there is no such key.</param>
    /// <returns>False when somebody was faster; nothing was changed then.</returns>
    public static Task<bool> TryPutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, long expectedRevision, JsonTypeInfo<T> type,
        CancellationToken cancel = default) =>
        KeyCalls.TryAsync(
            kvorum, key, expectedRevision,
            new TxnOperation
            {
                Put = new Put(KeyCalls.BytesOf(key), JsonSerializer.SerializeToUtf8Bytes(value, type)),
            },
            cancel);

    /// <inheritdoc cref="TryPutJsonAsync{T}(IKvorum, string, T, long, JsonTypeInfo{T}, CancellationToken)"/>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static Task<bool> TryPutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, long expectedRevision, CancellationToken cancel = default) =>
        kvorum.TryPutJsonAsync(key, value, expectedRevision, TypeOf<T>(), cancel);

    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    private static JsonTypeInfo<T> TypeOf<T>() => (JsonTypeInfo<T>)JsonSerializerOptions.Web.GetTypeInfo(typeof(T));
}
