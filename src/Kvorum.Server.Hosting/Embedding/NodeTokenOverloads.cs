using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Kvorum.Client;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>Overloads that accept a cancellation token directly after the required arguments.</summary>
/// <remarks>
/// They declare the token as <c>in</c>, so overload resolution still prefers any other method that matches.
/// </remarks>
public static class NodeTokenOverloads
{
    /// <inheritdoc cref="JsonKeys.FindJsonAsync{T}(IKvorum, string, Consistency, CancellationToken)"/>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<Versioned<T?>?> FindJsonAsync<T>(
        this IKvorum kvorum, string key, in CancellationToken cancellationToken) =>
        kvorum.FindJsonAsync<T>(key, Consistency.Linearizable, cancellationToken);

    /// <inheritdoc cref="JsonKeys.FindJsonAsync{T}(IKvorum, string, JsonTypeInfo{T}, Consistency, CancellationToken)"/>
    public static Task<Versioned<T?>?> FindJsonAsync<T>(
        this IKvorum kvorum, string key, JsonTypeInfo<T> type, in CancellationToken cancellationToken) =>
        kvorum.FindJsonAsync(key, type, Consistency.Linearizable, cancellationToken);

    /// <inheritdoc cref="JsonKeys.GetJsonAsync{T}(IKvorum, string, Consistency, CancellationToken)"/>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<T?> GetJsonAsync<T>(this IKvorum kvorum, string key, in CancellationToken cancellationToken) =>
        kvorum.GetJsonAsync<T>(key, Consistency.Linearizable, cancellationToken);

    /// <inheritdoc cref="JsonKeys.GetJsonAsync{T}(IKvorum, string, JsonTypeInfo{T}, Consistency, CancellationToken)"/>
    public static Task<T?> GetJsonAsync<T>(
        this IKvorum kvorum, string key, JsonTypeInfo<T> type, in CancellationToken cancellationToken) =>
        kvorum.GetJsonAsync(key, type, Consistency.Linearizable, cancellationToken);

    /// <inheritdoc cref="KvorumHosting.WaitForKvorumAsync"/>
    public static Task WaitForKvorumAsync(this IServiceProvider services, in CancellationToken cancellationToken) =>
        services.WaitForKvorumAsync(name: null, cancellationToken);

    /// <inheritdoc cref="TextKeys.FindTextAsync"/>
    public static Task<Versioned<string>?> FindTextAsync(
        this IKvorum kvorum, string key, in CancellationToken cancellationToken) =>
        kvorum.FindTextAsync(key, Consistency.Linearizable, cancellationToken);

    /// <inheritdoc cref="TextKeys.GetTextAsync"/>
    public static Task<string?> GetTextAsync(this IKvorum kvorum, string key, in CancellationToken cancellationToken) =>
        kvorum.GetTextAsync(key, Consistency.Linearizable, cancellationToken);
}
