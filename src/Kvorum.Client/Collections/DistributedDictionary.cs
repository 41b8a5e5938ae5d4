using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// A dictionary that processes share through the cluster. Each process keeps a local copy, which by default follows
/// every change, so reads use no network. A completed write is durable and visible in that copy. Thread-safe.
/// </summary>
/// <example>
/// <code>
/// await using var prices = await DistributedDictionary&lt;decimal&gt;.OpenAsync(client, "prices");
/// await prices.SetAsync("tea", 2.40m);
/// Console.WriteLine(prices["tea"]);
/// </code>
/// </example>
/// <remarks>
/// <para>The entry <c>tea</c> of the dictionary <c>prices</c> is stored under the key <c>prices/tea</c>. Do not nest
/// names: the dictionary <c>a</c> would include the entries of <c>a/b</c>.</para>
/// <para>The copy holds all values in deserialized form, and each enumeration sees a single revision. Readers share the
/// value objects, so write a new value instead of mutating one.</para>
/// <para>An entry whose key is not text or whose value cannot be deserialized is logged, listed in
/// <see cref="UnreadableKeys"/>, and omitted from enumeration, <see cref="Count"/> and <see cref="ContainsKey"/>.
/// Reading its value throws <see cref="KvorumUnreadableValueException"/>.</para>
/// </remarks>
[SuppressMessage("Design", "CA1000", Justification = "Opened by its type, as a constructor would be.")]
public sealed partial class DistributedDictionary<TValue>
    : IReadOnlyDictionary<string, TValue>, IAsyncDisposable, IDisposable
    where TValue : notnull
{
    private const int PrintedEntriesMax = 100;
    private const int PrintedLengthMax = 200;

    private readonly KvorumClient _client;
    private readonly DictionaryCodec<TValue> _codec;
    private readonly DictionaryCopy<TValue> _copy;
    private readonly RefreshPolicy _policy;
    private readonly UpdateTurns _turns;
    private readonly CancellationTokenSource _stop = new();
    private readonly SemaphoreSlim _refreshing = new(1);
    private Task _following = Task.CompletedTask;
    private long _refreshedAt;
    private long _mustShow;
    private int _isDisposed;

    private DistributedDictionary(KvorumClient client, DictionaryCodec<TValue> codec, RefreshPolicy policy)
    {
        _client = client;
        _codec = codec;
        _copy = new DictionaryCopy<TValue>(client, codec);
        _policy = policy;
        _turns = new UpdateTurns(client.Time, client.Options.Timeout);
    }

    /// <summary>The prefix of the dictionary's keys in the cluster, without the trailing slash.</summary>
    public string Name => _codec.Name;

    /// <summary>The revision of the store that the copy shows. Only a restore can lower it.</summary>
    public long Revision => _copy.Snapshot.Revision;

    /// <summary>
    /// Whether the local copy is caught up with a node that has a leader. Always false with the refresh policies
    /// <c>Frozen</c> and <c>AtMostEvery</c>. An unresponsive node is detected after twice
    /// <see cref="KvorumClientOptions.PingInterval"/>.
    /// </summary>
    public bool IsCurrent => _copy.IsCurrent;

    /// <summary>The keys that are omitted because they are not text or their values cannot be deserialized.</summary>
    public IReadOnlyCollection<string> UnreadableKeys => [.. _copy.Snapshot.Unreadable.Keys];

    /// <summary>The number of readable entries in the local copy.</summary>
    public int Count => Fresh().Values.Count;

    public IEnumerable<string> Keys => Fresh().Values.Keys;

    public IEnumerable<TValue> Values => Fresh().Values.Values.Select(stored => stored.Value);

    private bool Follows => _policy.Kind is RefreshKind.Live or RefreshKind.Always;

    /// <summary>Gets a value from the local copy.</summary>
    /// <exception cref="KeyNotFoundException">The key does not exist.</exception>
    /// <exception cref="KvorumUnreadableValueException">The stored value cannot be deserialized.</exception>
    public TValue this[string key] => TryGetValue(key, out var value)
        ? value
        : throw new KeyNotFoundException($"Dictionary '{Name}' has no key '{key}' at revision {Revision}.");

    /// <summary>Loads a dictionary with JSON values, and keeps it up to date according to the refresh policy.</summary>
    /// <param name="name">Entries are stored under <c>name/</c>. The dictionary need not exist yet.</param>
    /// <exception cref="KvorumClientException">The cluster could not be read.</exception>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<DistributedDictionary<TValue>> OpenAsync(
        KvorumClient client, string name, RefreshPolicy refresh = default,
        CancellationToken cancellationToken = default) =>
        OpenAsync(client, name, new JsonValueSerializer<TValue>(), refresh, cancellationToken);

    /// <summary>Opens a dictionary with source-generated JSON metadata, for trimmed and AOT applications.</summary>
    /// <param name="type">The metadata of the value type, such as <c>ShopJson.Default.Price</c>.</param>
    public static Task<DistributedDictionary<TValue>> OpenAsync(
        KvorumClient client, string name, JsonTypeInfo<TValue> type, RefreshPolicy refresh = default,
        CancellationToken cancellationToken = default) =>
        OpenAsync(client, name, new JsonValueSerializer<TValue>(type), refresh, cancellationToken);

    /// <summary>Opens a dictionary with a custom serializer.</summary>
    public static async Task<DistributedDictionary<TValue>> OpenAsync(
        KvorumClient client, string name, IValueSerializer<TValue> serializer, RefreshPolicy refresh = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        var codec = new DictionaryCodec<TValue>(name, serializer, client.ChangedValues);
        var opened = new DistributedDictionary<TValue>(client, codec, refresh);
        await opened.BeginAsync(cancellationToken).ConfigureAwait(false);
        return opened;
    }

    /// <summary>Whether the local copy has a readable value for the key.</summary>
    public bool ContainsKey(string key) => Fresh().Values.ContainsKey(key);

    /// <summary>Gets a value from the local copy, or returns false if the key does not exist.</summary>
    /// <exception cref="KvorumUnreadableValueException">The stored value cannot be deserialized.</exception>
    public bool TryGetValue(string key, [MaybeNullWhen(false)] out TValue value)
    {
        var snapshot = Fresh();
        if (snapshot.Values.TryGetValue(key, out var stored))
        {
            value = stored.Value;
            return true;
        }

        value = default;
        return snapshot.Unreadable.TryGetValue(key, out var problem) ? throw problem.ToException() : false;
    }

    /// <summary>Enumerates the entries at a single revision, in no particular order.</summary>
    public IEnumerator<KeyValuePair<string, TValue>> GetEnumerator() =>
        Fresh().Values.Select(pair => KeyValuePair.Create(pair.Key, pair.Value.Value)).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>
    /// Streams the changes of all writers as they reach the local copy, from the start of the enumeration.
    /// </summary>
    /// <param name="beginsWithAll">Yields the existing entries first, with no gap before the changes.</param>
    /// <remarks>
    /// The latest value of each key is always reported. If the reader falls 10,000 changes behind, or the copy must
    /// reload after a compaction, it gets the net difference without intermediate values. A value that cannot be
    /// deserialized is skipped, and listed in <see cref="UnreadableKeys"/>. The enumeration ends when the dictionary is
    /// disposed.
    /// </remarks>
    /// <exception cref="ObjectDisposedException">The client was disposed.</exception>
    public async IAsyncEnumerable<DictionaryChange<TValue>> Changes(
        bool beginsWithAll = false, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var reader = _copy.Subscribe(beginsWithAll);
        try
        {
            while (await reader.NextAsync(cancellationToken).ConfigureAwait(false) is { } changes)
            {
                foreach (var change in changes)
                {
                    yield return change;
                }
            }
        }
        finally
        {
            _copy.Unsubscribe(reader);
        }
    }

    /// <summary>
    /// Shows the local copy in key order, such as <c>{coffee: 3, tea: 2}</c>, without contacting the cluster. It shows
    /// at most 100 entries, and 200 characters of each.
    /// </summary>
    public override string ToString()
    {
        var values = _copy.Snapshot.Values;
        var shown = values.OrderBy(pair => pair.Key, StringComparer.Ordinal).Take(PrintedEntriesMax)
            .Select(pair => FormattableString.Invariant($"{pair.Key}: {pair.Value.Value}"))
            .Select(entry => entry.Length > PrintedLengthMax ? $"{entry[..PrintedLengthMax]}…" : entry);
        var rest = values.Count > PrintedEntriesMax ? $", … {values.Count - PrintedEntriesMax} more" : "";
        return $"{{{string.Join(", ", shown)}{rest}}}";
    }

    /// <summary>Stops updating the local copy, which stays readable. The data in the cluster is unaffected.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
        {
            return;
        }

        await _stop.CancelAsync().ConfigureAwait(false);
        await _following.ConfigureAwait(false);
        _copy.End(reason: null);
        _stop.Dispose();
    }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    private async Task BeginAsync(CancellationToken cancellationToken)
    {
        _refreshedAt = _client.Options.Time.GetTimestamp();
        await _copy.ReadAsync(cancellationToken).ConfigureAwait(false);
        if (!Follows)
        {
            return;
        }

        _following = _copy.FollowAsync(_stop.Token);
        await _copy.Followed.WaitAsync(_client.Options.Timeout, _client.Options.Time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (cancellationToken.IsCancellationRequested)
        {
            await DisposeAsync().ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }
}
