using System.Runtime.CompilerServices;
using Kvorum.Protocol.Grpc;
using Microsoft.Extensions.Logging;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>
/// A client of a Kvorum cluster. It is thread-safe, so create one per application. It prefers the leader, fails over
/// when a node does not respond, and retries writes without applying them twice.
/// </summary>
/// <remarks>
/// <para>Any call can throw these exceptions:</para>
/// <list type="bullet">
/// <item><see cref="KvorumUnavailableException"/>: no node could serve it in time; nothing was changed.</item>
/// <item><see cref="KvorumOutcomeUnknownException"/>: a write may have been applied, or may still be.</item>
/// <item><see cref="KvorumRefusedException"/>: the cluster rejected it; nothing was changed.</item>
/// <item><see cref="OperationCanceledException"/>: the caller cancelled it; a write may still be applied.</item>
/// </list>
/// </remarks>
public sealed partial class KvorumClient : IDisposable, IAsyncDisposable
{
    /// <summary>The most keys in one page of a scan.</summary>
    private const int ScanPageMax = 1_000;

    private readonly KvorumClientOptions _options;
    private readonly RetryingInvoker _invoker;
    private readonly ClientLeases _leases;
    private volatile bool _isStopLate;

    /// <summary>Creates a client, which connects on its first call.</summary>
    /// <param name="endpoints">
    /// Client URLs separated by commas, such as <c>http://host:2379</c>, or a
    /// <see cref="KvorumClientOptions.Parse">connection string</see>.
    /// </param>
    /// <exception cref="ArgumentException">A URL or setting is invalid.</exception>
    public KvorumClient(string endpoints)
        : this(ClusterAddress.Parse(endpoints))
    {
    }

    /// <summary>Creates a client, which connects on its first call.</summary>
    /// <exception cref="ArgumentException">
    /// An option is invalid; the message names it and what was expected.
    /// </exception>
    public KvorumClient(KvorumClientOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        options = options.WithSchemes();
        options.Validate();
        _options = options;
        _invoker = new RetryingInvoker(options);
        _leases = new ClientLeases(_invoker);
        ChangedValues = new ChangedValuePolicy(Logger, options.RefusesChangedValues);
        Auth = new AuthClient(_invoker);
        Quotas = new QuotaClient(_invoker, options);
        foreach (var note in options.Endpoints.Select(EndpointUrl.GuessedPortNote).OfType<string>())
        {
            Logger.PortGuessed(note);
        }
    }

    /// <summary>Users, roles and permissions.</summary>
    public AuthClient Auth { get; }

    /// <summary>Manages the quotas of key prefixes and users, and reports their usage.</summary>
    public QuotaClient Quotas { get; }

    /// <summary>
    /// A token that is cancelled when a response shows that the cluster was restored from a backup or replaced.
    /// Revisions read before that cannot be compared with later revisions, and writes may have been undone. Get the
    /// token before reading data that you cache, because after a cancellation this property returns a new token. An
    /// idle client detects the replacement only at its next call.
    /// </summary>
    public CancellationToken ClusterReplaced => _invoker.History.Now.Replaced;

    /// <summary>The clock for all timeouts and delays in this library.</summary>
    internal TimeProvider Time => _options.Time;

    internal KvorumClientOptions Options => _options;

    internal ILogger Logger => _invoker.Logger;

    internal ChangedValuePolicy ChangedValues { get; }

    internal bool IsClosing => _invoker.Closing.IsCancellationRequested;

    /// <summary>
    /// Whether the client is being disposed and <see cref="LeaveLocksToExpire"/> was called first, which happens when
    /// the shutdown of a .NET host times out.
    /// </summary>
    internal bool IsClosingLate => IsClosing && _isStopLate;

    /// <inheritdoc cref="ClientLeases.Expiring"/>
    internal IEnumerable<long> ExpiringLeases => _leases.Expiring;

    /// <inheritdoc cref="ClientLeases.HoldsLocks"/>
    internal bool HoldsLocks => !IsClosing && _leases.HoldsLocks();

    /// <summary>Reads a key.</summary>
    /// <returns>Null if the key does not exist.</returns>
    public async Task<KeyValue?> GetAsync(
        Bytes key, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        var response = await RangeAsync(Messages.ToPb(KeyRange.Of(Required(key)), options), options, cancellationToken)
            .ConfigureAwait(false);
        return response.Kvs.Count > 0 ? Messages.FromPb(response.Kvs[0]) : null;
    }

    /// <summary>Reads a range of keys at one revision, as many as fit in one response.</summary>
    public async Task<KeyPage> ListAsync(
        KeyRange range, ListOptions? options = null, CancellationToken cancellationToken = default)
    {
        var response = await RangeAsync(Messages.ToPb(range, options), options, cancellationToken)
            .ConfigureAwait(false);
        return Messages.FromPb(response, options?.AtRevision ?? response.Header.Revision);
    }

    /// <summary>
    /// Reads a range of any size in key order, as a stream. All keys come from one revision, by default the latest.
    /// </summary>
    /// <exception cref="KvorumCompactedException">The revision was compacted during the scan; start again.</exception>
    public async IAsyncEnumerable<KeyValue> ScanAsync(
        KeyRange range, ReadOptions? options = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var page = new ListOptions
        {
            Timeout = options?.Timeout,
            Consistency = options?.Consistency ?? default,
            AtRevision = options?.AtRevision,
            SkipsCount = true,
        };
        await foreach (var found in PagesAsync(range, page, cancellationToken).ConfigureAwait(false))
        {
            foreach (var item in found.Items)
            {
                yield return item;
            }
        }
    }

    /// <summary>Counts the keys of a range.</summary>
    public async Task<long> CountAsync(
        KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        var request = Messages.ToPb(range, options);
        request.CountOnly = true;
        return (await RangeAsync(request, options, cancellationToken).ConfigureAwait(false)).Count;
    }

    /// <summary>Writes a key. Completes when a majority of the nodes has it on disk.</summary>
    /// <returns>The revision of the write.</returns>
    public async Task<long> PutAsync(
        Bytes key, Bytes value, PutOptions? options = null, CancellationToken cancellationToken = default)
    {
        if (options is { Ttl: { } ttl })
        {
            return options.LeaseId == 0
                ? await PutForAsync(Required(key), value, ttl, options, cancellationToken).ConfigureAwait(false)
                : throw new ArgumentException("PutOptions: expected a lease or a time to live, found both.");
        }

        var keepsLease = options is { LeaseId: null };
        var request = new V3.PutRequest
        {
            Key = Messages.ToPb(Required(key)),
            Value = Messages.ToPb(value),
            Lease = options?.LeaseId ?? 0,
            IgnoreLease = keepsLease,
        };
        var response = await _invoker.WriteAsync(EtcdMethods.Put, request, options?.Timeout, cancellationToken)
            .ConfigureAwait(false);
        return response.Header.Revision;
    }

    /// <summary>Deletes a key. Completes when a majority of the nodes has the deletion on disk.</summary>
    /// <returns>Whether the key existed.</returns>
    public async Task<bool> DeleteAsync(
        Bytes key, CallOptions? options = null, CancellationToken cancellationToken = default) =>
        await DeleteAsync(KeyRange.Of(Required(key)), options, cancellationToken).ConfigureAwait(false) > 0;

    /// <summary>Atomically deletes a range of keys.</summary>
    /// <returns>The number of keys deleted.</returns>
    public async Task<long> DeleteAsync(
        KeyRange range, CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        var request = new V3.DeleteRangeRequest
        {
            Key = Messages.ToPb(Required(range.From)),
            RangeEnd = Messages.ToPb(range.End),
        };
        var response = await _invoker.WriteAsync(EtcdMethods.DeleteRange, request, options?.Timeout, cancellationToken)
            .ConfigureAwait(false);
        return response.Deleted;
    }

    /// <summary>Runs a transaction atomically, at one revision.</summary>
    public async Task<TransactionResult> CommitAsync(
        Transaction transaction, CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        var response = transaction.IsReadOnly
            ? _invoker.ReadAsync(EtcdMethods.Txn, transaction.Message, options?.Timeout, cancellationToken)
            : _invoker.WriteAsync(EtcdMethods.Txn, transaction.Message, options?.Timeout, cancellationToken);
        return TransactionResult.FromPb(await response.ConfigureAwait(false));
    }

    /// <summary>Discards the history before a revision. Current values are kept.</summary>
    /// <exception cref="KvorumCompactedException">The revision is already compacted.</exception>
    public Task CompactAsync(
        long revision, CallOptions? options = null, CancellationToken cancellationToken = default) =>
        _invoker.WriteAsync(
            EtcdMethods.Compact, new V3.CompactionRequest { Revision = revision, Physical = true }, options?.Timeout,
            cancellationToken);

    /// <summary>
    /// Reports that the application is stopping without waiting for its work. The queue items that a later disposal
    /// leaves to expire then use no attempt. A .NET host calls this for its registered clients when its shutdown times
    /// out. Locks and leaderships are left to expire also without this call.
    /// </summary>
    public void LeaveLocksToExpire() => _isStopLate = true;

    /// <summary>
    /// Cancels calls and watches, withdraws pending lock requests, and closes all connections. It waits at most a
    /// second for the cluster. Locks, leaderships and queue items that have not been disposed may protect running work:
    /// their <see cref="HeldLock.Lost"/> fires, and they expire with their leases.
    /// </summary>
    public void Dispose()
    {
        _leases.CloseAsync(_options.DisposalWait).Wait(_options.DisposalWait);
        _invoker.Dispose();
    }

    /// <inheritdoc cref="Dispose"/>
    public async ValueTask DisposeAsync()
    {
        await _leases.CloseAsync(_options.DisposalWait).WaitAsync(_options.DisposalWait)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _invoker.Dispose();
    }

    /// <summary>Runs an idempotent transaction while the client is being disposed.</summary>
    internal Task CommitWhileClosingAsync(Transaction transaction) =>
        _invoker.UntilClosedAsync(EtcdMethods.Txn, transaction.Message, _options.DisposalWait);

    /// <inheritdoc cref="RetryingInvoker.TimedOut"/>
    internal KvorumUnavailableException TimedOut(string message) => _invoker.TimedOut(message);

    /// <summary>
    /// Reads a range page by page, in key order and at one revision. The first page is read with a unary RPC, and is
    /// the only page that includes the total key count. The rest of the range is read with a streaming RPC. If the
    /// stream breaks, one page is read with a unary RPC, and then a new stream is opened. If a stream ends without
    /// delivering anything, all remaining pages are read with unary RPCs.
    /// </summary>
    internal async IAsyncEnumerable<KeyPage> PagesAsync(
        KeyRange range, ListOptions options, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var left = options.Limit ?? long.MaxValue;
        var replaced = CancellationToken.None;
        var mayStream = true;
        options = options with { OnData = options.OnData ?? (static () => { }) };
        for (var keysMax = options.FirstPageKeysMax ?? ScanPageMax; ; keysMax = ScanPageMax)
        {
            // Request the page without the total key count. A node has a lower response size limit for the pages of a
            // scan, but applies it only to requests that skip the count.
            var uncounted = options with { Limit = Math.Min(left, keysMax), SkipsCount = true };
            var page = await ListAsync(range, uncounted, cancellationToken).ConfigureAwait(false);
            var needsCount = page.HasMore && !options.SkipsCount;
            var consistency = ReadConsistency.AtLeast(page.Revision);
            options = uncounted with { AtRevision = page.Revision, Consistency = consistency, Limit = options.Limit };
            if (needsCount)
            {
                var count = await CountAsync(range, options with { Limit = null }, cancellationToken)
                    .ConfigureAwait(false);
                page = page with { Count = count };
            }

            RequireSameCluster();
            yield return page;
            if (!Advance(page))
            {
                yield break;
            }

            if (!mayStream)
            {
                continue;
            }

            // Before streaming the remaining keys, make a cheap read to check that the cluster was not replaced while
            // the caller was processing the page. The stream itself would reveal that too late, because only its last
            // message has a header with the cluster id.
            await CountAsync(KeyRange.Of(range.From), options, cancellationToken).ConfigureAwait(false);
            RequireSameCluster();
            mayStream = false;
            var request = Messages.ToPb(range, options with { Limit = options.Limit is null ? null : left });
            await foreach (var chunk in RangeStream.ReadAsync(
                _invoker, request, options.Timeout ?? _options.Timeout, options.OnData,
                cancellationToken).ConfigureAwait(false))
            {
                mayStream = true;
                chunk.More = chunk.More || chunk.Header is null;
                chunk.Count = 0;
                page = Messages.FromPb(chunk, page.Revision);
                yield return page;
                if (chunk is not { Header: null, Kvs.Count: 0 } && !Advance(page))
                {
                    yield break;
                }
            }
        }

        void RequireSameCluster()
        {
            if (replaced.IsCancellationRequested)
            {
                throw new KvorumCompactedException(compactedRevision: null) { IsClusterReplaced = true };
            }

            replaced = ClusterReplaced;
        }

        bool Advance(KeyPage page)
        {
            left -= page.Items.Count;
            if (!page.HasMore || left <= 0 || page.Items.Count == 0)
            {
                return false;
            }

            // Append a zero byte to the last key, which gives the smallest key after it.
            range = range with { From = (byte[])[.. page.Items[^1].Key.Span, 0] };
            return true;
        }
    }

    internal static Bytes Required(Bytes key) =>
        key.IsEmpty ? throw new ArgumentException("Key: expected at least one byte, found none.") : key;

    private async Task<V3.RangeResponse> RangeAsync(
        V3.RangeRequest request, ReadOptions? options, CancellationToken cancellationToken)
    {
        var method = options is ListOptions { SkipsCount: true } ? EtcdMethods.UncountedRange : EtcdMethods.Range;
        try
        {
            var response = await _invoker.ReadAsync(
                method, request, options?.Timeout, cancellationToken, options?.OnData)
                .ConfigureAwait(false);
            if (response.Header.Revision >= (options?.Consistency.RevisionMin ?? 0))
            {
                return response;
            }
        }
        catch (KvorumRefusedException e) when (request.Serializable && e.Reason == nameof(GrpcStatusCode.OutOfRange))
        {
            // The node has not reached the revision yet.
        }

        // The node is behind the required revision. Retry as a linearizable read, which sees every acknowledged write.
        request.Serializable = false;
        var newest = await _invoker.ReadAsync(method, request, options?.Timeout, cancellationToken, options?.OnData)
            .ConfigureAwait(false);
        return newest.Header.Revision >= (options?.Consistency.RevisionMin ?? 0)
            ? newest
            : throw new KvorumRefusedException(
                nameof(GrpcStatusCode.OutOfRange),
                $"Revision {options?.Consistency.RevisionMin} does not exist; the newest is {newest.Header.Revision}. "
                + "Was the store restored from a backup?");
    }
}
