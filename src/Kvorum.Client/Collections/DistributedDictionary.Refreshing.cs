namespace Kvorum.Client;

/// <content>Refreshes the local copy according to the refresh policy.</content>
public sealed partial class DistributedDictionary<TValue>
{
    /// <summary>
    /// Updates the local copy, whatever the refresh policy, so that it has every write acknowledged before this call.
    /// </summary>
    /// <exception cref="KvorumUnavailableException">The refresh timed out; the copy may be stale.</exception>
    public async Task RefreshAsync(CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed) != 0, this);
        if (Follows)
        {
            await CatchUpAsync(cancellationToken).ConfigureAwait(false);
            return;
        }

        await _refreshing.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await RefreshOnceAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _refreshing.Release();
        }
    }

    /// <summary>Returns the snapshot to read from, after a refresh if the policy requires one.</summary>
    private DictionarySnapshot<TValue> Fresh()
    {
        if (_policy.Kind is RefreshKind.Always or RefreshKind.AtMostEvery && Volatile.Read(ref _isDisposed) == 0)
        {
            // Run on the thread pool, to avoid a deadlock with the caller's synchronization context.
            Task.Run(() => Follows ? CatchUpAsync(CancellationToken.None) : RefreshIfDueAsync())
                .GetAwaiter().GetResult();
        }

        return _copy.Snapshot;
    }

    private async Task RefreshIfDueAsync()
    {
        if (!IsDue())
        {
            return;
        }

        await _refreshing.WaitAsync().ConfigureAwait(false);
        try
        {
            if (IsDue()) // Another reader may have refreshed meanwhile.
            {
                await RefreshOnceAsync(CancellationToken.None).ConfigureAwait(false);
            }
        }
        finally
        {
            _refreshing.Release();
        }
    }

    private bool IsDue() =>
        _client.Options.Time.GetElapsedTime(Volatile.Read(ref _refreshedAt)) >= _policy.Interval
        || Volatile.Read(ref _mustShow) > Revision || _copy.Snapshot.Replaced.IsCancellationRequested;

    /// <summary>
    /// Refreshes the local copy once: starts a watch, waits until the copy has caught up with the cluster, and stops
    /// the watch. Must not be called concurrently.
    /// </summary>
    private async Task RefreshOnceAsync(CancellationToken cancellationToken)
    {
        var began = _client.Options.Time.GetTimestamp();
        var mustShow = Volatile.Read(ref _mustShow);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        var following = _copy.FollowAsync(stop.Token);
        try
        {
            await CatchUpAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
            await following.ConfigureAwait(false);
        }

        // Reset _mustShow, the revision of this dictionary's last write, unless another write has raised it since. The
        // local copy now includes that write, or else a restore from backup has undone it.
        Interlocked.CompareExchange(ref _mustShow, 0, mustShow);
        Volatile.Write(ref _refreshedAt, began);
    }

    private async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        var any = new ListOptions { Limit = 1, IsKeysOnly = true };
        var newest = await _client.ListAsync(_codec.Range, any, cancellationToken).ConfigureAwait(false);
        var limit = _client.Options.Timeout;
        if (!await _copy.ReachAsync(newest.Revision, hasEvent: false, limit, cancellationToken).ConfigureAwait(false))
        {
            throw new KvorumUnavailableException(
                $"Dictionary '{Name}': the local copy did not reach revision {newest.Revision} within "
                + $"{limit.TotalSeconds:0.0} s and is at {Revision}. It is safe to retry.");
        }
    }

    /// <summary>
    /// Ensures that later reads of this dictionary see the write that it made at <c>revision</c>. Does nothing if the
    /// refresh policy never updates the local copy automatically.
    /// </summary>
    /// <param name="hasEvent">
    /// True if the write is known to have changed a key of this dictionary, so that the watch will deliver an event for
    /// it.
    /// </param>
    private async Task MakeVisibleAsync(long revision, bool hasEvent, CancellationToken cancellationToken)
    {
        if (Follows)
        {
            var isShown = await _copy.ReachAsync(revision, hasEvent, _client.Options.Timeout, cancellationToken)
                .ConfigureAwait(false);
            if (!isShown)
            {
                // The local copy does not show the write yet. Only log this, because the write itself succeeded.
                _client.Logger.WriteNotShown(Name, revision);
            }
        }
        else if (_policy.Kind is RefreshKind.AtMostEvery)
        {
            InterlockedMax(ref _mustShow, revision);
        }
    }

    private static void InterlockedMax(ref long target, long value)
    {
        for (var seen = Volatile.Read(ref target); seen < value;)
        {
            var found = Interlocked.CompareExchange(ref target, value, seen);
            if (found == seen)
            {
                return;
            }

            seen = found;
        }
    }
}
