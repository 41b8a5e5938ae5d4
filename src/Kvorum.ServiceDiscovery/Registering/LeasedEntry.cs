namespace Kvorum.Client;

/// <summary>Keeps the key of one instance in the cluster, and withdraws it. Its methods must not overlap.</summary>
internal sealed class LeasedEntry(Registry registry, RegistrationSettings settings, ServiceEntry entry)
{
    private static readonly LeaseOptions Granting = new() { EndsWithClient = true };
    private static readonly TimeSpan WithdrawalMax = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RevocationMin = TimeSpan.FromMilliseconds(100);

    private readonly Bytes _value = EntryFormat.Instance.Serialize(entry);
    private readonly FailureLevels _failures = new();

    /// <summary>The lease for the next write.</summary>
    private Lease? _lease;

    /// <summary>
    /// The lease of the last confirmed write. Even if it is lost, the cluster may still hold the key by it.
    /// </summary>
    private Lease? _attached;

    private bool _hasCheckedReach;

    public string Key { get; } = $"{settings.KeyPrefix}{settings.Name}/{entry.Urls[0].Authority}";

    /// <summary>Whether a write was ever sent, so that callers may know the instance.</summary>
    public bool WasWritten { get; private set; }

    /// <summary>Writes the key, and writes it again whenever it may be gone, until the token fires.</summary>
    public async Task KeepAsync(string reason, CancellationToken stop)
    {
        var urls = string.Join(", ", entry.Urls);
        var isReported = false; // A refused watch repeats the write every second.
        while (true)
        {
            var attemptedAt = registry.Time.GetTimestamp();
            try
            {
                var (lease, revision) = await WriteAsync(stop).ConfigureAwait(false);
                if (!isReported)
                {
                    registry.Logger.Registered(Key, urls, reason);
                    _failures.Reset();
                    isReported = true;
                }

                await CheckReachOnceAsync(stop).ConfigureAwait(false);
                reason = await WaitForLossAsync(lease, revision, stop).ConfigureAwait(false);
                isReported = false;
            }
            catch (KvorumRefusedException e) when (e.Reason == "NotFound" && _lease is not null)
            {
                reason = "its lease had ended";
                isReported = false;
                DropLease();
            }
            catch (KvorumClientException e)
            {
                var level = _failures.LevelOf(e);
                var problem = e is KvorumRefusedException { Reason: "PermissionDenied" }
                    ? $"{e.Message} The user needs to read and write the prefix {settings.KeyPrefix}{settings.Name}/."
                    : e.Message;
                registry.Logger.NotRegistered(level, Key, problem);
            }

            await registry.PauseAsync(attemptedAt, stop).ConfigureAwait(false);
        }
    }

    /// <summary>Withdraws the key of an instance that keeps its address, so that callers may still use it.</summary>
    public Task WithdrawAsync(string reason) => RevokeAsync(reason, WithdrawalMax);

    /// <summary>Withdraws the key after telling callers that its address may soon belong to another program.</summary>
    public async Task WithdrawAtStopAsync()
    {
        var startedAt = registry.Time.GetTimestamp();
        try
        {
            using var limit = new CancellationTokenSource(WithdrawalMax);
            await MarkAsStoppedAsync(limit.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvorumClientException or OperationCanceledException)
        {
            // A full store refuses the write, but not the revocation. That reports an outage itself.
        }

        var left = WithdrawalMax - registry.Time.GetElapsedTime(startedAt);
        await RevokeAsync("the host is stopping", left > RevocationMin ? left : RevocationMin).ConfigureAwait(false);
    }

    /// <summary>Also after a withdrawal for ill health, because callers may have kept the address since.</summary>
    private async Task MarkAsStoppedAsync(CancellationToken cancellationToken)
    {
        if (!WasWritten)
        {
            return;
        }

        var lease = _attached ?? _lease;
        var isOwn = lease is null ? Condition.Missing(Key) : Condition.Lease(Key, lease.Id);
        lease ??= _lease = await registry.Client.GrantLeaseAsync(settings.Ttl, Granting, cancellationToken)
            .ConfigureAwait(false);
        var mark = Step.Put(Key, EntryFormat.Instance.Serialize(entry with { IsStopped = true }), lease.Id);
        await registry.Client.CommitAsync(new Transaction().If(isOwn).Then(mark), cancellationToken: cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Revokes the leases, which also defeats a write that is still under way. Deleting the key instead could remove
    /// the entry of a successor at the same address.
    /// </summary>
    private async Task RevokeAsync(string reason, TimeSpan timeout)
    {
        Lease[] leases = [.. new[] { _attached, _lease }.OfType<Lease>().Distinct()];
        _attached = null;
        _lease = null;
        if (leases.Length == 0)
        {
            return;
        }

        try
        {
            // Disposal would revoke them too, but does not report a failure.
            var options = new CallOptions { Timeout = timeout };
            await Task.WhenAll(leases.Select(lease => registry.Client.RevokeLeaseAsync(lease.Id, options)))
                .ConfigureAwait(false);
            registry.Logger.Withdrew(Key, reason);
        }
        catch (KvorumClientException e)
        {
            registry.Logger.NotWithdrawn(Key, reason, e.Message);
        }
        finally
        {
            Array.ForEach(leases, Release);
        }
    }

    /// <summary>Ends the renewals. The client revokes the lease in the background, through any outage.</summary>
    private static void Release(Lease lease) => _ = lease.DisposeAsync().AsTask();

    private void DropLease()
    {
        if (_lease is { } lease && lease != _attached)
        {
            Release(lease);
        }

        _lease = null;
    }

    private async Task<(Lease Lease, long Revision)> WriteAsync(CancellationToken stop)
    {
        if (_lease is { Lost.IsCancellationRequested: true })
        {
            DropLease();
        }

        _lease ??= await registry.Client.GrantLeaseAsync(settings.Ttl, Granting, stop).ConfigureAwait(false);
        var lease = _lease;

        // The conditions need the same permission as the watch, so a user who lacks it is refused before any write.
        var write = new Transaction()
            .If(Condition.Lease(Key, lease.Id), Condition.Value(Key, _value))
            .Else(Step.Put(Key, _value, lease.Id));
        WasWritten = true;
        var result = await registry.Client.CommitAsync(write, cancellationToken: stop).ConfigureAwait(false);

        // Release the former lease only now. It often outlives an outage, and revoking it would have deleted the key.
        if (_attached is { } former && former != lease)
        {
            Release(former);
        }

        _attached = lease;
        return (lease, result.Revision);
    }

    /// <returns>Why the key must be written again.</returns>
    private async Task<string> WaitForLossAsync(Lease lease, long revision, CancellationToken stop)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop, lease.Lost);
        var watch = registry.Client.Watch(
            KeyRange.Of(Key), new WatchOptions { FromRevision = revision + 1, SurvivesCompaction = true });
        var isOverwritten = false;
        try
        {
            await foreach (var batch in watch.WithCancellation(end.Token).ConfigureAwait(false))
            {
                // An entry without a lease, as after an edit by hand, would outlive the instance.
                var change = batch.Changes[^1];
                if (change.IsDelete || change.Current.LeaseId == lease.Id || change.Current.LeaseId == 0)
                {
                    return change.IsDelete ? "its key was deleted" : "its value was changed";
                }

                // Do not write back, or two instances with one address would overwrite each other for ever.
                if (!isOverwritten)
                {
                    registry.Logger.Overwritten(Key);
                    isOverwritten = true;
                }
            }
        }
        catch (KvorumCompactedException e)
        {
            return e.IsClusterReplaced ? "the cluster was restored or replaced" : "its watch missed changes";
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            // The lease is lost. If the client was disposed instead, the next call says so.
        }

        return "its lease was lost";
    }

    /// <summary>Warns if the entry has a loopback address although the cluster is reached over a network.</summary>
    private async Task CheckReachOnceAsync(CancellationToken stop)
    {
        if (_hasCheckedReach || !entry.Urls.Any(url => url.IsLoopback))
        {
            return;
        }

        _hasCheckedReach = true;
        try
        {
            var members = await registry.Client.ListMembersAsync(cancellationToken: stop).ConfigureAwait(false);
            if (members.SelectMany(member => member.PeerUrls)
                .Any(url => ServiceUrl.Parse(url) is { IsLoopback: false }))
            {
                registry.Logger.LoopbackRegistered(Key);
            }
        }
        catch (KvorumClientException)
        {
            // The warning is only advice, and the entry is written.
        }
    }
}
