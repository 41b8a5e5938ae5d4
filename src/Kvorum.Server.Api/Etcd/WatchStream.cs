using System.Threading.Channels;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Auth;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// One watch stream. A read loop queues the client's requests. Only the write loop touches the watchers and sends
/// responses, which keeps the responses in order.
/// </summary>
internal sealed class WatchStream : IDisposable
{
    private const string DuplicateId = "mvcc: duplicate watch ID provided on the WatchStream";
    private const string EmptyRange = "mvcc: watcher range is empty";
    private const string CompactedReason = "etcdserver: mvcc: required revision has been compacted";
    private const string TooMany = "kvorum: too many watchers on one stream";
    private const string NoMemory = "kvorum: too many watchers for this node's memory; retry later";
    private const string RevisionTooLarge = "kvorum: the events of one revision exceed this node's memory budget";

    private readonly EtcdNode _node;
    private readonly WatchWriter _responses;
    private readonly GrpcCall _call;
    private readonly WatcherSet _watchers;
    private readonly WatchProgressReports _progress;
    private readonly WatchAccess _access;

    private readonly Channel<WatchWork> _work =
        Channel.CreateUnbounded<WatchWork>(new UnboundedChannelOptions { SingleReader = true });

    /// <summary>Limits the number of queued requests.</summary>
    private readonly SemaphoreSlim _requestSlots = new(WatchStreamLimits.QueuedRequestsMax);

    /// <summary>An event buffer that all watchers reuse until the next flush.</summary>
    private List<KeyEvent>? _taken;

    private int _servedWatchers;

    /// <summary>
    /// True when every event that has been taken from the watchers has also been sent. A progress notification sent at
    /// such a time cannot reach the client ahead of an earlier event.
    /// </summary>
    private bool _isBetweenTurns;

    public WatchStream(EtcdNode node, WatchWriter responses, GrpcCall call)
    {
        _node = node;
        _responses = responses;
        _call = call;
        _watchers = new WatcherSet(node, responses, call);
        _progress = new WatchProgressReports(node, responses, _watchers, _work.Writer);
        _access = new WatchAccess(call, _watchers, _work.Writer);
    }

    public async Task RunAsync(MessageReader<V3.WatchRequest> requests)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_call.Cancel);
        using var authChanges = _call.Caller.OnAuthChanged(_access.OnAuthChanged);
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
        catch (GrpcException) when (_access.IsLost)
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
            _progress.Notify(_node.Revision);
            await FlushAsync(timeout.Token).ConfigureAwait(false);
            throw;
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <inheritdoc cref="WatchProgressReports.OnCompacted"/>
    public void OnCompacted() => _progress.OnCompacted();

    public void Dispose()
    {
        _progress.Dispose();
        _watchers.Dispose();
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

            _progress.RespondIfAsked();
            await FlushAsync(cancel).ConfigureAwait(false);
            _isBetweenTurns = true;
            if (_servedWatchers >= WatchStreamLimits.FanOutWatchersMin && _watchers.AreAllCurrent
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

    private async ValueTask DoAsync(WatchWork item, CancellationToken cancel)
    {
        switch (item)
        {
            case V3.WatchRequest request:
                _requestSlots.Release();
                await HandleAsync(request).ConfigureAwait(false);
                break;
            case Watcher ready:
                // Skip a watcher that was cancelled or rewound after it was queued.
                if (ready.Owner is StreamWatcher owner && owner.Watcher == ready && _watchers.Contains(owner))
                {
                    await SendEventsAsync(owner, cancel).ConfigureAwait(false);
                }

                break;
            case IdleConsumer woken:
                woken.EndWatch(_watchers, _node.Revision);
                break;
            case AccessChanged:
                _access.CheckAll();
                break;
            case ProgressDue:
                _progress.Notify(_node.Status.CompactedRevision);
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
                _watchers.Cancel(request.CancelRequest.WatchId);
                break;
            case V3.WatchRequest.RequestUnionOneofCase.ProgressRequest:
                _progress.OnRequest();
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

        var id = create.WatchId != 0 ? create.WatchId : _watchers.NextId();
        var queue = _watchers.Count == 0 ? IdleConsumers.QueueOf(_call, key, end) : null;
        var watcher = _call.Watch(StreamWatcher.OptionsOf(create, key, isSilent: queue is not null), OnReady);
        var made = new StreamWatcher(id, watcher, create) { ReportedAt = _node.Context.Time.GetTimestamp() };
        _watchers.Add(made);

        // The watcher is already registered, so it misses no events during this wait.
        await _node.WaitForLeaderIfAskedAsync(_call).ConfigureAwait(false);
        _responses.Add(new V3.WatchResponse
        {
            Header = _node.Header(watcher.MadeAtRevision),
            WatchId = id,
            Created = true,
        });
        watcher.Owner = made;
        made.StopWaiting = queue is null ? null : _node.IdleConsumers.Join(_call, queue, new(made, _work.Writer));
        _work.Writer.TryWrite(watcher);
        if (create.ProgressNotify)
        {
            _progress.StartTicking();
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

    /// <returns>Null if the caller may create the watcher; otherwise the reason for the refusal.</returns>
    private async ValueTask<string?> CheckCallerAsync(AccessRequirement need)
    {
        await _call.Caller.CatchUpAfterStartAsync().ConfigureAwait(false);
        var refusal = await _call.Caller.CheckAsync(need).ConfigureAwait(false);
        _call.ChargeToCaller();
        var turn = _node.WaitForWatcherTurnAsync(_call);
        await PauseAsync(turn).ConfigureAwait(false);
        return refusal is Refusal.None ? ReasonOf(await turn.ConfigureAwait(false)) : _access.Reject(refusal, need);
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
        : _watchers.IsFull ? TooMany
        : create.WatchId != 0 && _watchers.IsTaken(create.WatchId) ? DuplicateId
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

    private async ValueTask SendEventsAsync(StreamWatcher watcher, CancellationToken cancel)
    {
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
        if (_access.EndIfRefused(watcher))
        {
            return 0;
        }

        if (progress.CompactedRevision > 0)
        {
            _watchers.End(watcher, progress.CompactedRevision, CompactedReason);
            return 0;
        }

        var (count, bytes) = _responses.Prepare(watcher, events);
        if (bytes > _call.Memory.Budget.ReservationBytesMax)
        {
            // These events can never fit into the memory budget. End the watcher as if they were compacted, so that the
            // client reads the keys again and watches from there.
            _watchers.End(watcher, events[^1].Revision + 1, RevisionTooLarge);
            return 0;
        }

        if (count < events.Count)
        {
            Rewind(watcher, events[count].Revision);
            progress = new WatchProgress(events[count].Revision - 1, IsCurrent: false, 0);
        }

        _watchers.SetCurrent(watcher, progress.IsCurrent);
        watcher.Revision = Math.Max(watcher.Revision, progress.Revision);
        if (count == 0)
        {
            return bytes;
        }

        watcher.Revision = Math.Max(watcher.Revision, events[count - 1].Revision);
        _progress.OnEvents(watcher, events[count - 1].Revision);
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
}
