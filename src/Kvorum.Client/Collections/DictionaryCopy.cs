using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>
/// The local copy of a dictionary. It loads all entries, follows a watch, and reloads if the watch cannot resume.
/// </summary>
internal sealed class DictionaryCopy<TValue>
    where TValue : notnull
{
    /// <summary>The most attempts to load the copy while compactions keep interrupting it.</summary>
    private const int ReadsMax = 10;

    /// <summary>The most unreadable values of one update that are logged individually.</summary>
    private const int ProblemsLoggedMax = 10;

    private const int PatienceDoublingsMax = 6;

    /// <summary>The pause after a failed reload.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The initial timeout for the watch to deliver a change that is known to exist. After it, the watch is restarted,
    /// usually on another node.
    /// </summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(1);

    /// <summary>How long to wait for an expected event before requesting a progress notification.</summary>
    private static readonly TimeSpan EventWait = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan FirstAskPause = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan AskPauseMax = TimeSpan.FromMilliseconds(250);

    private readonly KvorumClient _client;
    private readonly DictionaryCodec<TValue> _codec;
    private readonly RevisionWaiters _waiters = new();
    private readonly Lock _publishing = new();
    private readonly List<ChangeQueue<TValue>> _readers = [];
    private readonly TaskCompletionSource _followed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile DictionarySnapshot<TValue> _snapshot = DictionarySnapshot<TValue>.Empty;

    /// <summary>
    /// The same entries at a later revision, at which a read has found them unchanged. The watch still continues from
    /// <c>_snapshot</c>, because keys may have come and gone in between.
    /// </summary>
    private volatile DictionarySnapshot<TValue>? _confirmed;

    private volatile Connection? _connection;
    private Exception? _end;
    private bool _hasEnded;
    private int _leftInARow;
    private int _failedReads;

    /// <summary>
    /// How many times a watch has disconnected partway through a large change since the copy last changed.
    /// </summary>
    private int _brokenTransfers;

    /// <summary>Whether a large change has started to arrive and is not yet complete.</summary>
    private volatile bool _isReceiving;

    /// <summary>When data last arrived: a page of entries, a batch of changes, or part of a large message.</summary>
    private long _receivedAt;

    public DictionaryCopy(KvorumClient client, DictionaryCodec<TValue> codec)
    {
        _client = client;
        _codec = codec;
        _receivedAt = Time.GetTimestamp();
    }

    public DictionarySnapshot<TValue> Snapshot => _confirmed ?? _snapshot;

    public bool IsCurrent => _connection?.Watcher is { IsConnected: true } watcher
        && (watcher.IsCurrent || (watcher.IsOnOldEtcd && Snapshot.Revision >= watcher.EstablishedAt));

    /// <summary>Completes when the watch has caught up for the first time, or the copy has stopped updating.</summary>
    public Task Followed => _followed.Task;

    private TimeProvider Time => _client.Options.Time;

    /// <summary>
    /// How long a watch may deliver nothing before it is restarted. The timeout doubles with each consecutive restart,
    /// because a node may simply be slow to find the events.
    /// </summary>
    private TimeSpan SilenceTimeout =>
        SilenceMax * (1 << Math.Min(Volatile.Read(ref _leftInARow), PatienceDoublingsMax));

    /// <summary>Reads the entire dictionary at one revision, and replaces the local copy with the result.</summary>
    /// <exception cref="KvorumCompactedException">A compaction interrupted each of ten attempts.</exception>
    public async Task ReadAsync(CancellationToken cancellationToken)
    {
        for (var read = 1; ; read++)
        {
            try
            {
                await ReadOnceAsync(cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (KvorumClientException e)
            {
                Interlocked.Increment(ref _failedReads);
                if (e is not KvorumCompactedException || read == ReadsMax)
                {
                    throw;
                }
            }
        }
    }

    /// <summary>Applies every change until the token fires or the client is disposed.</summary>
    public async Task FollowAsync(CancellationToken stop)
    {
        BackgroundCalls.Begin();
        ForgetTransfers();
        var isLost = false;
        (long Revision, Type Error)? warned = null;
        while (!stop.IsCancellationRequested)
        {
            try
            {
                if (isLost)
                {
                    await ReadAsync(stop).ConfigureAwait(false);
                    isLost = false;
                }

                await WatchAsync(stop).ConfigureAwait(false);
            }
            catch (KvorumCompactedException) when (!isLost)
            {
                _client.Logger.CopyReadAnew(_codec.Name, _snapshot.Revision);
                isLost = true;
            }
            catch (KvorumClientException e)
            {
                var level = warned == (_snapshot.Revision, e.GetType()) ? LogLevel.Debug : LogLevel.Warning;
                warned = (_snapshot.Revision, e.GetType());
                _client.Logger.CopyBroke(level, _codec.Name, e.Message, _snapshot.Revision);
                await Task.Delay(RetryPause, Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (OperationCanceledException)
            {
                // The copy is stopping, or its watch is moving to another node.
            }
            catch (Exception e)
            {
                End(e);
                return;
            }
        }
    }

    /// <summary>
    /// Waits until the copy reaches a revision that some node is known to have. If the watch delivers nothing for too
    /// long, it is restarted, usually on another node.
    /// </summary>
    /// <param name="hasEvent">
    /// True if the revision changed this dictionary. The watch then delivers an event for it, so no progress
    /// notification needs to be requested.
    /// </param>
    /// <param name="limit">
    /// The longest time to wait while no data arrives. If a reload has failed, or a large change keeps being
    /// interrupted, this is the limit for the whole wait instead.
    /// </param>
    /// <returns>False if the copy did not reach the revision in time, or has stopped updating.</returns>
    public async Task<bool> ReachAsync(
        long revision, bool hasEvent, TimeSpan limit, CancellationToken cancellationToken)
    {
        var reached = _waiters.For(revision);
        var began = Time.GetTimestamp();
        var failedReads = Volatile.Read(ref _failedReads);
        var connection = _connection;
        var seenAt = began;
        var pause = hasEvent ? EventWait : FirstAskPause;
        DictionarySnapshot<TValue>? compared = null;
        while (!reached.IsCompleted)
        {
            // Incoming data normally extends the wait. It does not if a reload has failed or a large change keeps being
            // interrupted, because those retries could deliver data forever without making progress.
            var hasFailed = Volatile.Read(ref _failedReads) != failedReads
                || Volatile.Read(ref _brokenTransfers) > CallClock.RepeatedTransfersMax;
            if ((hasFailed ? Time.GetElapsedTime(began) : SilenceSince(began)) >= limit)
            {
                return false;
            }

            if (connection != _connection)
            {
                connection = _connection;
                seenAt = Time.GetTimestamp();
            }
            else if (connection is { Watcher.IsConnected: true } && SilenceSince(seenAt) >= SilenceTimeout)
            {
                Interlocked.Increment(ref _leftInARow);
                connection.Leave();
            }

            if (!hasEvent && connection is { Watcher.IsOnOldEtcd: true })
            {
                compared = await ConfirmUnlessAsync(compared, cancellationToken).ConfigureAwait(false);
            }
            else if (!hasEvent && connection is not null)
            {
                // The request is not awaited, because sending it may hang on a broken connection.
                _ = connection.Watcher.RequestProgressAsync();
            }

            await reached.WaitAsync(pause, Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            hasEvent = false;
            pause = pause < AskPauseMax ? 2 * pause : AskPauseMax;
        }

        return reached.IsCompletedSuccessfully;
    }

    /// <param name="beginsWithAll">Whether to yield the existing entries first.</param>
    public ChangeQueue<TValue> Subscribe(bool beginsWithAll)
    {
        lock (_publishing)
        {
            var reader = new ChangeQueue<TValue>(beginsWithAll ? DictionarySnapshot<TValue>.Empty : _snapshot);
            if (beginsWithAll)
            {
                reader.Add(_snapshot, changes: null);
            }

            if (_hasEnded)
            {
                reader.End(_end);
            }

            _readers.Add(reader);
            return reader;
        }
    }

    public void Unsubscribe(ChangeQueue<TValue> reader)
    {
        lock (_publishing)
        {
            _readers.Remove(reader);
        }
    }

    /// <summary>Stops updating the copy, and ends its subscriptions with the reason, if any.</summary>
    public void End(Exception? reason)
    {
        lock (_publishing)
        {
            if (_hasEnded)
            {
                return;
            }

            _hasEnded = true;
            _end = reason;
            foreach (var reader in _readers)
            {
                reader.End(reason);
            }
        }

        _waiters.End();
        _followed.TrySetResult();
        if (reason is not (null or ObjectDisposedException))
        {
            _client.Logger.CopyEnded(reason, _codec.Name, _snapshot.Revision);
        }
    }

    private void OnData() => Volatile.Write(ref _receivedAt, Time.GetTimestamp());

    private void ForgetTransfers()
    {
        _isReceiving = false;
        Volatile.Write(ref _brokenTransfers, 0);
    }

    private TimeSpan SilenceSince(long start) => Time.GetElapsedTime(Math.Max(start, Volatile.Read(ref _receivedAt)));

    private async Task ReadOnceAsync(CancellationToken cancellationToken)
    {
        var revision = 0L;
        var replaced = _client.ClusterReplaced;
        var update = new DictionarySnapshotBuilder<TValue>(
            DictionarySnapshot<TValue>.Empty with { Replaced = replaced }, _codec, superseded: _snapshot);
        var all = _client.PagesAsync(
            _codec.Range, new ListOptions { SkipsCount = true, OnData = OnData }, cancellationToken);
        await foreach (var page in all.ConfigureAwait(false))
        {
            OnData();
            revision = page.Revision;
            foreach (var found in page.Items)
            {
                update.Put(found);
            }
        }

        if (replaced.IsCancellationRequested)
        {
            throw new KvorumCompactedException(compactedRevision: null) { IsClusterReplaced = true };
        }

        Publish(update, revision, changes: null);
    }

    private async Task WatchAsync(CancellationToken stop)
    {
        var options = new WatchOptions
        {
            FromRevision = _snapshot.Revision + 1,
            TellsProgress = true,
            SurvivesCompaction = true,
            GuardsAgainstOldEtcd = true,
            Replaced = _snapshot.Replaced,
            OnData = () =>
            {
                _isReceiving = true;
                OnData();
            },
        };
        using var connection = new Connection(_client.Watch(_codec.Range, options), stop);
        _connection = connection;
        try
        {
            await foreach (var batch in connection.Watcher.WithCancellation(connection.Left).ConfigureAwait(false))
            {
                Take(batch);
                if (!IsCurrent && connection.Watcher.IsOnOldEtcd)
                {
                    await ConfirmAsync(_snapshot, connection.Left).ConfigureAwait(false);
                }

                if (IsCurrent)
                {
                    _followed.TrySetResult();
                }
                else if (batch.Changes.Count == 0)
                {
                    // Request a progress notification, which shows when the new watch has caught up.
                    _ = connection.Watcher.RequestProgressAsync();
                }
            }
        }
        finally
        {
            _connection = null;
        }
    }

    /// <summary>
    /// Takes the place of a progress notification on an old etcd. If the cluster has as many keys as the snapshot, and
    /// none is newer, the snapshot is valid at the cluster's revision. Otherwise the watch has events to deliver.
    /// </summary>
    private async Task ConfirmAsync(DictionarySnapshot<TValue> known, CancellationToken cancellationToken)
    {
        var newest = new ListOptions
        {
            Limit = 1,
            IsKeysOnly = true,
            Order = KeyOrder.ModRevision,
            IsDescending = true,
        };
        var page = await _client.ListAsync(_codec.Range, newest, cancellationToken).ConfigureAwait(false);
        var isSame = page.Count == known.Values.Count + known.Unreadable.Count
            && page.Items.All(item => item.ModRevision <= known.Revision);
        lock (_publishing)
        {
            if (isSame && !_hasEnded && !known.Replaced.IsCancellationRequested && page.Revision > Snapshot.Revision)
            {
                _confirmed = known with { Revision = page.Revision };
                _waiters.Reached(page.Revision, known.Replaced);
            }
        }
    }

    /// <summary>Confirms the copy, unless it is still the snapshot that was compared last.</summary>
    /// <returns>The snapshot that has been compared; null if the cluster could not be read.</returns>
    private async Task<DictionarySnapshot<TValue>?> ConfirmUnlessAsync(
        DictionarySnapshot<TValue>? compared, CancellationToken cancellationToken)
    {
        var known = _snapshot;
        try
        {
            if (!ReferenceEquals(known, compared))
            {
                await ConfirmAsync(known, cancellationToken).ConfigureAwait(false);
            }

            return known;
        }
        catch (Exception e) when (e is KvorumClientException or ObjectDisposedException)
        {
            return null; // The caller's own limit ends its wait.
        }
    }

    /// <summary>Replaces the snapshot. The caller holds <c>_publishing</c>.</summary>
    private void Advance(DictionarySnapshot<TValue> next)
    {
        _snapshot = next;
        if (_confirmed is { } confirmed && (confirmed.Revision <= next.Revision || confirmed.Replaced != next.Replaced))
        {
            _confirmed = null;
        }
    }

    private void Take(KeyChanges batch)
    {
        if (batch.Changes.Count == 0 && _isReceiving)
        {
            // A progress notification has arrived while a large change was only partly received. This means that the
            // watch stream broke and was reopened.
            _isReceiving = false;
            Interlocked.Increment(ref _brokenTransfers);
        }

        if (batch.Changes.Count == 0 && batch.Revision <= _snapshot.Revision)
        {
            return; // Ignore an older revision, which a lagging node reports in its progress notifications.
        }

        Volatile.Write(ref _leftInARow, 0);

        if (batch.Changes.Count == 0)
        {
            lock (_publishing)
            {
                Advance(_snapshot with { Revision = batch.Revision }); // There is no change to publish.
                _waiters.Reached(Snapshot.Revision, _snapshot.Replaced);
            }

            return;
        }

        OnData();
        var update = new DictionarySnapshotBuilder<TValue>(_snapshot, _codec);
        foreach (var change in batch.Changes)
        {
            update.Apply(change);
        }

        Publish(update, batch.Revision, update.Changes);
    }

    private void Publish(
        DictionarySnapshotBuilder<TValue> update, long revision, List<DictionaryChange<TValue>>? changes)
    {
        lock (_publishing)
        {
            Advance(update.ToSnapshot(revision));
            foreach (var reader in _readers)
            {
                reader.Add(_snapshot, changes);
            }

            ForgetTransfers();
            _waiters.Reached(Snapshot.Revision, _snapshot.Replaced);
        }

        foreach (var problem in update.Problems.Take(ProblemsLoggedMax))
        {
            _client.Logger.ValueUnreadable($"{problem.Key}", problem.Revision, problem.Problem);
        }

        if (update.Problems.Count > ProblemsLoggedMax)
        {
            _client.Logger.MoreUnreadable(_codec.Name, update.Problems.Count - ProblemsLoggedMax);
        }
    }

    /// <summary>
    /// One watch on the dictionary's keys. It is used until it fails permanently or <c>Leave</c> cancels it.
    /// </summary>
    private sealed class Connection : IDisposable
    {
        private readonly CancellationTokenSource _left;

        public Connection(Watcher watcher, CancellationToken stop)
        {
            Watcher = watcher;
            _left = CancellationTokenSource.CreateLinkedTokenSource(stop);
            Left = _left.Token;
        }

        public Watcher Watcher { get; }

        public CancellationToken Left { get; }

        /// <summary>
        /// Cancels this watch. The next one starts on the node that most recently responded to a call.
        /// </summary>
        public void Leave()
        {
            try
            {
                _ = _left.CancelAsync(); // The callbacks run on another thread.
            }
            catch (ObjectDisposedException)
            {
                // The watch has already ended.
            }
        }

        public void Dispose() => _left.Dispose();
    }
}
