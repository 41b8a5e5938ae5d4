using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <content>Overloads that take the cancellation token without the refresh policy before it.</content>
[SuppressMessage("ApiDesign", "RS0027", Justification = "A call that fits both means the one without 'in'.")]
public sealed partial class DistributedDictionary<TValue>
{
    /// <inheritdoc cref="OpenAsync(KvorumClient, string, IValueSerializer{TValue}, RefreshPolicy, CancellationToken)"/>
    public static Task<DistributedDictionary<TValue>> OpenAsync(
        KvorumClient client, string name, IValueSerializer<TValue> serializer,
        in CancellationToken cancellationToken) =>
        OpenAsync(client, name, serializer, refresh: default, cancellationToken);

    /// <inheritdoc cref="OpenAsync(KvorumClient, string, RefreshPolicy, CancellationToken)"/>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<DistributedDictionary<TValue>> OpenAsync(
        KvorumClient client, string name, in CancellationToken cancellationToken) =>
        OpenAsync(client, name, refresh: default, cancellationToken);

    /// <inheritdoc cref="OpenAsync(KvorumClient, string, JsonTypeInfo{TValue}, RefreshPolicy, CancellationToken)"/>
    public static Task<DistributedDictionary<TValue>> OpenAsync(
        KvorumClient client, string name, JsonTypeInfo<TValue> type, in CancellationToken cancellationToken) =>
        OpenAsync(client, name, type, refresh: default, cancellationToken);
}
