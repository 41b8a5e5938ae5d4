using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Kvorum.Client;
using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// Overloads that accept a cancellation token directly after the required arguments, or by the name
/// <c>cancellationToken</c>.
/// </summary>
/// <remarks>
/// The original methods name the token <c>cancel</c>, and some have optional parameters before it. These overloads
/// declare it as <c>in</c>, so overload resolution still prefers any other method that matches.
/// </remarks>
public static class NodeTokenOverloads
{
    /// <inheritdoc cref="JsonKeys.FindJsonAsync{T}(IKvorum, string, Consistency, CancellationToken)"/>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<Versioned<T?>?> FindJsonAsync<T>(
        this IKvorum kvorum, string key, in CancellationToken cancellationToken) =>
        kvorum.FindJsonAsync<T>(key, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.FindJsonAsync{T}(IKvorum, string, Consistency, CancellationToken)"/>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<Versioned<T?>?> FindJsonAsync<T>(
        this IKvorum kvorum, string key, Consistency consistency, in CancellationToken cancellationToken) =>
        kvorum.FindJsonAsync<T>(key, consistency, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.FindJsonAsync{T}(IKvorum, string, JsonTypeInfo{T}, Consistency, CancellationToken)"/>
    public static Task<Versioned<T?>?> FindJsonAsync<T>(
        this IKvorum kvorum, string key, JsonTypeInfo<T> type, in CancellationToken cancellationToken) =>
        kvorum.FindJsonAsync(key, type, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.FindJsonAsync{T}(IKvorum, string, JsonTypeInfo{T}, Consistency, CancellationToken)"/>
    public static Task<Versioned<T?>?> FindJsonAsync<T>(
        this IKvorum kvorum, string key, JsonTypeInfo<T> type, Consistency consistency,
        in CancellationToken cancellationToken) =>
        kvorum.FindJsonAsync(key, type, consistency, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.GetJsonAsync{T}(IKvorum, string, Consistency, CancellationToken)"/>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<T?> GetJsonAsync<T>(this IKvorum kvorum, string key, in CancellationToken cancellationToken) =>
        kvorum.GetJsonAsync<T>(key, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.GetJsonAsync{T}(IKvorum, string, Consistency, CancellationToken)"/>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<T?> GetJsonAsync<T>(
        this IKvorum kvorum, string key, Consistency consistency, in CancellationToken cancellationToken) =>
        kvorum.GetJsonAsync<T>(key, consistency, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.GetJsonAsync{T}(IKvorum, string, JsonTypeInfo{T}, Consistency, CancellationToken)"/>
    public static Task<T?> GetJsonAsync<T>(
        this IKvorum kvorum, string key, JsonTypeInfo<T> type, in CancellationToken cancellationToken) =>
        kvorum.GetJsonAsync(key, type, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.GetJsonAsync{T}(IKvorum, string, JsonTypeInfo{T}, Consistency, CancellationToken)"/>
    public static Task<T?> GetJsonAsync<T>(
        this IKvorum kvorum, string key, JsonTypeInfo<T> type, Consistency consistency,
        in CancellationToken cancellationToken) =>
        kvorum.GetJsonAsync(key, type, consistency, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.PutJsonAsync{T}(IKvorum, string, T, JsonTypeInfo{T}, CancellationToken)"/>
    public static Task<long> PutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, JsonTypeInfo<T> type, in CancellationToken cancellationToken) =>
        kvorum.PutJsonAsync(key, value, type, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.PutJsonAsync{T}(IKvorum, string, T, CancellationToken)"/>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<long> PutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, in CancellationToken cancellationToken) =>
        kvorum.PutJsonAsync(key, value, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.TryPutJsonAsync{T}(IKvorum, string, T, long, JsonTypeInfo{T}, CancellationToken)"/>
    public static Task<bool> TryPutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, long expectedRevision, JsonTypeInfo<T> type,
        in CancellationToken cancellationToken) =>
        kvorum.TryPutJsonAsync(key, value, expectedRevision, type, cancel: cancellationToken);

    /// <inheritdoc cref="JsonKeys.TryPutJsonAsync{T}(IKvorum, string, T, long, CancellationToken)"/>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<bool> TryPutJsonAsync<T>(
        this IKvorum kvorum, string key, T value, long expectedRevision, in CancellationToken cancellationToken) =>
        kvorum.TryPutJsonAsync(key, value, expectedRevision, cancel: cancellationToken);

    /// <inheritdoc cref="KvorumHosting.WaitForKvorumAsync"/>
    public static Task WaitForKvorumAsync(this IServiceProvider services, in CancellationToken cancellationToken) =>
        services.WaitForKvorumAsync(cancel: cancellationToken);

    /// <inheritdoc cref="KvorumHosting.WaitForKvorumAsync"/>
    public static Task WaitForKvorumAsync(
        this IServiceProvider services, string? name, in CancellationToken cancellationToken) =>
        services.WaitForKvorumAsync(name, cancel: cancellationToken);

    /// <inheritdoc cref="TextKeys.DeleteAsync"/>
    public static Task<bool> DeleteAsync(this IKvorum kvorum, string key, in CancellationToken cancellationToken) =>
        kvorum.DeleteAsync(key, cancel: cancellationToken);

    /// <inheritdoc cref="TextKeys.FindTextAsync"/>
    public static Task<Versioned<string>?> FindTextAsync(
        this IKvorum kvorum, string key, in CancellationToken cancellationToken) =>
        kvorum.FindTextAsync(key, cancel: cancellationToken);

    /// <inheritdoc cref="TextKeys.FindTextAsync"/>
    public static Task<Versioned<string>?> FindTextAsync(
        this IKvorum kvorum, string key, Consistency consistency, in CancellationToken cancellationToken) =>
        kvorum.FindTextAsync(key, consistency, cancel: cancellationToken);

    /// <inheritdoc cref="TextKeys.GetTextAsync"/>
    public static Task<string?> GetTextAsync(this IKvorum kvorum, string key, in CancellationToken cancellationToken) =>
        kvorum.GetTextAsync(key, cancel: cancellationToken);

    /// <inheritdoc cref="TextKeys.GetTextAsync"/>
    public static Task<string?> GetTextAsync(
        this IKvorum kvorum, string key, Consistency consistency, in CancellationToken cancellationToken) =>
        kvorum.GetTextAsync(key, consistency, cancel: cancellationToken);

    /// <inheritdoc cref="TextKeys.PutTextAsync"/>
    public static Task<long> PutTextAsync(
        this IKvorum kvorum, string key, string value, in CancellationToken cancellationToken) =>
        kvorum.PutTextAsync(key, value, cancel: cancellationToken);

    /// <inheritdoc cref="TextKeys.TryDeleteAsync"/>
    public static Task<bool> TryDeleteAsync(
        this IKvorum kvorum, string key, long expectedRevision, in CancellationToken cancellationToken) =>
        kvorum.TryDeleteAsync(key, expectedRevision, cancel: cancellationToken);

    /// <inheritdoc cref="TextKeys.TryPutTextAsync"/>
    public static Task<bool> TryPutTextAsync(
        this IKvorum kvorum, string key, string value, long expectedRevision, in CancellationToken cancellationToken) =>
        kvorum.TryPutTextAsync(key, value, expectedRevision, cancel: cancellationToken);

    /// <inheritdoc cref="IKvorum.FinalizeUpgradeAsync"/>
    public static Task FinalizeUpgradeAsync(
        this IKvorum kvorum, TimeSpan timeout, in CancellationToken cancellationToken) =>
        kvorum.FinalizeUpgradeAsync(timeout, cancel: cancellationToken);

    /// <inheritdoc cref="IKvorum.FindLeaseAsync"/>
    public static Task<LeaseStatus?> FindLeaseAsync(
        this IKvorum kvorum, long id, bool withKeys, TimeSpan timeout, in CancellationToken cancellationToken) =>
        kvorum.FindLeaseAsync(id, withKeys, timeout, cancel: cancellationToken);

    /// <inheritdoc cref="IKvorum.ProposeAsync"/>
    public static Task<CommandResult> ProposeAsync(
        this IKvorum kvorum, Command command, TimeSpan timeout, in CancellationToken cancellationToken) =>
        kvorum.ProposeAsync(command, timeout, cancel: cancellationToken);

    /// <inheritdoc cref="IKvorum.ReadAsync(RangeQuery, Consistency, TimeSpan, CancellationToken)"/>
    public static Task<RangeResult> ReadAsync(
        this IKvorum kvorum, RangeQuery query, Consistency consistency, TimeSpan timeout,
        in CancellationToken cancellationToken) =>
        kvorum.ReadAsync(query, consistency, timeout, cancel: cancellationToken);

    /// <inheritdoc cref="IKvorum.ReadAsync(Txn, Consistency, TimeSpan, CancellationToken)"/>
    public static Task<CommandResult> ReadAsync(
        this IKvorum kvorum, Txn txn, Consistency consistency, TimeSpan timeout,
        in CancellationToken cancellationToken) =>
        kvorum.ReadAsync(txn, consistency, timeout, cancel: cancellationToken);
}
