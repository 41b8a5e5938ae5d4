using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kvorum.Client;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Hosting.Embedding;
using Kvorum.Server.Requests;

namespace Kvorum.Server;

/// <summary>
/// Reads and writes JSON values, with the same limits, timeouts and exceptions as <see cref="TextKeys"/>.
/// </summary>
/// <remarks>
/// Each method has two overloads. One takes source-generated metadata, which trimmed applications need. The other uses
/// reflection with <see cref="JsonSerializerOptions.Web"/>. A value that would not survive the round trip through JSON
/// is rejected with an <see cref="ArgumentException"/>; see <see cref="KvorumOptions.RefusesChangedValues"/>.
/// </remarks>
public static class JsonKeys
{
    private const string Trimming = "Reflection over T; trimmed programs pass a JsonTypeInfo<T>.";

    /// <summary>Reads and deserializes a value; returns the type's default if the key does not exist.</summary>
    /// <exception cref="ReadTimeoutException">No quorum confirmed a linearizable read in time.</exception>
    /// <exception cref="JsonException">The value is not valid JSON for this type.</exception>
    public static async Task<T?> GetJsonAsync<T>(
        this IKvorum kvorum, string key, JsonTypeInfo<T> type, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancellationToken = default) =>
        await KeyCalls.FindAsync(kvorum, key, consistency, cancellationToken).ConfigureAwait(false) is { } found
            ? ExactJson<T>.Of(type).Read(found.Value)
            : default;

    /// <inheritdoc cref="GetJsonAsync{T}(IKvorum, string, JsonTypeInfo{T}, Consistency, CancellationToken)"/>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static Task<T?> GetJsonAsync<T>(
        this IKvorum kvorum, string key, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancellationToken = default) =>
        kvorum.GetJsonAsync(key, TypeOf<T>(), consistency, cancellationToken);

    /// <summary>
    /// Reads a value with its revision, for <c>TryPutJsonAsync</c>; returns null if the key does not exist.
    /// </summary>
    /// <exception cref="JsonException">The value is not valid JSON for this type.</exception>
    public static async Task<Versioned<T?>?> FindJsonAsync<T>(
        this IKvorum kvorum, string key, JsonTypeInfo<T> type, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancellationToken = default) =>
        await KeyCalls.FindAsync(kvorum, key, consistency, cancellationToken).ConfigureAwait(false) is { } found
            ? new Versioned<T?>(ExactJson<T>.Of(type).Read(found.Value), found.ModRevision)
            : null;

    /// <inheritdoc cref="FindJsonAsync{T}(IKvorum, string, JsonTypeInfo{T}, Consistency, CancellationToken)"/>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static Task<Versioned<T?>?> FindJsonAsync<T>(
        this IKvorum kvorum, string key, Consistency consistency = Consistency.Linearizable,
        CancellationToken cancellationToken = default) =>
        kvorum.FindJsonAsync(key, TypeOf<T>(), consistency, cancellationToken);

    /// <summary>Writes a value as JSON. Completes and fails like <see cref="TextKeys.PutTextAsync"/>.</summary>
    /// <returns>The revision of the write.</returns>
    public static Task<long> PutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, JsonTypeInfo<T> type,
        CancellationToken cancellationToken = default) =>
        value is null
            ? throw new ArgumentNullException(nameof(value),
                "Expected an object, found null, which is indistinguishable from a missing key.")
            : KeyCalls.PutAsync(kvorum, key, Serialize(kvorum, value, type), cancellationToken);

    /// <inheritdoc cref="PutJsonAsync{T}(IKvorum, string, T, JsonTypeInfo{T}, CancellationToken)"/>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static Task<long> PutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, CancellationToken cancellationToken = default) =>
        kvorum.PutJsonAsync(key, value, TypeOf<T>(), cancellationToken);

    /// <summary>Writes a value as JSON if the key is unchanged, like <see cref="TextKeys.TryPutTextAsync"/>.</summary>
    /// <param name="expectedRevision">The revision from <c>FindJsonAsync</c>; 0 if the key must not exist.</param>
    /// <returns>False if the key's revision differs; nothing was changed.</returns>
    public static Task<bool> TryPutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, long expectedRevision, JsonTypeInfo<T> type,
        CancellationToken cancellationToken = default) =>
        KeyCalls.TryAsync(
            kvorum, key, expectedRevision,
            new TxnOperation
            {
                Put = new Put(KeyCalls.BytesOf(key), Serialize(kvorum, value, type)),
            },
            cancellationToken);

    /// <inheritdoc cref="TryPutJsonAsync{T}(IKvorum, string, T, long, JsonTypeInfo{T}, CancellationToken)"/>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static Task<bool> TryPutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, long expectedRevision,
        CancellationToken cancellationToken = default) =>
        kvorum.TryPutJsonAsync(key, value, expectedRevision, TypeOf<T>(), cancellationToken);

    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    private static JsonTypeInfo<T> TypeOf<T>() => JsonSerializerOptions.Web.GetTypeInfo<T>();

    private static byte[] Serialize<T>(IKvorum kvorum, T value, JsonTypeInfo<T> type) =>
        ExactJson<T>.Of(type).Write(value, (kvorum as GatedKvorum)?.ChangedValues?.Value);
}
