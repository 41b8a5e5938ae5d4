using System.Threading.Channels;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Etcd;

/// <summary>
/// One watch stream. A read loop queues the client's requests. Only the write loop touches the watchers and sends
/// responses, which keeps the responses in order.
/// </summary>
internal sealed class WatchStream : IDisposable
{
    private const string DuplicateId = "mvcc: duplicate watch ID provided on the WatchStream";
    private const string EmptyRange = "mvcc: watcher range is empty";
    private const string CompactedReason = "etcdserver: mvcc: required revision has been compacted";
    private const string ReadQueueAgain = "kvorum: the queue may have a free item; read it again";
    private const string TooMany = "kvorum: too many watchers on one stream";
    private const string NoMemory = "kvorum: too many watchers for this node's memory; retry later";
    private const string RevisionTooLarge = "kvorum: the events of one revision exceed this node's memory budget";

    private const int TicksPerInterval = 10;

    private static readonly object TickSignal = new();
    private static readonly object AuthSignal = new();

    private readonly EtcdNode _node;
    private readonly WatchWriter _responses;

    /// <summary>
    /// The work queue of the write loop. It holds client requests, watchers that have events to send (each at most
    /// once), watchers of idle work-queue consumers that must be told to read their queue again, and timer ticks.
    /// </summary>
    private readonly Channel<object> _work =
        Channel.CreateUnbounded<object>(new UnboundedChannelOptions { SingleReader = true });

    /// <summary>Limits the number of queued requests.</summary>
    private readonly SemaphoreSlim _requestSlots = new(WatchStreamLimits.QueuedRequestsMax);

    private readonly Dictionary<long, StreamWatcher> _watchers = [];

    /// <summary>
    /// Ids of watchers that the server ended, for example after a compaction. As in etcd, an id stays in use until the
    /// client cancels it, and that cancellation gets a response.
    /// </summary>
    private readonly HashSet<long> _ended = [];

    private readonly GrpcCall _call;

    /// <summary>An event buffer that all watchers reuse until the next flush.</summary>
    private List<KeyEvent>? _taken;

    private long _lastId = -1;
    private int _lagging;
    private int _servedWatchers;
    private bool _isProgressAsked;
    private bool _hasLostAccess;

    /// <summary>
    /// True when every event that has been taken from the watchers has also been sent. A progress notification sent at
    /// such a time cannot reach the client ahead of an earlier event.
    /// </summary>
    private bool _isBetweenTurns;

    /// <summary>
    /// The lowest revision that a stream-wide progress response may report. Clients apply that response to every
    /// watcher, so it must not be below a revision that any watcher has already received.
    /// </summary>
    private long _reportedRevision;

    private ITimer? _ticker;
    private ITimer? _progressRetry;
    private TimeSpan _progressDelay;
    private volatile bool _isAuthSignalQueued;
    private ulong _checkedAuthRevision;

    public WatchStream(EtcdNode node, WatchWriter responses, GrpcCall call)
    {
        _node = node;
        _responses = responses;
        _call = call;
    }

    public async Task RunAsync(MessageReader<V3.WatchRequest> requests)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_call.Cancel);
        using var authChanges = _call.Caller.OnAuthChanged(OnAuthChanged);
        var reading = ReadAsync(requests, stop.Token);
        try
        {
            await WriteAsync(stop.Token).ConfigureAwait(false);
        }
        catch (OverloadedException e)
        {
            _call.CountRefusal(e);
            throw EtcdErrors.ResumeWatch(e);
        }
        catch (GrpcException) when (_hasLostAccess)
        {
            // Send the events that were taken while the caller still had access.
            await FlushAsync(stop.Token).ConfigureAwait(false);
            throw;
        }
        catch (OperationCanceledException) when (_isBetweenTurns && _node.Context.Lifetime.IsDraining)
        {
            // The node is shutting down. Send progress notifications first, so that the client resumes its watches from
            // a recent revision. An older revision might be compacted on the other nodes before the client reconnects.
            using var timeout = new CancellationTokenSource(ServerLimits.DrainTimeout, _node.Context.Time);
            NotifyProgress(_node.Revision);
            await FlushAsync(timeout.Token).ConfigureAwait(false);
            throw;
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Schedules progress notifications after a compaction. Callable from any thread.</summary>
    public void OnCompacted()
    {
        if (Volatile.Read(ref _ticker) is not null)
        {
            _work.Writer.TryWrite(TickSignal);
        }
    }

    public void Dispose()
    {
        _ticker?.Dispose();
        _progressRetry?.Dispose();
        foreach (var watcher in _watchers.Values)
        {
            watcher.Close();
        }

        _watchers.Clear();
    }

    /// <summary>
    /// Queues the client's requests. The stream stays open after the client has closed its sending side, because it
    /// still wants its events. JSON gateway clients close that side at once.
    /// </summary>
    private async Task ReadAsync(MessageReader<V3.WatchRequest> requests, CancellationToken cancel)
    {
        try
        {
            while (await QueueRequestAsync(requests, cancel).ConfigureAwait(false) is { } bytes)
            {
                // Reading the next request releases the memory that was reserved for this one, even if it is still
                // queued. So after a large request, wait until all queued requests have been handled before reading the
                // next.
                var slots = bytes > WatchStreamLimits.QueuedRequestBytesMax ? WatchStreamLimits.QueuedRequestsMax : 1;
                using var deadline = _call.Memory.BeginReceiving();
                for (var i = 0; i < slots; i++)
                {
                    await _requestSlots.WaitAsync(cancel).ConfigureAwait(false);
                }

                _requestSlots.Release(slots);
            }
        }
        catch (Exception failure)
        {
            _work.Writer.TryComplete(failure);
        }
    }

    /// <returns>The request's size; null at the end of the caller's stream.</returns>
    private async ValueTask<int?> QueueRequestAsync(MessageReader<V3.WatchRequest> requests, CancellationToken cancel)
    {
        if (await requests.ReadAsync(cancel).ConfigureAwait(false) is not { } request)
        {
            return null;
        }

        await _requestSlots.WaitAsync(cancel).ConfigureAwait(false);
        _work.Writer.TryWrite(request);
        return request.CalculateSize();
    }

    /// <summary>The write loop: handles queued work in batches, and flushes after each batch.</summary>
    private async Task WriteAsync(CancellationToken cancel)
    {
        while (await _work.Reader.WaitToReadAsync(cancel).ConfigureAwait(false))
        {
            _isBetweenTurns = false;
            _servedWatchers = 0;
            var done = 0;
            for (; done < WatchStreamLimits.WorkPerTurnMax && _work.Reader.TryRead(out var item); done++)
            {
                await DoAsync(item, cancel).ConfigureAwait(false);
            }

            if (_isProgressAsked && _lagging == 0)
            {
                RespondWithProgress();
            }

            await FlushAsync(cancel).ConfigureAwait(false);
            _isBetweenTurns = true;
            if (_servedWatchers >= WatchStreamLimits.FanOutWatchersMin && _lagging == 0
                && done < WatchStreamLimits.WorkPerTurnMax)
            {
                await Task.Delay(WatchStreamLimits.FanOutPause, _node.Context.Time, cancel).ConfigureAwait(false);
            }
        }
    }

    private ValueTask FlushAsync(CancellationToken cancel)
    {
        _taken = null;
        return _responses.FlushAsync(cancel);
    }

    private async ValueTask DoAsync(object item, CancellationToken cancel)
    {
        switch (item)
        {
            case Watcher { Owner: StreamWatcher current } replaced when current.Watcher != replaced:
                break;
            case Watcher watcher:
                var owner = (StreamWatcher)watcher.Owner!; // Not null: the owner is set before the watcher is queued.
                await SendEventsAsync(owner, cancel).ConfigureAwait(false);
                break;
            case StreamWatcher consumer when _watchers.GetValueOrDefault(consumer.Id) == consumer:
                End(consumer, Math.Max(1, _node.Revision), ReadQueueAgain);
                break;
            case V3.WatchRequest request:
                _requestSlots.Release();
                await HandleAsync(request).ConfigureAwait(false);
                break;
            case not null when item == AuthSignal:
                _isAuthSignalQueued = false;
                foreach (var open in _watchers.Values.ToArray().Where(one => _watchers.ContainsKey(one.Id)))
                {
                    _ = EndIfRefused(open);
                }

                break;
            default:
                NotifyProgress(_node.Status.CompactedRevision);
                break;
        }
    }

    private async ValueTask HandleAsync(V3.WatchRequest request)
    {
        switch (request.RequestUnionCase)
        {
            case V3.WatchRequest.RequestUnionOneofCase.CreateRequest:
                await CreateAsync(request.CreateRequest).ConfigureAwait(false);
                break;
            case V3.WatchRequest.RequestUnionOneofCase.CancelRequest:
                Cancel(request.CancelRequest.WatchId);
                break;
            case V3.WatchRequest.RequestUnionOneofCase.ProgressRequest:
                // As in etcd, the progress response must report at least this node's current revision, so that it
                // covers every write that the node has acknowledged.
                _reportedRevision = _isProgressAsked ? _reportedRevision : Math.Max(_reportedRevision, _node.Revision);
                _isProgressAsked = true;
                _progressDelay = WatchStreamLimits.ProgressDelayMin;
                break;
            default:
                break; // As in etcd, unknown requests are ignored.
        }
    }

    private async ValueTask CreateAsync(V3.WatchCreateRequest create)
    {
        var key = create.Key.IsEmpty ? new byte[] { 0 } : create.Key.Memory;
        var end = create.RangeEnd.Memory;
        if ((await CheckCallerAsync(AccessRequirement.Read(key, end)).ConfigureAwait(false) ?? Check(create, key)
            ?? await ReserveAsync(key.Length + end.Length).ConfigureAwait(false)) is { } reason)
        {
            Refuse(reason);
            return;
        }

        var id = create.WatchId != 0 ? create.WatchId : NextId();
        var queue = _watchers.Count == 0 ? IdleConsumers.QueueOf(_call, key, end) : null;
        var watcher = _call.Watch(StreamWatcher.OptionsOf(create, key, isSilent: queue is not null), OnReady);
        var made = new StreamWatcher(id, watcher, create) { ReportedAt = _node.Context.Time.GetTimestamp() };
        _watchers.Add(id, made);
        _lagging++;

        // The watcher is already registered, so it misses no events during this wait.
        await _node.WaitForLeaderIfAskedAsync(_call).ConfigureAwait(false);
        _responses.Add(new V3.WatchResponse
        {
            Header = _node.Header(watcher.MadeAtRevision),
            WatchId = id,
            Created = true,
        });
        watcher.Owner = made;
        made.StopWaiting = queue is null ? null : _node.IdleConsumers.Join(_call, queue, made, _work.Writer);
        _work.Writer.TryWrite(watcher);
        if (create.ProgressNotify && _ticker is null)
        {
            var period = _node.Context.Options.WatchProgressInterval / TicksPerInterval;
            _ticker = _node.Context.Time.CreateTimer(_ => _work.Writer.TryWrite(TickSignal), null, period, period);
        }
    }

    /// <summary>
    /// Called by the node when a watcher has events. The first call happens before <c>Watcher.Owner</c> is set and is
    /// ignored, because <see cref="CreateAsync"/> then queues the watcher itself.
    /// </summary>
    private void OnReady(Watcher watcher)
    {
        if (watcher.Owner is StreamWatcher)
        {
            _work.Writer.TryWrite(watcher);
        }
    }

    private long NextId()
    {
        do
        {
            _lastId++;
        }
        while (IsTaken(_lastId));
        return _lastId;
    }

    private bool IsTaken(long id) => _watchers.ContainsKey(id) || _ended.Contains(id);

    /// <returns>Null if the caller may create the watcher; otherwise the reason for the refusal.</returns>
    private async ValueTask<string?> CheckCallerAsync(AccessRequirement need)
    {
        await _call.Caller.CatchUpAfterStartAsync().ConfigureAwait(false);
        var refusal = await _call.Caller.CheckAsync(need).ConfigureAwait(false);
        _call.ChargeToCaller();
        var turn = _node.WaitForWatcherTurnAsync(_call);
        await PauseAsync(turn).ConfigureAwait(false);
        if (refusal is Refusal.None)
        {
            return ReasonOf(await turn.ConfigureAwait(false));
        }

        // Reject the watcher. A token that another node issued while it had no quorum is valid only on that node, so a
        // client with such a token must log in again. So must one whose token is unknown to a node that is still
        // warming up. etcd's Go client logs in again only after the whole stream fails, so throw for it. Other clients
        // log in again when the watcher is cancelled.
        _call.CountRefusal(failure: null);
        var refused = _call.Caller.Refuse(refusal, need);
        return refusal is Refusal.InvalidToken && (_call.Caller.HasLocalToken || _call.IsNodeWarmingUp)
            && _call.IsGoClient
            ? throw EtcdErrors.LogInAndResume(refused)
            : EtcdErrors.CancelReasonOf(refused);
    }

    private string? ReasonOf(QuotaExcess? excess)
    {
        if (excess is null)
        {
            return null;
        }

        var failure = new QuotaExceededException(excess);
        _call.CountRefusal(failure);
        return EtcdErrors.StatusOf(failure).Detail;
    }

    private string? Check(V3.WatchCreateRequest create, ReadOnlyMemory<byte> key) =>
        create.RangeEnd.Span is not ([] or [0]) && key.Span.SequenceCompareTo(create.RangeEnd.Span) >= 0 ? EmptyRange
        : create.StartRevision < 0 ? CompactedReason
        : _watchers.Count + _ended.Count >= WatchStreamLimits.WatchersMax ? TooMany
        : create.WatchId != 0 && IsTaken(create.WatchId) ? DuplicateId
        : null;

    /// <returns>
    /// Null on success. Otherwise, a message that says which quota or memory limit the new watcher would exceed.
    /// </returns>
    private async ValueTask<string?> ReserveAsync(int keyBytes)
    {
        await PauseAsync(_call.Memory.WaitForHistoryAsync(_call.Cancel)).ConfigureAwait(false);
        var excess = _call.AddWatcher();
        if (excess is not null || _call.Memory.TryKeep(MemoryCosts.WatcherBytes + keyBytes))
        {
            return ReasonOf(excess);
        }

        // There is no memory for another watcher. Clients retry after a stream fails, but not after a watcher is
        // rejected. So fail the whole stream if it is a gRPC stream and has no other watchers.
        _call.RemoveWatcher();
        var overload = _call.Memory.Budget.Refuse(MemoryUse.Streams);
        if (_watchers.Count == 0 && !_call.IsJson)
        {
            throw overload;
        }

        _call.CountRefusal(overload);
        return NoMemory;
    }

    private void Refuse(string reason)
    {
        _responses.Add(new V3.WatchResponse
        {
            Header = _node.Header(_node.Revision),
            WatchId = -1,
            Created = true,
            Canceled = true,
            CancelReason = reason,
        });
    }

    private async ValueTask PauseAsync(Task delay)
    {
        if (!delay.IsCompletedSuccessfully)
        {
            await FlushAsync(_call.Cancel).ConfigureAwait(false);
            await delay.ConfigureAwait(false);
        }
    }

    private void Cancel(long id)
    {
        if (_watchers.TryGetValue(id, out var watcher))
        {
            Remove(watcher);
        }
        else if (!_ended.Remove(id))
        {
            return;
        }

        _call.Memory.ReleaseKept(MemoryCosts.WatcherBytes);
        _responses.Add(new V3.WatchResponse
        {
            Header = _node.Header(_node.Revision),
            WatchId = id,
            Canceled = true,
        });
    }

    private void Remove(StreamWatcher watcher)
    {
        _watchers.Remove(watcher.Id);
        _call.RemoveWatcher();
        _call.Memory.ReleaseKept(watcher.Watcher.Options.Key.Length + watcher.Watcher.Options.RangeEnd.Length);
        watcher.Close();
        _lagging -= watcher.IsCurrent ? 0 : 1;
    }

    private async ValueTask SendEventsAsync(StreamWatcher watcher, CancellationToken cancel)
    {
        if (!_watchers.TryGetValue(watcher.Id, out var known) || known != watcher)
        {
            return; // It was cancelled meanwhile.
        }

        if (!_call.Caller.IsAuthKnown)
        {
            // The stream was opened before this node had seen any leader, so the node's copy of the permissions may be
            // stale. Wait until the node knows the current permissions.
            await _call.Caller.LearnRulesAsync().ConfigureAwait(false);
        }

        while (TakeEvents(watcher) is > 0 and var neededBytes)
        {
            await FlushAsync(cancel).ConfigureAwait(false);
            await _call.Memory.Response.GrowAsync(neededBytes, waitingBytes: 0, cancel).ConfigureAwait(false);
        }

        if (_responses.ShouldFlush)
        {
            await FlushAsync(cancel).ConfigureAwait(false);
        }
    }

    /// <summary>Adds a watcher's next events to the pending responses, if memory can be reserved for them.</summary>
    /// <returns>
    /// Zero on success. Otherwise, the number of bytes that the caller must reserve before calling again. The events
    /// are not kept in memory in the meantime; the next call reads them again.
    /// </returns>
    private long TakeEvents(StreamWatcher watcher)
    {
        var events = _taken ??= [];
        events.Clear();
        var progress = watcher.Watcher.Take(events);
        if (EndIfRefused(watcher))
        {
            return 0;
        }

        if (progress.CompactedRevision > 0)
        {
            End(watcher, progress.CompactedRevision, CompactedReason);
            return 0;
        }

        var (count, bytes) = _responses.Prepare(watcher, events);
        if (bytes > _call.Memory.Budget.ReservationBytesMax)
        {
            // These events can never fit into the memory budget. End the watcher as if they were compacted, so that the
            // client reads the keys again and watches from there.
            End(watcher, events[^1].Revision + 1, RevisionTooLarge);
            return 0;
        }

        if (count < events.Count)
        {
            Rewind(watcher, events[count].Revision);
            progress = new WatchProgress(events[count].Revision - 1, IsCurrent: false, 0);
        }

        _lagging += (watcher.IsCurrent ? 1 : 0) - (progress.IsCurrent ? 1 : 0);
        watcher.IsCurrent = progress.IsCurrent;
        watcher.Revision = Math.Max(watcher.Revision, progress.Revision);
        if (count == 0)
        {
            return bytes;
        }

        watcher.Revision = Math.Max(watcher.Revision, events[count - 1].Revision);
        _reportedRevision = Math.Max(_reportedRevision, watcher.Revision);
        watcher.ReportedAt = _node.Context.Time.GetTimestamp();
        watcher.ReportedRevision = events[count - 1].Revision;
        _responses.AddPrepared(watcher);
        _servedWatchers++;
        return 0;
    }

    /// <summary>
    /// Replaces the underlying watcher with a new one that starts at the given revision, so that unsent events are
    /// delivered again.
    /// </summary>
    private void Rewind(StreamWatcher watcher, long revision)
    {
        using var replaced = watcher.Watcher;
        watcher.Watcher = _call.Watch(replaced.Options with { StartRevision = revision }, OnReady);
        watcher.Watcher.Owner = watcher;
        _work.Writer.TryWrite(watcher.Watcher);
    }

    /// <summary>
    /// Queues a permission check if users or roles have changed, or if the caller's login has become invalid. Other
    /// changes of the authentication state are ignored: every login by another user is such a change, and these are too
    /// frequent to wake the stream for.
    /// </summary>
    private void OnAuthChanged()
    {
        var revision = _call.Caller.Auth is { IsEnabled: true } state ? state.Revision : 0;
        if (!_isAuthSignalQueued
            && (revision != _checkedAuthRevision
                || _call.Caller.Check(new AccessRequirement(Access.User)) is not Refusal.None))
        {
            _isAuthSignalQueued = true;
            _checkedAuthRevision = revision;
            _work.Writer.TryWrite(AuthSignal);
        }
    }

    /// <summary>If the caller may no longer use this watcher, ends it and all others that have lost access.</summary>
    private bool EndIfRefused(StreamWatcher watcher)
    {
        var need = NeedOf(watcher);
        var refusal = _call.Caller.IsAuthKnown ? _call.Caller.Check(need) : throw new AuthUnknownException();
        if (refusal is Refusal.None)
        {
            return false;
        }

        if (refusal is not Refusal.PermissionDenied)
        {
            throw EtcdErrors.LogInAndResume(_call.Caller.Refuse(refusal, need));
        }

        StreamWatcher[] denied =
        [
            .. _watchers.Values.Where(one => one == watcher || _call.Caller.Check(NeedOf(one)) == refusal),
        ];

        // etcd's Go client drops the reason of an established watcher's cancellation. After the end of the stream it
        // creates its watchers again, and reports their refusal. A permitted watcher might be unable to resume.
        if (denied.Length == _watchers.Count && _call is { IsGoClient: true, IsJson: false })
        {
            _hasLostAccess = true;
            throw EtcdErrors.LogInAndResume(_call.Caller.Refuse(refusal, need));
        }

        foreach (var one in denied)
        {
            End(one, compactedRevision: 0, EtcdErrors.CancelReasonOf(_call.Caller.Refuse(refusal, NeedOf(one))));
        }

        if (_call.IsJson && _watchers.Count == 0)
        {
            // End the stream too, because Patroni, a JSON gateway client, ignores cancelled watchers.
            _work.Writer.TryComplete();
        }

        return true;

        static AccessRequirement NeedOf(StreamWatcher one) =>
            AccessRequirement.Read(one.Watcher.Options.Key, one.Watcher.Options.RangeEnd);
    }

    private void End(StreamWatcher watcher, long compactedRevision, string reason)
    {
        Remove(watcher);
        _ended.Add(watcher.Id);
        _responses.Add(new V3.WatchResponse
        {
            Header = _node.Header(_node.Revision),
            WatchId = watcher.Id,
            Canceled = true,
            CompactRevision = compactedRevision,
            CancelReason = reason,
        });
    }

    /// <summary>
    /// Responds to a progress request with the revision that all watchers have reached. Called only when no watcher has
    /// unsent events.
    /// </summary>
    private void RespondWithProgress()
    {
        var revision = _watchers.Count == 0 ? _node.Revision : long.MaxValue;
        foreach (var watcher in _watchers.Values)
        {
            var current = watcher.Watcher.CurrentRevision;
            if (watcher.StartsAfter(current) || current < _reportedRevision)
            {
                RetryProgress();
                return;
            }

            revision = Math.Min(revision, current);
        }

        _isProgressAsked = false;
        _responses.Add(new V3.WatchResponse { Header = _node.Header(revision), WatchId = -1 });
    }

    /// <summary>
    /// Schedules another attempt to report progress, with exponential back-off. Polling is needed because writes to
    /// unwatched keys do not wake the stream.
    /// </summary>
    private void RetryProgress()
    {
        _progressRetry?.Dispose();
        _progressRetry = _node.Context.Time.CreateTimer(
            _ => _work.Writer.TryWrite(TickSignal), null, _progressDelay, Timeout.InfiniteTimeSpan);
        _progressDelay *= _progressDelay < WatchStreamLimits.ProgressDelayMax ? 2 : 1;
    }

    /// <summary>
    /// Sends periodic progress notifications to the idle watchers that asked for them. Other watchers are not notified,
    /// because their client applications may expect an event in every response.
    /// </summary>
    /// <param name="revisionMin">
    /// If the last revision reported to a watcher is below this value, the watcher is notified without waiting for the
    /// progress interval to elapse.
    /// </param>
    private void NotifyProgress(long revisionMin)
    {
        var time = _node.Context.Time;
        foreach (var watcher in _watchers.Values)
        {
            if (watcher.WantsProgress && watcher.IsCurrent
                && (watcher.ReportedRevision < revisionMin
                    || time.GetElapsedTime(watcher.ReportedAt) >= _node.Context.Options.WatchProgressInterval)
                && !watcher.StartsAfter(watcher.Watcher.CurrentRevision))
            {
                watcher.Revision = Math.Max(watcher.Revision, watcher.Watcher.CurrentRevision);
                watcher.ReportedAt = time.GetTimestamp();
                watcher.ReportedRevision = watcher.Revision;
                _reportedRevision = Math.Max(_reportedRevision, watcher.Revision);
                _responses.Add(new V3.WatchResponse { Header = _node.Header(watcher.Revision), WatchId = watcher.Id });
            }
        }
    }
}
