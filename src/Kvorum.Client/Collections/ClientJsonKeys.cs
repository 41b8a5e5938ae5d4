using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>Single keys with JSON values, which are stored and checked like those of the collections.</summary>
[SuppressMessage("ApiDesign", "RS0026", Justification = "The JsonTypeInfo argument tells overloads apart.")]
public static class ClientJsonKeys
{
    /// <summary>Reads a key that holds JSON.</summary>
    /// <returns>The value with its revision; null if the key does not exist.</returns>
    /// <exception cref="KvorumUnreadableValueException">The stored value cannot be deserialized.</exception>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    [OverloadResolutionPriority(2)] // A target-typed new() means the options.
    public static Task<StoredValue<T>?> GetJsonAsync<T>(
        this KvorumClient client, Bytes key, ReadOptions? options = null, CancellationToken cancellationToken = default)
        where T : notnull => client.GetJsonAsync(key, JsonReflection.TypeOf<T>(), options, cancellationToken);

    /// <inheritdoc cref="GetJsonAsync{T}(KvorumClient, Bytes, ReadOptions, CancellationToken)"/>
    /// <param name="type">Source-generated JSON metadata, for trimmed and AOT applications.</param>
    [OverloadResolutionPriority(1)]
    public static async Task<StoredValue<T>?> GetJsonAsync<T>(
        this KvorumClient client, Bytes key, JsonTypeInfo<T> type, ReadOptions? options = null,
        CancellationToken cancellationToken = default)
        where T : notnull
    {
        var codec = CodecOf(client, type);
        return await client.GetAsync(key, options, cancellationToken).ConfigureAwait(false) is { } found
            ? new(codec.Decode(found.Value, key, found.ModRevision), found.ModRevision, found.LeaseId)
            : null;
    }

    /// <summary>Reads a key that holds JSON; null if it does not exist.</summary>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<StoredValue<T>?> GetJsonAsync<T>(
        this KvorumClient client, Bytes key, CancellationToken cancellationToken)
        where T : notnull => client.GetJsonAsync<T>(key, options: null, cancellationToken);

    /// <summary>Reads a key that holds JSON; null if it does not exist.</summary>
    public static Task<StoredValue<T>?> GetJsonAsync<T>(
        this KvorumClient client, Bytes key, JsonTypeInfo<T> type, CancellationToken cancellationToken)
        where T : notnull => client.GetJsonAsync(key, type, options: null, cancellationToken);

    /// <summary>Writes a value as JSON. Completes when a majority of the nodes has it on disk.</summary>
    /// <returns>The revision of the write.</returns>
    /// <exception cref="ArgumentException">The value would not survive a round trip; nothing was written.</exception>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    [OverloadResolutionPriority(2)] // A target-typed new() means the options.
    public static Task<long> PutJsonAsync<T>(
        this KvorumClient client, Bytes key, T value, PutOptions? options = null,
        CancellationToken cancellationToken = default)
        where T : notnull => client.PutJsonAsync(key, value, JsonReflection.TypeOf<T>(), options, cancellationToken);

    /// <inheritdoc cref="PutJsonAsync{T}(KvorumClient, Bytes, T, PutOptions, CancellationToken)"/>
    /// <param name="type">Source-generated JSON metadata, for trimmed and AOT applications.</param>
    [OverloadResolutionPriority(1)]
    public static Task<long> PutJsonAsync<T>(
        this KvorumClient client, Bytes key, T value, JsonTypeInfo<T> type, PutOptions? options = null,
        CancellationToken cancellationToken = default)
        where T : notnull => client.PutAsync(key, CodecOf(client, type).Encode(value), options, cancellationToken);

    /// <summary>Writes a value as JSON, and returns the revision of the write.</summary>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<long> PutJsonAsync<T>(
        this KvorumClient client, Bytes key, T value, CancellationToken cancellationToken)
        where T : notnull => client.PutJsonAsync(key, value, options: null, cancellationToken);

    /// <summary>Writes a value as JSON, and returns the revision of the write.</summary>
    public static Task<long> PutJsonAsync<T>(
        this KvorumClient client, Bytes key, T value, JsonTypeInfo<T> type, CancellationToken cancellationToken)
        where T : notnull => client.PutJsonAsync(key, value, type, options: null, cancellationToken);

    /// <summary>
    /// Writes a value as JSON if the key still has the given revision. Like any put, it removes the key's expiry.
    /// </summary>
    /// <param name="revision">
    /// The <see cref="StoredValue{TValue}.Revision"/> that was read, as from an HTTP <c>If-Match</c> header; 0 if the
    /// key must not exist.
    /// </param>
    /// <returns>The key's new revision; null if the key had another revision, and nothing was written.</returns>
    /// <exception cref="ArgumentException">The value would not survive a round trip; nothing was written.</exception>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<long?> TryPutJsonAsync<T>(
        this KvorumClient client, Bytes key, T value, long revision, CancellationToken cancellationToken = default)
        where T : notnull =>
        client.TryPutJsonAsync(key, value, revision, JsonReflection.TypeOf<T>(), cancellationToken);

    /// <inheritdoc cref="TryPutJsonAsync{T}(KvorumClient, Bytes, T, long, CancellationToken)"/>
    /// <param name="type">Source-generated JSON metadata, for trimmed and AOT applications.</param>
    public static Task<long?> TryPutJsonAsync<T>(
        this KvorumClient client, Bytes key, T value, long revision, JsonTypeInfo<T> type,
        CancellationToken cancellationToken = default)
        where T : notnull =>
        client.TryPutAsync(key, CodecOf(client, type).Encode(value), revision, leaseId: 0, cancellationToken);

    /// <summary>Writes a key if its mod revision is <paramref name="revision"/>.</summary>
    /// <returns>The revision of the write; null if the condition failed.</returns>
    internal static async Task<long?> TryPutAsync(
        this KvorumClient client, Bytes key, Bytes value, long revision, long leaseId,
        CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        var put = new Transaction()
            .If(Condition.ModRevision(KvorumClient.Required(key), revision)).Then(Step.Put(key, value, leaseId));
        var done = await client.CommitAsync(put, options: null, cancellationToken).ConfigureAwait(false);
        return done.Succeeded ? done.Revision : null;
    }

    private static ValueCodec<T> CodecOf<T>(KvorumClient client, JsonTypeInfo<T> type)
        where T : notnull => new(new JsonValueSerializer<T>(type), client.ChangedValues);
}
