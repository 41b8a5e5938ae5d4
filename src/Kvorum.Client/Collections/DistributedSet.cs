using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>A set that processes share. Thread-safe; keeps no local copy.</summary>
/// <remarks>
/// <para>If several callers add the same member concurrently, exactly one gets true. A completed change survives node
/// failures, and reads are linearizable.</para>
/// <para>After a <see cref="KvorumOutcomeUnknownException"/> or a cancellation, the change may have been applied, or
/// may still be.</para>
/// <para>Each member is a key under <c>NAME/</c> that contains its serialized form: JSON by default, and at most 65,000
/// bytes. Members are equal if these bytes are. Adding, removing or testing a member takes one call, and up to two
/// more reads if it has fields that are marked as not serialized.</para>
/// </remarks>
public sealed class DistributedSet<T>
    where T : notnull
{
    /// <summary>
    /// The value to store when a member's public fields all have their defaults, and are therefore omitted from its
    /// key. Releases up to 0.3 wrote the same key with an empty value, whatever the fields contained, so an empty value
    /// matches a member with any field values. This value tells the two cases apart.
    /// </summary>
    private const string Exact = "exact";

    private readonly KvorumClient _client;
    private readonly ValueCodec<T> _codec;
    private readonly Bytes _prefix;
    private readonly KeyRange _range;

    /// <summary>Null if the members are not JSON, so that every key under the prefix is one.</summary>
    private readonly OwnKeys? _jsonKeys;

    /// <param name="name">Members are stored under <c>NAME/</c>.</param>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public DistributedSet(KvorumClient client, string name)
        : this(client, name, new JsonValueSerializer<T>())
    {
    }

    /// <param name="name">Members are stored under <c>NAME/</c>.</param>
    /// <param name="type">Source-generated JSON metadata, for trimmed and AOT applications.</param>
    public DistributedSet(KvorumClient client, string name, JsonTypeInfo<T> type)
        : this(client, name, new JsonValueSerializer<T>(type))
    {
    }

    /// <param name="name">Members are stored under <c>NAME/</c>.</param>
    /// <param name="serializer">
    /// Converts values to and from bytes. Unless it is a <see cref="JsonValueSerializer{TValue}"/>, any key can be a
    /// member, so nothing else may use the prefix.
    /// </param>
    public DistributedSet(KvorumClient client, string name, IValueSerializer<T> serializer)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        _client = client;
        _codec = new ValueCodec<T>(serializer, client.ChangedValues);
        _prefix = $"{name}/";
        _range = KeyRange.Prefix(_prefix);
        _jsonKeys = serializer is JsonValueSerializer<T> ? new OwnKeys(client, _range, IsJsonMember) : null;
    }

    /// <summary>Adds a member.</summary>
    /// <returns>True if the member was added; false if it was already present.</returns>
    public async Task<bool> AddAsync(T member, CancellationToken cancellationToken = default)
    {
        var keys = KeysOf(member, isStored: true);
        if (await FindMarkedAsync(keys, cancellationToken).ConfigureAwait(false) is not [])
        {
            return false;
        }

        var (key, former, omitsFields) = keys;
        var add = new Transaction().If(Condition.Missing(key)).Then(Step.Put(key, omitsFields ? Exact : ""));
        if (former is null)
        {
            return (await CommitAsync(add, cancellationToken).ConfigureAwait(false)).Succeeded;
        }

        var result = await CommitAsync(IfStored(former).Else(Step.Run(add)), cancellationToken).ConfigureAwait(false);
        return result.Steps is [{ Inner.Succeeded: true }];
    }

    /// <summary>Removes a member.</summary>
    /// <returns>Whether the member was present.</returns>
    public Task<bool> RemoveAsync(T member, CancellationToken cancellationToken = default) =>
        RemoveKeysAsync(KeysOf(member, isStored: false), cancellationToken);

    /// <summary>Whether the set contains a member.</summary>
    public async Task<bool> ContainsAsync(T member, CancellationToken cancellationToken = default)
    {
        var keys = KeysOf(member, isStored: false);
        if (await FindMarkedAsync(keys, cancellationToken).ConfigureAwait(false) is not [])
        {
            return true;
        }

        var (key, former, _) = keys;
        if (former is null)
        {
            return await _client.CountAsync(
                KeyRange.Of(key), options: null, cancellationToken).ConfigureAwait(false) > 0;
        }

        var result = await CommitAsync(IfStored(former).Else(Step.Get(key)), cancellationToken).ConfigureAwait(false);
        return result.Succeeded || result.Steps[0].Item is not null;
    }

    /// <summary>Counts the members. With JSON, that reads them.</summary>
    public async Task<long> CountAsync(CancellationToken cancellationToken = default) => _jsonKeys is null
        ? await _client.CountAsync(_range, options: null, cancellationToken).ConfigureAwait(false)
        : (await _jsonKeys.CountAsync(cancellationToken).ConfigureAwait(false)).Count;

    /// <summary>Yields all members at a single revision, ordered by their serialized bytes.</summary>
    /// <exception cref="KvorumUnreadableValueException">
    /// A member cannot be deserialized; the message names its key.
    /// </exception>
    public async IAsyncEnumerable<T> ReadAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var pages = _client.PagesAsync(
            _range, new ListOptions { IsKeysOnly = true, SkipsCount = true }, cancellationToken);
        await foreach (var page in pages.ConfigureAwait(false))
        {
            foreach (var item in page.Items.Where(item => _jsonKeys is null || IsJsonMember(item.Key)))
            {
                yield return _codec.Decode(item.Key.Memory[_prefix.Length..], item.Key, item.ModRevision);
            }
        }
    }

    /// <summary>
    /// Removes all members that exist when the call begins. That is atomic, except that a large set may take several
    /// writes if members are added meanwhile, or if it shares its prefix with many collections.
    /// </summary>
    /// <returns>The number of members removed.</returns>
    public Task<long> ClearAsync(CancellationToken cancellationToken = default) =>
        _jsonKeys?.ClearAsync(cancellationToken) ?? _client.DeleteAsync(_range, options: null, cancellationToken);

    /// <summary>
    /// Starts a transaction with the condition that this key exists and has an empty value, which is how releases up to
    /// 0.3 stored a member. The condition fails for a missing key.
    /// </summary>
    private static Transaction IfStored(Bytes former) => new Transaction().If(Condition.Value(former, ""));

    /// <summary>
    /// Finds the keys under which release 0.4 stored this member. That release included the member's fields that are
    /// marked as not serialized in the key. Such a field may hold a secret, so each key is checked with a separate
    /// read. Using the keys as conditions of a write would record them in the cluster's log.
    /// </summary>
    private async Task<List<Bytes>> FindMarkedAsync(MemberBytes keys, CancellationToken cancellationToken)
    {
        List<Bytes> found = [];
        foreach (var key in keys.Marked.Distinct())
        {
            if (key != keys.Bytes && key.Length <= ExactJson<T>.KeyBytesMax
                && await _client.GetAsync(key, options: null, cancellationToken).ConfigureAwait(false) is not null)
            {
                found.Add(key);
            }
        }

        return found;
    }

    private async Task<bool> RemoveKeysAsync(MemberBytes keys, CancellationToken cancellationToken)
    {
        var marked = await FindMarkedAsync(keys, cancellationToken).ConfigureAwait(false);
        if (keys.Former is null && marked.Count == 0)
        {
            return await _client.DeleteAsync(keys.Bytes, options: null, cancellationToken).ConfigureAwait(false);
        }

        Step[] deletes = [.. marked.Append(keys.Bytes).Select(key => Step.Delete(key))];
        var remove = keys.Former is { } former
            ? IfStored(former).Then(Step.Delete(former)).Then(deletes).Else(deletes)
            : new Transaction().Then(deletes);
        return (await CommitAsync(
            remove, cancellationToken).ConfigureAwait(false)).Steps.Any(step => step.DeletedCount > 0);
    }

    private Task<TransactionResult> CommitAsync(Transaction transaction, CancellationToken cancellationToken) =>
        _client.CommitAsync(transaction, options: null, cancellationToken);

    private MemberBytes KeysOf(T member, bool isStored)
    {
        var encoded = _codec.EncodeMember(member, isStored);
        return encoded with
        {
            Bytes = KeyOf(encoded.Bytes),
            Former = encoded.Former is null ? null : KeyOf(encoded.Former),
            Marked = [.. encoded.Marked.Select(KeyOf)],
        };
    }

    private bool IsJsonMember(Bytes key) => MemberKeys.IsJson(key.Span[_prefix.Length..]);

    private byte[] KeyOf(Bytes member) => [.. _prefix.Span, .. member.Span];
}
