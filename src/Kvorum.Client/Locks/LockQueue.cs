using System.Globalization;

namespace Kvorum.Client;

/// <summary>
/// The queue behind locks, semaphores and elections, laid out like that of etcd's clients, so that both can stand in
/// one: everyone puts the key <c>NAME/LEASE</c>, the lease's id in hexadecimal digits, on a lease, and those that were
/// created first hold.
/// </summary>
/// <param name="holdersMax">How many hold at a time.</param>
internal sealed class LockQueue(KvorumClient client, string name, TimeSpan ttl, int holdersMax)
{
    private volatile bool _isClaimRefused;

    /// <summary>Every key of the queue, and whatever else stands below the name.</summary>
    public KeyRange Range { get; } = KeyRange.Prefix($"{name}/");

    /// <summary>What is acquired, as spans name it.</summary>
    public string Kind { get; init; } = "lock";

    /// <summary>Called with the place ahead when a wait begins.</summary>
    public Action<KeyValue>? OnWaiting { get; set; }

    /// <summary>Joins the queue and waits until few enough are before.</summary>
    /// <param name="value">What a candidate publishes; null for a lock, whose value describes its contender.</param>
    /// <param name="wait">How long at most; zero looks once, <see cref="Timeout.InfiniteTimeSpan"/> has no end.</param>
    /// <returns>Null when it was not one's turn by then. Who gets none, or an exception, has left the queue.</returns>
    public async Task<LockPlace?> AcquireAsync(Bytes? value, TimeSpan wait, CancellationToken cancel)
    {
        using var limit = new WaitLimit(wait, client.Options);
        using var span = LockSpans.Start(Kind);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancel, limit.GivenUp);
        Lease? waiting = null;
        try
        {
            var place = await RunAsync().ConfigureAwait(false);
            span?.SetOutcome(isAcquired: place is not null);
            return place;
        }
        catch (KvorumUnavailableException e) when (
            e.IsOutage && client.Options.WaitsThroughOutages && waiting?.Left > TimeSpan.Zero)
        {
            // The lock was held, and only the last look got no response in its short time.
            span?.SetOutcome(isAcquired: false);
            return null;
        }
        catch (Exception e)
        {
            span?.SetError(e);
            throw;
        }

        async Task<LockPlace?> RunAsync()
        {
            try
            {
                return await LeasedWork.RunAsync(
                    client, ttl, (lease, either) => AcquireAsync(lease, value, limit, () => waiting = lease, either),
                    end.Token, limit)
                    .ConfigureAwait(false);
            }
            catch (OperationCanceledException e) when (e.Hides(cancel))
            {
                throw e.With(cancel);
            }
            catch (OperationCanceledException) when (limit.GivenUp.IsCancellationRequested)
            {
                throw client.TimedOut("No endpoint responded within the wait; nothing is held, and a retry is safe.");
            }
        }
    }

    /// <summary>
    /// Places from one end of the queue, as many as the options' limit says. Passes over keys below the name that are
    /// no places: somebody's data must not hold a lock for ever.
    /// </summary>
    public async Task<(IReadOnlyList<KeyValue> Places, long Revision)> ListAsync(
        ListOptions options, CancellationToken cancel)
    {
        var (wanted, page) = (options.Limit, options);
        while (true)
        {
            var found = await client.ListAsync(Range, page, cancel).ConfigureAwait(false);
            KeyValue[] places = [.. found.Items.Where(IsPlace)];
            if (places.Length >= wanted || !found.HasMore)
            {
                return (places, found.Revision);
            }

            page = page with { Limit = 2 * page.Limit };
        }
    }

    private bool IsPlace(KeyValue item) =>
        item.LeaseId != 0
        && item.Key == string.Create(CultureInfo.InvariantCulture, $"{name}/{item.LeaseId:x}");

    private async Task<LockPlace?> AcquireAsync(
        Lease lease, Bytes? value, WaitLimit limit, Action onHeld, CancellationToken cancel)
    {
        Bytes key = $"{name}/{lease}";
        limit.OnResponse();
        var token = await EnterAsync(lease, key, value, limit, cancel).ConfigureAwait(false);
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
            var isLastLook = limit.Over.IsCancellationRequested;
            var (places, revision) = await ListAsync(options with { Timeout = limit.RequestTimeout }, cancel)
                .ConfigureAwait(false);
            if (places.Count == 0 || places[0].Key != key || lease.IsReplaced)
            {
                lease.Lose($"the key {key} was deleted or restored");
                throw new OperationCanceledException(cancel); // The end of the lease: a new one, and a new place.
            }

            var before = places.Skip(1).Take(holdersMax).Select(item => item.Key).ToHashSet();
            if (before.Count < holdersMax)
            {
                return new LockPlace(lease, key, token, revision);
            }

            limit.OnHeld();
            if (isLastLook)
            {
                return null;
            }

            onHeld();
            onWaiting?.Invoke(places[1]);
            await WaitForDeleteAsync(before, revision + 1, limit.Over, cancel).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// A candidate describes itself beside <c>NAME/</c>: etcd's clients take every key under it for a candidate.
    /// </summary>
    /// <returns>The revision that created the key.</returns>
    private async Task<long> EnterAsync(Lease lease, Bytes key, Bytes? value, WaitLimit limit, CancellationToken cancel)
    {
        Bytes claim = LockClaim.Of(value is null ? Kind : "election", holdersMax, client.Time.GetUtcNow());
        if (value is { } published && !_isClaimRefused)
        {
            try
            {
                var both = new Transaction()
                    .Then(Step.Put(key, published, lease.Id), Step.Put($"{name}.candidate.{lease}", claim, lease.Id));
                return (await client.CommitAsync(both, options: null, cancel).ConfigureAwait(false)).Revision;
            }
            catch (KvorumRefusedException e)
            {
                // A permission or a quota may allow only the candidate's own key.
                _isClaimRefused = e.Reason == "PermissionDenied";
            }
        }

        var options = new PutOptions { LeaseId = lease.Id, Timeout = limit.RequestTimeout };
        return await client.PutAsync(key, value ?? claim, options, cancel).ConfigureAwait(false);
    }

    /// <summary>Completes when one of these keys is deleted, or patience is over.</summary>
    private async Task WaitForDeleteAsync(
        HashSet<Bytes> before, long fromRevision, CancellationToken patience, CancellationToken cancel)
    {
        // One key can be watched alone, so that a release wakes one waiter only.
        var range = before.Count == 1 ? KeyRange.Of(before.First()) : Range;
        var options = new WatchOptions { FromRevision = fromRevision, SkipsPuts = true };
        using var either = CancellationTokenSource.CreateLinkedTokenSource(patience, cancel);
        try
        {
            await client.ForChangeAsync(
                range, options, told => told.Changes.Any(change => before.Contains(change.Key)), either.Token)
                .ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (patience.IsCancellationRequested && !cancel.IsCancellationRequested)
        {
            // One last look.
        }
    }
}

/// <summary>A key on a lease that gives its owner a right for as long as it exists.</summary>
/// <param name="Token">The revision that created the key.</param>
/// <param name="SeenRevision">The key was there at this revision.</param>
internal sealed record LockPlace(Lease Lease, Bytes Key, long Token, long SeenRevision);
