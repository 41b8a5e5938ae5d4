using Google.Protobuf;
using Kvorum.Protocol.Grpc;
using Microsoft.Extensions.Logging;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>
/// A stream of key changes, in order and without gaps or duplicates, even if nodes fail. Enumerate it once; ending the
/// enumeration ends the watch.
/// </summary>
/// <remarks>
/// Only committed changes are reported. A node that is cut off from the cluster reports them late, so the watch moves
/// to another node after three election timeouts without a leader.
/// </remarks>
public sealed class Watcher : IAsyncEnumerable<KeyChanges>
{
    /// <summary>The delay after all endpoints have failed, before they are tried again.</summary>
    private static readonly TimeSpan RoundPause = Failover.RoundPause;

    private readonly RetryingInvoker _invoker;
    private readonly KeyRange _range;
    private readonly WatchOptions _options;
    private readonly TimeSpan _establishTimeout;
    private readonly List<V3.Event> _parts = [];
    private readonly Func<CancellationToken, Task<bool>> _canResume;
    private long _revision;
    private long _establishedAt;
    private CancellationToken _replaced;
    private ObservedRevision _opened;
    private string? _token;
    private int _rejectedTokens;
    private volatile bool _isConnected;
    private volatile bool _hasCaughtUp;
    private volatile WatchStream? _stream;

    /// <param name="establishTimeout">
    /// How long a node may take to establish the watch before the next node is tried.
    /// </param>
    internal Watcher(RetryingInvoker caller, KeyRange range, WatchOptions options, TimeSpan establishTimeout)
    {
        _invoker = caller;
        _range = range;
        _options = options;
        _establishTimeout = establishTimeout;
        _canResume = CanResumeAsync;
        _revision = (options.FromRevision ?? 0) - 1;
        _replaced = options.Replaced ?? caller.History.Now.Replaced;
    }

    /// <summary>Whether the watch is currently established on a node that has a leader.</summary>
    public bool IsConnected => _isConnected;

    /// <summary>
    /// Whether the watch is connected, and the node has confirmed on this connection that all its events were
    /// delivered.
    /// </summary>
    internal bool IsCurrent => _isConnected && _hasCaughtUp;

    /// <summary>
    /// Whether the server may be an etcd before 3.5.16; known only with <c>GuardsAgainstOldEtcd</c>. Such a server can
    /// send a requested progress notification before earlier events (etcd-io/etcd#15220), so none is requested. It also
    /// omits the deletes of the compacted revision (etcd-io/etcd#18089), so the watch starts one revision early, and
    /// is then refused as compacted.
    /// </summary>
    internal bool IsOnOldEtcd => _stream is { IsOnOldEtcd: true };

    /// <summary>The node's revision when it last established the watch.</summary>
    internal long EstablishedAt => Volatile.Read(ref _establishedAt);

    /// <summary>The revision up to which all changes have been reported; -1 before the first response.</summary>
    public long Revision => Volatile.Read(ref _revision);

    /// <exception cref="KvorumCompactedException">
    /// The next revision is compacted, or the cluster was restored or replaced. Read the keys again.
    /// </exception>
    /// <exception cref="KvorumRefusedException">
    /// No node will serve this watch, for example because the user's permission was revoked.
    /// </exception>
    /// <exception cref="ObjectDisposedException">The client was disposed.</exception>
    public async IAsyncEnumerator<KeyChanges> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _invoker.Closing);
        var index = _invoker.Pool.Preferred;
        for (var failures = 0; ; failures++, index++)
        {
            ObjectDisposedException.ThrowIf(_invoker.Closing.IsCancellationRequested, typeof(KvorumClient));
            (index, var endpoint) = await ChooseAsync(index, failures, end.Token, cancellationToken)
                .ConfigureAwait(false);
            using var stream = new WatchStream(endpoint, _invoker.Time, _options, end.Token);

            // Discard the fragments of a partly received revision, because the new stream sends that revision again in
            // full.
            _parts.Clear();
            while (await NextAsync(stream, endpoint, end.Token, cancellationToken).ConfigureAwait(false) is { } batch)
            {
                // Only events reset the failure count, because only they prove that the node works.
                failures = batch.Changes.Count > 0 ? 0 : failures;
                if (batch.Changes.Count > 0 || _options.TellsProgress)
                {
                    yield return batch;
                }
            }

            // After a silence, go on with the node that has responded instead.
            var preferred = _invoker.Pool.Preferred;
            index = stream.IsAbandoned && preferred != index ? preferred - 1 : index;
        }
    }

    /// <summary>
    /// Requests a progress notification, which arrives as an empty batch once the node has delivered all its events. It
    /// has no effect while the watch is disconnected.
    /// </summary>
    internal Task RequestProgressAsync() => _stream?.RequestProgressAsync() ?? Task.CompletedTask;

    /// <summary>Chooses the endpoint to try. If all of them have just failed, it waits briefly first.</summary>
    private async Task<(int Index, Endpoint Endpoint)> ChooseAsync(
        int next, int failures, CancellationToken cancellationToken, CancellationToken caller)
    {
        try
        {
            var endpoints = await EndpointsAsync(cancellationToken).ConfigureAwait(false);
            if (failures > 0 && failures % endpoints.Length == 0)
            {
                await Task.Delay(RoundPause, _invoker.Time, cancellationToken).ConfigureAwait(false);
            }

            var index = await SilenceProbe
                .ChooseAsync(endpoints, next, isGrpc: true, _establishTimeout, _invoker.Time, cancellationToken)
                .ConfigureAwait(false);
            return (index, endpoints[index]);
        }
        catch (OperationCanceledException e) when (e.Hides(caller))
        {
            throw e.With(caller);
        }
    }

    private async Task<Endpoint[]> EndpointsAsync(CancellationToken cancellationToken)
    {
        for (var level = LogLevel.Warning; ; level = LogLevel.Debug)
        {
            try
            {
                return await _invoker.Pool.EndpointsAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (KvorumUnavailableException e)
            {
                LogBreak(level, e.Message);
                await Task.Delay(_establishTimeout, _invoker.Time, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Reads the next batch. Returns null if the stream has failed and the watch must reconnect.</summary>
    private async Task<KeyChanges?> NextAsync(
        WatchStream stream, Endpoint endpoint, CancellationToken cancellationToken, CancellationToken caller)
    {
        try
        {
            if (!stream.IsOpen)
            {
                _token = await _invoker.Login.TokenAsync(endpoint, cancellationToken).ConfigureAwait(false);
                _opened = _invoker.History.Now;
                await stream.OpenAsync(Request(), _token, _establishTimeout).ConfigureAwait(false);
                _stream = stream;
            }

            while (true)
            {
                var response = await stream.ReadAsync(_canResume).ConfigureAwait(false);
                var cluster = response.Header?.ClusterId ?? 0;
                var revision = response.Header?.Revision ?? 0;
                if (!response.Created)
                {
                    _invoker.History.Observe(_opened, cluster, revision, hints: default, isLinearizable: false);
                }
                else if (!response.Canceled)
                {
                    await CheckHistoryAsync(stream, cluster, revision, cancellationToken).ConfigureAwait(false);
                    Volatile.Write(ref _establishedAt, revision);
                }

                if (Take(response, endpoint) is { } batch)
                {
                    _isConnected = true;
                    _rejectedTokens = 0;
                    endpoint.Outage.Served(_invoker.Logger, endpoint.Name, hasQuorum: false);
                    return batch;
                }
            }
        }
        catch (Exception e) when (e is IOException or HttpRequestException or GrpcException or TimeoutException)
        {
            _isConnected = false;
            if (_invoker.Login.TryDiscard(_token, e.Message) && _rejectedTokens < Login.RenewalsMax)
            {
                _rejectedTokens++;
                return null;
            }

            if (e is GrpcException { Code: var code } && IsFinal(code))
            {
                throw RetryingInvoker.Refusal(code, e.Message);
            }

            _invoker.Pool.Failed(endpoint);
            LogBreak(endpoint.Outage.Failed(needsQuorum: false), $"{endpoint.Name}: {e.Message}");
            return null;
        }
        catch (OperationCanceledException e) when (e.Hides(caller))
        {
            _isConnected = false;
            throw e.With(caller);
        }
        catch (OperationCanceledException)
        {
            _isConnected = false;
            throw;
        }
    }

    private void LogBreak(LogLevel level, string problem)
    {
        var range = _range.From.ToString();
        var next = Revision + 1;
        _invoker.Logger.WatchBroke(level, range, problem, next);
    }

    /// <summary>
    /// Throws if the watch's start revision belongs to a cluster that has since been restored or replaced.
    /// </summary>
    /// <param name="revision">The node's revision when it confirmed the watch.</param>
    private async Task CheckHistoryAsync(
        WatchStream stream, ulong cluster, long revision, CancellationToken cancellationToken)
    {
        if (_invoker.History.IsNew(cluster))
        {
            // The cluster id has changed. Make a linearizable read first, because a lagging node may not know yet that
            // the new cluster was migrated from the old cluster, so that the old revisions are still valid.
            await ReadLinearizablyAsync(cancellationToken).ConfigureAwait(false);
        }

        _invoker.History.Observe(_opened, cluster, revision, stream.Hints, isLinearizable: false);
        if (Revision < 0)
        {
            // The watch has no start revision yet, so it does not matter if the cluster was restored before now.
            _replaced = _invoker.History.Now.Replaced;
        }
        else if (revision < Math.Min(Revision, _opened.Revision) && !_replaced.IsCancellationRequested)
        {
            // Find out whether the node merely lags, or the cluster's revision went back.
            await ReadLinearizablyAsync(cancellationToken).ConfigureAwait(false);
        }

        if (_replaced.IsCancellationRequested)
        {
            var oldest = revision > Revision ? await FindCompactionAsync(
                stream, cancellationToken).ConfigureAwait(false) : null;
            throw new KvorumCompactedException(oldest) { IsClusterReplaced = true };
        }

        // Opening this stream may itself have revealed that the cluster was restored. Associate the stream with the
        // current cancellation token, so that its later responses are not ignored as coming from the cluster before the
        // restore.
        _opened = _opened with { Replaced = _replaced };
    }

    /// <summary>
    /// Makes a linearizable read, so that <see cref="ClusterHistory"/> observes the cluster's current id and revision.
    /// </summary>
    private async Task ReadLinearizablyAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _invoker.ReadAsync(EtcdMethods.Range, CountOfFirstKey(), _establishTimeout, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (KvorumClientException e)
        {
            throw new IOException(e.Message, e);
        }
    }

    /// <summary>
    /// Whether the cluster still has the history that the watch needs to resume. The revision of an idle watch may be
    /// long compacted, and then only its present stream can go on, once its node responds again.
    /// </summary>
    private async Task<bool> CanResumeAsync(CancellationToken cancellationToken)
    {
        var read = CountOfFirstKey();
        read.Serializable = true;
        read.Revision = Math.Max(Revision, 1);
        while (!_options.SurvivesCompaction)
        {
            try
            {
                await _invoker.ReadAsync(EtcdMethods.Range, read, _establishTimeout, cancellationToken)
                    .ConfigureAwait(false);
                break;
            }
            catch (KvorumUnavailableException)
            {
                await Task.Delay(RoundPause, _invoker.Time, cancellationToken).ConfigureAwait(false);
            }
            catch (KvorumClientException e)
            {
                // A node that lags refuses the revision as a future one, but can serve the watch.
                return e is not KvorumCompactedException;
            }
        }

        return true;
    }

    private V3.RangeRequest CountOfFirstKey()
    {
        var key = Messages.ToPb(_range.From);
        return new V3.RangeRequest { Key = key.IsEmpty ? ByteString.CopyFrom(0) : key, CountOnly = true };
    }

    /// <summary>
    /// Returns the revision up to which history is compacted if the watch starts before that revision; otherwise null.
    /// It requests a progress notification and reads one response, because a node reports such a compaction before it
    /// sends any progress notification.
    /// </summary>
    private async Task<long?> FindCompactionAsync(WatchStream stream, CancellationToken cancellationToken)
    {
        await stream.RequestProgressAsync().ConfigureAwait(false);
        var next = stream.ReadAsync(_canResume).AsTask().MayBeAbandoned();
        await ((Task)next.WaitAsync(_establishTimeout, _invoker.Time, cancellationToken))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return next is { IsCompletedSuccessfully: true, Result.CompactRevision: > 0 and var oldest } ? oldest : null;
    }

    private static bool IsFinal(GrpcStatusCode code) => code is GrpcStatusCode.InvalidArgument
        or GrpcStatusCode.PermissionDenied or GrpcStatusCode.Unauthenticated or GrpcStatusCode.Unimplemented;

    private KeyChanges? Take(V3.WatchResponse response, Endpoint endpoint)
    {
        if (response.CompactRevision > 0)
        {
            _isConnected = false;
            throw new KvorumCompactedException(response.CompactRevision);
        }

        if (response.Canceled)
        {
            _isConnected = false;
            var reason = response.CancelReason;
            throw AuthErrors.NeedsLogin(reason)
                ? new GrpcException(GrpcStatusCode.Unauthenticated, reason)
                : AuthErrors.RefusalOf(reason, "watch")
                    ?? new KvorumRefusedException("Canceled", $"The cluster cancelled the watch: {reason}.")
                    {
                        Causes = RetryingInvoker.CausesOf(reason),
                    };
        }

        if (IsOnOldEtcd && response.Events is [var first, ..] && first.Kv.ModRevision <= Revision)
        {
            DropReported(response);
            if (response.Events.Count == 0)
            {
                return null;
            }
        }

        if (response.Fragment)
        {
            // A large revision arrives in fragments, but is delivered as one batch. Deliver earlier, complete revisions
            // now.
            _parts.AddRange(response.Events);
            var completeCount = _parts.FindIndex(part => part.Kv.ModRevision == _parts[^1].Kv.ModRevision);
            if (completeCount <= 0)
            {
                return null;
            }

            response.Events.Clear();
            response.Events.AddRange(_parts[..completeCount]);
            _parts.RemoveRange(0, completeCount);
        }
        else if (_parts.Count > 0)
        {
            _parts.AddRange(response.Events);
            response.Events.Clear();
            response.Events.AddRange(_parts);
            _parts.Clear();
        }

        // The watch has caught up when a progress notification arrives. With an etcd server, the confirmation of the
        // watch also counts, provided that there are no past events to send. This is needed because etcd 3.5.22 and
        // later sends no progress notification until its store has reached the watch's start revision.
        _hasCaughtUp = response.Created
            ? endpoint.IsEtcd && response.Header.Revision <= Revision
            : _hasCaughtUp || response.Events.Count == 0;
        if (response.Created)
        {
            if (Revision >= 0)
            {
                // The watch was resumed, so keep its revision. Any missed events follow.
                return new KeyChanges(Revision, []);
            }

            Volatile.Write(ref _revision, response.Header.Revision);
            return new KeyChanges(response.Header.Revision, []);
        }

        var last = response.Events.Count > 0 ? response.Events[^1].Kv.ModRevision : response.Header.Revision;
        Volatile.Write(ref _revision, Math.Max(Revision, last));
        return new KeyChanges(last, [.. response.Events.Select(KeyChange.FromPb)]);
    }

    /// <summary>Removes the events of the revision by which a watch on an old etcd starts early.</summary>
    private void DropReported(V3.WatchResponse response)
    {
        V3.Event[] later = [.. response.Events.Where(one => one.Kv.ModRevision > Revision)];
        response.Events.Clear();
        response.Events.AddRange(later);
    }

    private V3.WatchRequest Request()
    {
        var create = new V3.WatchCreateRequest
        {
            Key = Messages.ToPb(_range.From),
            RangeEnd = Messages.ToPb(_range.End),
            StartRevision = Revision < 0 ? 0 : Revision + 1,
            PrevKv = _options.WithPrevious,
            // Do not request progress notifications for an idle queue consumer, to which the node sends no events. A
            // notification would advance the watch's revision, so after a reconnect the watch would skip the events
            // that were not sent.
            ProgressNotify = !_options.IsIdleConsumer,
            Fragment = true,
        };
        if (_options.SkipsPuts)
        {
            create.Filters.Add(V3.WatchCreateRequest.Types.FilterType.Noput);
        }

        if (_options.SkipsDeletes)
        {
            create.Filters.Add(V3.WatchCreateRequest.Types.FilterType.Nodelete);
        }

        return new V3.WatchRequest { CreateRequest = create };
    }
}
