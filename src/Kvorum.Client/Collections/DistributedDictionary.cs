using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// A dictionary that many programs share: it lives in the cluster, and each program has a copy of it that follows every
/// change. Reads cost no network; writes are in the cluster, and in this copy, when they complete. Thread-safe.
/// </summary>
/// <example>
/// <code>
/// await using var prices = await DistributedDictionary&lt;decimal&gt;.OpenAsync(client, "prices");
/// await prices.SetAsync("tea", 2.40m);
/// Console.WriteLine(prices["tea"]);
/// </code>
/// </example>
/// <remarks>
/// <para>
/// Key <c>tea</c> of the dictionary <c>prices</c> is the key <c>prices/tea</c> of the cluster. No name may be the
/// beginning of another one: <c>a</c> would hold what is in <c>a/b</c>.
/// </para>
/// <para>
/// The copy holds every key with its value as an object. Each enumeration shows one revision, whatever happens
/// meanwhile. The objects are shared by all who read: do not change them, set a new one.
/// </para>
/// <para>
/// A key that holds something the serializer cannot read, or that is no text, is left out of enumerations,
/// <see cref="Count"/> and <see cref="ContainsKey"/>, logged and named by <see cref="UnreadableKeys"/>. Whoever asks
/// for its value is told so by a <see cref="KvorumUnreadableValueException"/>.
/// </para>
/// </remarks>
[SuppressMessage("Design", "CA1000", Justification = "Opened by its type, as a constructor would be.")]
public sealed partial class DistributedDictionary<TValue> : IReadOnlyDictionary<string, TValue>, IAsyncDisposable
    where TValue : notnull
{
    private readonly KvorumClient _client;
    private readonly DictionaryCodec<TValue> _codec;
    private readonly DictionaryCopy<TValue> _copy;
    private readonly RefreshPolicy _policy;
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
    }

    /// <summary>The beginning of its keys in the cluster, without the '/' behind it.</summary>
    public string Name => _codec.Name;

    /// <summary>The revision of the store that the copy shows. Only a restore can lower it.</summary>
    public long Revision => _copy.Picture.Revision;

    /// <summary>
    /// A node that hears the leader tells of every change, and has told all it knows. False while no such node is
    /// found, and always with a policy that does not follow. A node that stands still is noticed after twice <see
    /// cref="KvorumClientOptions.PingInterval"/>.
    /// </summary>
    public bool IsCurrent => _copy.IsCurrent;

    /// <summary>Keys that are left out because what they hold cannot be read, or because they are no text.</summary>
    public IReadOnlyCollection<string> UnreadableKeys => [.. _copy.Picture.Unreadable.Keys];

    /// <summary>How many keys have a value.</summary>
    public int Count => Fresh().Values.Count;

    public IEnumerable<string> Keys => Fresh().Values.Keys;

    public IEnumerable<TValue> Values => Fresh().Values.Values.Select(stored => stored.Value);

    private bool Follows => _policy.Kind is RefreshKind.Live or RefreshKind.Always;

    /// <exception cref="KeyNotFoundException">There is no such key.</exception>
    /// <exception cref="KvorumUnreadableValueException">What it holds is no such value.</exception>
    public TValue this[string key] => TryGetValue(key, out var value)
        ? value
        : throw new KeyNotFoundException($"Dictionary '{Name}' has no key '{key}' at revision {Revision}.");

    /// <summary>Reads the dictionary and begins to follow it; its values are JSON.</summary>
    /// <param name="name">Where its keys stand: below <c>name/</c>. It need not exist.</param>
    /// <exception cref="KvorumClientException">The cluster could not be read.</exception>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public static Task<DistributedDictionary<TValue>> OpenAsync(
        KvorumClient client, string name, RefreshPolicy refresh = default, CancellationToken cancel = default) =>
        OpenAsync(client, name, new JsonValueSerializer<TValue>(), refresh, cancel);

    /// <summary>The same with a source-generated context, which trimming and compiling ahead of time need.</summary>
    /// <param name="type">Such as <c>ShopJson.Default.Price</c>.</param>
    public static Task<DistributedDictionary<TValue>> OpenAsync(
        KvorumClient client, string name, JsonTypeInfo<TValue> type, RefreshPolicy refresh = default,
        CancellationToken cancel = default) =>
        OpenAsync(client, name, new JsonValueSerializer<TValue>(type), refresh, cancel);

    /// <summary>The same with values in a form of your own.</summary>
    public static async Task<DistributedDictionary<TValue>> OpenAsync(
        KvorumClient client, string name, IValueSerializer<TValue> serializer, RefreshPolicy refresh = default,
        CancellationToken cancel = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        var opened = new DistributedDictionary<TValue>(client, new DictionaryCodec<TValue>(name, serializer), refresh);
        await opened.BeginAsync(cancel).ConfigureAwait(false);
        return opened;
    }

    /// <summary>Whether the key has a value that can be read.</summary>
    public bool ContainsKey(string key) => Fresh().Values.ContainsKey(key);

    /// <exception cref="KvorumUnreadableValueException">What the key holds is no such value.</exception>
    public bool TryGetValue(string key, [MaybeNullWhen(false)] out TValue value)
    {
        var picture = Fresh();
        if (picture.Values.TryGetValue(key, out var stored))
        {
            value = stored.Value;
            return true;
        }

        value = default;
        return picture.Unreadable.TryGetValue(key, out var problem) ? throw problem.ToException() : false;
    }

    /// <summary>All keys with their values, as they are at one revision, in no order.</summary>
    public IEnumerator<KeyValuePair<string, TValue>> GetEnumerator() =>
        Fresh().Values.Select(pair => KeyValuePair.Create(pair.Key, pair.Value.Value)).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Changes from when this is enumerated, by whomever they are made, as this copy takes them in.</summary>
    /// <param name="beginsWithAll">First tell all that is there, so that there is no gap between the two.</param>
    /// <remarks>
    /// Each key's last value is told for sure. A reader that falls 10,000 changes behind, or a copy that was cut off
    /// for so long that history is compacted, is told the difference: values that were replaced in between are left
    /// out. The enumeration ends when the dictionary is disposed.
    /// </remarks>
    /// <exception cref="ObjectDisposedException">The client was closed.</exception>
    public async IAsyncEnumerable<DictionaryChange<TValue>> Changes(
        bool beginsWithAll = false, [EnumeratorCancellation] CancellationToken cancel = default)
    {
        var reader = _copy.Subscribe(beginsWithAll);
        try
        {
            while (await reader.NextAsync(cancel).ConfigureAwait(false) is { } changes)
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

    /// <summary>Stops following. The copy stays readable as it is; the cluster keeps the dictionary.</summary>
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

    private async Task BeginAsync(CancellationToken cancel)
    {
        _refreshedAt = _client.Options.Time.GetTimestamp();
        await _copy.ReadAsync(cancel).ConfigureAwait(false);
        if (!Follows)
        {
            return;
        }

        _following = _copy.FollowAsync(_stop.Token);
        await _copy.Followed.WaitAsync(_client.Options.Timeout, _client.Options.Time, cancel)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (cancel.IsCancellationRequested)
        {
            await DisposeAsync().ConfigureAwait(false);
            cancel.ThrowIfCancellationRequested();
        }
    }
}
