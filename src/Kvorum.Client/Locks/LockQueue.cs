using System.Globalization;

namespace Kvorum.Client;

/// <summary>
/// The queue behind locks, semaphores and elections. Its keys match those of etcd's clients, so both can share a queue.
/// Each contender puts the key <c>NAME/LEASE</c> (the lease id in hexadecimal) on its lease, and the keys with the
/// lowest create revisions are the holders.
/// </summary>
/// <param name="holdersMax">The maximum number of simultaneous holders.</param>
internal sealed class LockQueue(KvorumClient client, string name, TimeSpan ttl, int holdersMax)
{
    private volatile bool _isClaimRefused;

    /// <summary>All keys under the name, which may include keys that are not contenders.</summary>
    public KeyRange Range { get; } = KeyRange.Prefix($"{name}/");

    /// <summary>The kind of primitive, such as "lock" or "semaphore", as it appears in trace spans.</summary>
    public string Kind { get; init; } = "lock";

    /// <summary>Called with the key of the preceding contender when a wait begins.</summary>
    public Action<KeyValue>? OnWaiting { get; set; }

    /// <summary>
    /// Joins the queue, and waits until this contender acquires the lock, a semaphore slot or the leadership.
    /// </summary>
    /// <param name="value">
    /// The value that an election candidate publishes. Null for a lock, whose key instead stores a
    /// <see cref="LockClaim"/> that identifies the contender.
    /// </param>
    /// <param name="wait">
    /// The maximum wait. Zero checks once, and <see cref="Timeout.InfiniteTimeSpan"/> has no limit.
    /// </param>
    /// <returns>Null on timeout. After a timeout or an exception, the contender has left the queue.</returns>
    public async Task<LockOwnerKey?> AcquireAsync(Bytes? value, TimeSpan wait, CancellationToken cancellationToken)
    {
        using var limit = new WaitLimit(wait, client.Options);
        using var span = LockSpans.Start(Kind);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.GivenUp);
        Lease? waiting = null;
        try
        {
            var ownerKey = await RunAsync().ConfigureAwait(false);
            span?.SetOutcome(isAcquired: ownerKey is not null);
            return ownerKey;
        }
        catch (KvorumUnavailableException e) when (
            e.IsOutage && client.Options.WaitsThroughOutages && waiting?.Left > TimeSpan.Zero)
        {
            // Report an ordinary timeout rather than an outage. Another contender was known to hold the lock, and only
            // the last check of the queue, at the end of the wait, failed.
            span?.SetOutcome(isAcquired: false);
            return null;
        }
        catch (Exception e)
        {
            span?.SetError(e);
            throw;
        }

        async Task<LockOwnerKey?> RunAsync()
        {
            try
            {
                return await LeasedWork.RunAsync(
                    client, ttl, (lease, either) => AcquireAsync(lease, value, limit, () => waiting = lease, either),
                    end.Token, limit)
                    .ConfigureAwait(false);
            }
            catch (OperationCanceledException e) when (e.Hides(cancellationToken))
            {
                throw e.With(cancellationToken);
            }
            catch (OperationCanceledException) when (limit.GivenUp.IsCancellationRequested)
            {
                throw client.TimedOut(
                    "No endpoint responded within the wait; nothing is held, and a retry is safe. "
                    + "A new process under a small CPU limit may need a longer wait for its first call.");
            }
        }
    }

    /// <summary>
    /// Lists contenders from one end of the queue, until the options' limit is reached. Other keys under the name are
    /// skipped, so that unrelated data cannot block the lock forever.
    /// </summary>
    public async Task<(IReadOnlyList<KeyValue> Places, long Revision)> ListAsync(
        ListOptions options, CancellationToken cancellationToken)
    {
        var wanted = options.Limit;
        var page = options;
        while (true)
        {
            var found = await client.ListAsync(Range, page, cancellationToken).ConfigureAwait(false);
            KeyValue[] contenders = [.. found.Items.Where(IsContender)];
            if (contenders.Length >= wanted || !found.HasMore)
            {
                return (contenders, found.Revision);
            }

            page = page with { Limit = 2 * page.Limit };
        }
    }

    private bool IsContender(KeyValue item) =>
        item.LeaseId != 0
        && item.Key == string.Create(CultureInfo.InvariantCulture, $"{name}/{item.LeaseId:x}");

    private async Task<LockOwnerKey?> AcquireAsync(
        Lease lease, Bytes? value, WaitLimit limit, Action onHeld, CancellationToken cancellationToken)
    {
        Bytes key = $"{name}/{lease}";
        limit.OnResponse();
        var token = await EnterAsync(lease, key, value, limit, cancellationToken).ConfigureAwait(false);
        limit.OnResponse();
        var options = new ListOptions
        {
            Order = KeyOrder.CreateRevision,
            IsDescending = true,
            IsKeysOnly = true,
            CreateRevisionMax = token,
            Limit = holdersMax + 1L,
        };
        for (var onWaiting = OnWaiting; ; onWaiting = null)
        {
            var isLastCheck = limit.Over.IsCancellationRequested;
            var (contenders, revision) = await ListAsync(
                options with { Timeout = limit.RequestTimeout }, cancellationToken)
                .ConfigureAwait(false);
            if (contenders.Count == 0 || contenders[0].Key != key || lease.IsReplaced)
            {
                lease.Lose($"the key {key} was deleted or restored");
                throw new OperationCanceledException(
                    cancellationToken); // LeasedWork then retries with a new lease and key.
            }

            var before = contenders.Skip(1).Take(holdersMax).Select(item => item.Key).ToHashSet();
            if (before.Count < holdersMax)
            {
                return new LockOwnerKey(lease, key, token, revision);
            }

            limit.OnHeld();
            if (isLastCheck)
            {
                return null;
            }

            onHeld();
            onWaiting?.Invoke(contenders[1]);
            await WaitForDeleteAsync(before, revision + 1, limit.Over, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Puts the contender's key. An election candidate also puts a second key with its <see cref="LockClaim"/>, the
    /// JSON that identifies it to operators. That key is outside <c>NAME/</c>, because etcd's clients treat every key
    /// under that prefix as a candidate.
    /// </summary>
    /// <returns>The revision that created the key.</returns>
    private async Task<long> EnterAsync(
        Lease lease, Bytes key, Bytes? value, WaitLimit limit, CancellationToken cancellationToken)
    {
        Bytes claim = LockClaim.Of(value is null ? Kind : "election", holdersMax, client.Time.GetUtcNow());
        if (value is { } published && !_isClaimRefused)
        {
            try
            {
                var both = new Transaction()
                    .Then(Step.Put(key, published, lease.Id), Step.Put($"{name}.candidate.{lease}", claim, lease.Id));
                return (await client.CommitAsync(both, options: null, cancellationToken)
                    .ConfigureAwait(false)).Revision;
            }
            catch (KvorumRefusedException e)
            {
                // Fall back to putting only the candidate's own key, without the second key that holds its LockClaim.
                // The user's permissions or quota may not allow the second key.
                _isClaimRefused = e.Reason == "PermissionDenied";
            }
        }

        var options = new PutOptions { LeaseId = lease.Id, Timeout = limit.RequestTimeout };
        return await client.PutAsync(key, value ?? claim, options, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Completes when one of the keys is deleted or the wait times out.</summary>
    private async Task WaitForDeleteAsync(
        HashSet<Bytes> before, long fromRevision, CancellationToken deadline, CancellationToken cancellationToken)
    {
        // Watch a single predecessor if possible, so that a release wakes only one waiter.
        var range = before.Count == 1 ? KeyRange.Of(before.First()) : Range;
        var options = new WatchOptions { FromRevision = fromRevision, SkipsPuts = true };
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline, cancellationToken);
        try
        {
            await client.ForChangeAsync(
                range, options, reported => reported.Changes.Any(change => before.Contains(change.Key)), either.Token)
                .ConfigureAwait(false);
        }
        catch (OperationCanceledException)
            when (deadline.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            // The wait has timed out, and the caller checks the queue one last time.
        }
    }
}

/// <summary>The key and lease that represent ownership of a lock, semaphore slot, leadership or queue item.</summary>
/// <param name="Token">The revision that created the key.</param>
/// <param name="SeenRevision">A revision at which the key is known to have existed.</param>
internal sealed record LockOwnerKey(Lease Lease, Bytes Key, long Token, long SeenRevision);
