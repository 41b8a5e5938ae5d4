using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Resp;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Mirror;

/// <summary>
/// Mirrors the store over one Redis connection. It finds where to resume, writes the changes that the node applies, and
/// periodically compares all keys. Any failure ends the session with an exception, and the next session resumes from
/// the metadata in Redis.
/// </summary>
/// <remarks>
/// The session does not queue changes. Its watcher holds recent events and reads older ones from the store, so a slow
/// Redis does not burden the node. The session always keeps a Redis WATCH on the key <see cref="MirrorKeys.Session"/>,
/// so Redis aborts the next transaction if another writer takes over or the database is flushed.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore holds no handle; a watcher may still release it.")]
internal sealed partial class MirrorSession
{
    private readonly MirrorTarget _target;
    private readonly MirrorKeys _keys;
    private readonly IServerKvorum _kvorum;
    private readonly MirrorStatusPublisher _publisher;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly TimeSpan _compareInterval;
    private readonly byte[] _token;
    private readonly MirrorClaim _claim;
    private readonly RedisConnection _connection;
    private readonly MirrorGuard _guard;
    private readonly List<RedisRequest> _requests = [];
    private readonly SemaphoreSlim _eventsReady = new(0);
    private readonly LeasedKeys _leased;

    /// <summary>The events taken from the watcher. Those before <see cref="_nextEvent"/> have been written.</summary>
    private readonly List<KeyEvent> _events = [];

    private int _nextEvent;

    /// <summary>The revision up to which events have been taken from the watcher.</summary>
    private long _takenRevision;

    /// <summary>
    /// The value that the Redis key <c>MirrorKeys.Session</c> is expected to hold. Any other value means that another
    /// writer has taken over, and ends this session.
    /// </summary>
    private byte[]? _fence;

    /// <summary>
    /// The revision up to which changes have been written to Redis. During a pass over all keys (a sweep), the keys
    /// that the pass has not written yet may be behind.
    /// </summary>
    private long _revision;

    private ulong _recordedIndex;
    private bool _isComplete;
    private long _maintainedAt;
    private long _aliveWrittenAt;

    /// <param name="token">
    /// The random token that identifies this process as the mirror's writer. It stays the same across reconnections.
    /// </param>
    /// <param name="leased">
    /// Tracks the mirrored keys that have a lease. It is carried over from earlier sessions.
    /// </param>
    public MirrorSession(
        MirrorTarget target, IServerKvorum kvorum, MirrorStatusPublisher publisher, byte[] token, MirrorClaim claim,
        LeasedKeys leased, TimeSpan compareInterval, ILogger logger, TimeProvider time, RedisConnection connection,
        MirrorExposure exposure)
    {
        _target = target;
        _keys = new MirrorKeys(target.Prefix);
        _kvorum = kvorum;
        _publisher = publisher;
        _token = token;
        _claim = claim;
        _compareInterval = compareInterval;
        _logger = logger;
        _time = time;
        _connection = connection;
        _guard = new MirrorGuard(exposure, _keys, connection, publisher);
        _leased = leased;
    }

    /// <param name="mustFill">Forces a full resynchronization.</param>
    /// <param name="size">
    /// Non-null if an earlier session found Redis out of memory. If the store has shrunk since then, a full
    /// resynchronization may fit into Redis even though replaying the changes did not.
    /// </param>
    public async Task RunAsync(bool mustFill, StoreSize? size, CancellationToken cancel)
    {
        var found = await ReadMetadataAsync(cancel).ConfigureAwait(false);
        await RequireOwnAsync(found, cancel).ConfigureAwait(false);
        var holdsMirror = !_target.TakesOver || found.Cluster is not null;
        await _guard.RequirePrivateAsync(holdsMirror, cancel).ConfigureAwait(false);
        await LookForEvictionAsync(cancel).ConfigureAwait(false);
        _fence = found.Session;
        if (mustFill || !await CanContinueAsync(found, cancel).ConfigureAwait(false)
            || size?.HasShrunkSince(found.Revision, cancel) == true)
        {
            await BeginFillingAsync(cancel).ConfigureAwait(false);
        }
        else
        {
            await ContinueAsync(found, cancel).ConfigureAwait(false);
        }

        var all = new WatchOptions(new byte[1], new byte[1], _revision + 1)
        {
            HistoryBytesMax = MirrorLimits.HistoryBytesMax,
        };
        using var watcher = _kvorum.Watch(all, _ => _eventsReady.Release());
        while (true)
        {
            cancel.ThrowIfCancellationRequested();
            var isBusy = await FollowAsync(watcher, cancel).ConfigureAwait(false);
            isBusy |= await SweepAsync(cancel).ConfigureAwait(false);
            isBusy |= await MaintainAsync(cancel).ConfigureAwait(false);
            if (_isComplete && _publisher.Current.State is not MirrorState.Following)
            {
                _publisher.Update(status => status with { State = MirrorState.Following, Problem = null });
            }

            if (!isBusy && await _eventsReady.WaitAsync(MirrorLimits.MaintenanceInterval, cancel).ConfigureAwait(false))
            {
                _eventsReady.Release(); // Put the signal back for FollowAsync, which polls it.
            }
        }
    }

    /// <summary>
    /// Writes the next batch of changes to Redis as one transaction. A batch never splits a revision.
    /// </summary>
    /// <returns>Whether anything was written, in which case more may be pending.</returns>
    private async Task<bool> FollowAsync(Watcher watcher, CancellationToken cancel)
    {
        if (_nextEvent == _events.Count
            && !(await _eventsReady.WaitAsync(0, cancel).ConfigureAwait(false) && Take(watcher)))
        {
            return false;
        }

        Begin();
        var end = EndOfBatch();
        var written = new SortedSet<byte[]>(ByteArrayOrder.Instance);
        for (var i = end - 1; i >= _nextEvent; i--)
        {
            var (row, isDelete) = _events[i];
            if (written.Add(row.Key) && MirrorKeys.IsMirrored(row.Key))
            {
                Write(row, isDelete);
            }
        }

        _nextEvent = end;
        _revision = Math.Max(_events[end - 1].Revision, end == _events.Count ? _takenRevision : 0);
        await CommitAsync(withMetadata: true, cancel).ConfigureAwait(false);
        return true;
    }

    /// <summary>Takes the watcher's pending events.</summary>
    /// <returns>Whether there were any events.</returns>
    private bool Take(Watcher watcher)
    {
        _events.Clear();
        _nextEvent = 0;
        var newest = _kvorum.Revision;
        var progress = watcher.Take(_events);
        if (progress.CompactedRevision != 0)
        {
            throw ResyncNeeded($"history up to revision {progress.CompactedRevision} is compacted");
        }

        // If new revisions arrive at least as fast as the history is read, the mirror can never catch up.
        if (progress.IsFromStore && progress.Revision < newest && _sweep is not Sweep.Fill
            && _kvorum.Revision - newest >= progress.Revision - _revision)
        {
            throw ResyncNeeded("writes arrive faster than the history can be read");
        }

        _takenRevision = progress.Revision;
        if (_events.Count == 0)
        {
            _revision = Math.Max(_revision, progress.Revision);
        }

        return _events.Count > 0;
    }

    /// <summary>
    /// Returns the index in <c>_events</c> at which the next batch ends. A batch holds about <c>PageBytesMax</c> bytes,
    /// and never splits a revision.
    /// </summary>
    private int EndOfBatch()
    {
        var bytes = 0;
        var end = _nextEvent;
        while (end < _events.Count
            && (bytes < MirrorLimits.PageBytesMax || _events[end].Revision == _events[end - 1].Revision))
        {
            bytes += _events[end].Bytes;
            end++;
        }

        return end;
    }

    private static MirrorException ResyncNeeded(string reason) => new(MirrorState.Filling, reason)
    {
        IsRestart = true,
        NeedsResync = true,
    };

    /// <summary>
    /// Does the periodic work: extends the TTLs of leased keys, records the applied log index in Redis, and refreshes
    /// the key that shows that the writer is alive.
    /// </summary>
    /// <returns>Whether more TTLs are due to be extended immediately.</returns>
    private async Task<bool> MaintainAsync(CancellationToken cancel)
    {
        if (!_leased.HasDue && _time.GetElapsedTime(_maintainedAt) < MirrorLimits.MaintenanceInterval)
        {
            return false;
        }

        _maintainedAt = _time.GetTimestamp();
        if (!await ExtendTtlsAsync(cancel).ConfigureAwait(false)
            && (NewIndex() is not null || _time.GetElapsedTime(_aliveWrittenAt) >= MirrorLimits.AliveInterval))
        {
            Begin();
            await CommitAsync(withMetadata: true, cancel).ConfigureAwait(false);
        }

        return _leased.HasDue;
    }

    /// <summary>
    /// Extends the TTLs of a batch of leased keys, and rewrites those that have already expired in Redis.
    /// </summary>
    /// <returns>Whether any keys were due.</returns>
    private async Task<bool> ExtendTtlsAsync(CancellationToken cancel)
    {
        var due = _leased.TakeDue();
        if (due.Count == 0)
        {
            return false;
        }

        Begin();
        foreach (var (key, milliseconds) in due)
        {
            Add("PEXPIRE", _keys.Of(key), milliseconds);
        }

        var responses = await CommitAsync(withMetadata: true, cancel).ConfigureAwait(false);
        var gone = due.Where((_, i) => responses[i].Integer == 0).ToList();
        if (gone.Count == 0)
        {
            return true;
        }

        Begin();
        using (var view = _kvorum.OpenView())
        {
            foreach (var (key, _) in gone)
            {
                if (view.CompactedRevision <= _revision && view.TryGet(key, _revision, out var row))
                {
                    Write(StorePage.CopyOf(row), isDelete: false);
                }
            }
        }

        await CommitAsync(withMetadata: true, cancel).ConfigureAwait(false);
        return true;
    }

    /// <summary>Begins a transaction in <see cref="_requests"/>.</summary>
    private void Begin()
    {
        _requests.Clear();
        Add("MULTI");
    }

    private void Add(string command, params object[] arguments) => _requests.Add(new(command, arguments));

    private void Write(KeyValue row, bool isDelete)
    {
        var name = _keys.Of(row.Key);
        _leased.Record(row.Key, isDelete ? 0 : row.Lease);
        if (isDelete)
        {
            Add("DEL", name);
        }
        else if (_target.HasLists && StringList.TryParse(row.Value, out List<string>? items) && items is not null)
        {
            Add("DEL", name);
            if (items.Count > 0)
            {
                Add("RPUSH", [name, .. items]);
            }

            if (row.Lease != 0)
            {
                Add("PEXPIRE", name, _leased.MillisecondsLeft(row.Lease));
            }
        }
        else if (row.Lease != 0)
        {
            Add("SET", name, row.Value, "PX", _leased.MillisecondsLeft(row.Lease));
        }
        else
        {
            Add("SET", name, row.Value);
        }
    }

    /// <summary>Executes the pending Redis transaction.</summary>
    /// <param name="withMetadata">
    /// Whether to write the mirror's metadata keys too. Pass false for a transaction that only deletes keys, which
    /// Redis accepts from version 7.4 even if it is out of memory. A plain DEL would suit earlier versions too, but
    /// WATCH does not guard it, so it could delete the keys of a writer that has taken over.
    /// </param>
    /// <returns>The responses to the transaction's commands.</returns>
    /// <exception cref="MirrorException">Redis is full, denied a command, or has another writer.</exception>
    private async Task<IReadOnlyList<RespValue>> CommitAsync(bool withMetadata, CancellationToken cancel)
    {
        if (withMetadata)
        {
            await _guard.RequirePrivateAsync(holdsMirror: true, cancel).ConfigureAwait(false);
            AddMetadata();
        }

        Add("EXEC");
        Add("WATCH", _keys.Session);
        Add("GET", _keys.Session);
        var responses = await _connection.AskAsync(_requests, cancel).ConfigureAwait(false);
        if (responses[^3].IsNull && await WasEvictedAsync(responses[^1], cancel).ConfigureAwait(false))
        {
            // The transaction was aborted because Redis evicted the session key, so retry it. The first attempt ended
            // with a new WATCH on that key, so the retry still detects another writer.
            responses = await _connection.AskAsync(_requests, cancel).ConfigureAwait(false);
        }

        var executed = responses[^3];
        MirrorException.ThrowIfRejected(responses.Concat(executed.Items));
        if (executed.IsNull
            || !(IsFenced(responses[^1]) || await WasEvictedAsync(responses[^1], cancel).ConfigureAwait(false)))
        {
            throw new MirrorException(
                MirrorState.Connecting, "another client took over the mirror or flushed the database")
            {
                IsRestart = true,
            };
        }

        if (withMetadata)
        {
            _publisher.Update(status => status with
            {
                Revision = _isComplete ? _revision : 0,
                Batches = status.Batches + 1,
            });
        }

        return executed.Items;
    }

    /// <summary>
    /// Whether the key <c>MirrorKeys.Session</c> is missing because Redis evicted it. In that case the session
    /// continues. Restarting would not help, because rewriting more data than Redis can hold would evict the key again.
    /// </summary>
    private async Task<bool> WasEvictedAsync(RespValue session, CancellationToken cancel) => session.IsNull
        && await RedisReport.AskAsync(_connection, cancel).ConfigureAwait(false)
            is { HasEvicted: true, EvictionPolicy: not null } report
        && report.HasKeys(_target.Database) && await HoldsOwnKeyAsync(cancel).ConfigureAwait(false);

    /// <summary>
    /// Whether Redis holds any of the mirror's keys. False for a database that was flushed and reused.
    /// </summary>
    private async Task<bool> HoldsOwnKeyAsync(CancellationToken cancel)
    {
        var cursor = "0";
        do
        {
            (cursor, var names) = await _connection.ScanAsync(_keys, cursor, cancel).ConfigureAwait(false);
            using var view = _kvorum.OpenView();
            if (names.Any(name => _keys.IsOwn(name) || view.TryGet(_keys.KeyOf(name), view.Revision, out _)))
            {
                return true;
            }
        }
        while (cursor is not "0");

        return false;
    }

    private void AddMetadata()
    {
        // These keys are written every time, because Redis may have evicted them.
        Add("MSET", _keys.Session, _token, _keys.Node, Self(), _keys.Cluster, ClusterId);
        _fence = _token;
        _aliveWrittenAt = _time.GetTimestamp();
        Add("SET", _keys.Alive, Self(), "PX", (long)MirrorLimits.AliveMax.TotalMilliseconds);
        if (!_isComplete)
        {
            if (_sweep is Sweep.Leases)
            {
                Add("SET", _keys.UnleasedRevision, _revision);
            }

            return;
        }

        Add("SET", _keys.Revision, _revision);
        if (NewIndex() is { } status)
        {
            _recordedIndex = status.StateHashIndex;
            Add("MSET", _keys.AppliedIndex, (long)_recordedIndex, _keys.StateHash, $"{status.StateHash:x16}");
            _publisher.Update(known => known with { AppliedIndex = _recordedIndex, StateHash = status.StateHash });
        }
    }

    /// <summary>
    /// Returns the node's status if the mirror has caught up with a log index that is not yet recorded in Redis;
    /// otherwise null. The status samples its log index before its revision, so a mirror that has reached the revision
    /// has also reached the index.
    /// </summary>
    private NodeStatus? NewIndex()
    {
        if (!_isComplete)
        {
            return null;
        }

        var status = _kvorum.Status;
        return status.StateHashIndex > _recordedIndex && status.Revision <= _revision ? status : null;
    }

    private bool IsFenced(RespValue session) =>
        _fence is null ? session.IsNull : !session.IsNull && session.Bytes.Span.SequenceEqual(_fence);

    private byte[] Self() => Encoding.UTF8.GetBytes(
        string.Create(CultureInfo.InvariantCulture, $"{_kvorum.Status.Name} {_kvorum.Status.Node:x16}"));
}
