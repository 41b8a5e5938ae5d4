using System.Globalization;

namespace Kvorum.Client;

/// <summary>A lock that is held until it is disposed or lost. Thread-safe.</summary>
/// <remarks>
/// If a holder is paused for longer than its lease lasts, it can resume and keep working while another client holds the
/// lock. To be safe, write Kvorum keys with <see cref="CommitAsync"/>, <see cref="PutAsync"/> or
/// <see cref="DeleteAsync"/>, which the cluster refuses once the lock is lost. Send <see cref="Token"/> to external
/// systems, and have them reject a token lower than the highest they have seen.
/// </remarks>
public class HeldLock : IAsyncDisposable
{
    /// <summary>The pause after a failed check of the holder's key.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly KvorumClient? _client;
    private readonly Lease? _lease;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _watching;
    private int _isDisposed;

    /// <param name="isWatched">
    /// Whether to watch the lock's key, and treat the lock as lost if the key is deleted.
    /// </param>
    internal HeldLock(KvorumClient client, LockOwnerKey ownerKey, bool isWatched = true)
    {
        _client = client;
        _lease = ownerKey.Lease;
        _lease.Protect(static () => Task.CompletedTask);
        Lost = _lease.Lost;
        Key = ownerKey.Key;
        Token = ownerKey.Token;
        _watching = isWatched ? WatchAsync(ownerKey.SeenRevision, _stop.Token) : Task.CompletedTask;
    }

    /// <summary>Creates a holder without a client or lease, for unit tests.</summary>
    private protected HeldLock(CancellationToken lost)
    {
        Lost = lost;
        Key = "test";
        Token = 1;
        _watching = Task.CompletedTask;
    }

    /// <summary>This holder's key. The lock is held as long as the key exists.</summary>
    public Bytes Key { get; }

    /// <summary>The fencing token, which is higher than that of every earlier holder of this lock.</summary>
    public long Token { get; }

    /// <summary>
    /// Is cancelled when the lock is lost or may have been lost: either its lease was not renewed in time, by this
    /// machine's clock, or its key was deleted. After a missed renewal, the token is cancelled before the cluster
    /// admits another holder, unless this process is paused. It is also cancelled just before the lock is released, and
    /// when the cluster is restored or replaced. Callbacks on the token may block, throw, or release the lock.
    /// </summary>
    public CancellationToken Lost { get; }

    /// <summary>A condition for your own transactions that is true while this lock is held.</summary>
    public Condition IsHeld => HeldCondition;

    private protected virtual Condition HeldCondition => Condition.CreateRevision(Key, Token);

    internal long LeaseId => Lease.Id;

    /// <summary>
    /// Whether this holder has given up the lock while its key may still exist. In that state, a transaction's
    /// condition on the key would wrongly report the lock as held.
    /// </summary>
    private protected virtual bool HasLeftKey => false;

    private protected KvorumClient Client => _client ?? throw NoCluster();

    private Lease Lease => _lease ?? throw NoCluster();

    /// <summary>
    /// Runs a transaction only if the lock is still held when the cluster applies it. The transaction may have up to
    /// 127 conditions, and up to 127 steps in each branch.
    /// </summary>
    /// <exception cref="KvorumLockLostException">The lock is no longer held; neither branch ran.</exception>
    public async Task<TransactionResult> CommitAsync(
        Transaction transaction, CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        if (Lease.IsReplaced || HasLeftKey)
        {
            // Fail without checking the lock's key. Restoring the cluster from a backup may have brought the key back
            // after the lock had passed to another holder.
            throw LostException();
        }

        var result = await Client.CommitAsync(transaction.OnlyWhile(IsHeld), options, cancellationToken)
            .ConfigureAwait(false);
        if (result.Succeeded || result.Steps.Count == 0)
        {
            // A response without step results can only stand for one that was too large for the cluster to store for a
            // retry. The lock must then have been held, because the response for a lost lock is always small.
            return result;
        }

        if (result.Steps[0].Inner is { Succeeded: true } otherwise)
        {
            return otherwise with { Succeeded = false };
        }

        await Lease.LoseAsync($"the key {Key} is gone").ConfigureAwait(false);
        throw LostException();
    }

    /// <summary>Writes a key if the lock is still held.</summary>
    /// <returns>The revision of the write.</returns>
    /// <exception cref="KvorumLockLostException">The lock is no longer held; nothing was changed.</exception>
    public async Task<long> PutAsync(
        Bytes key, Bytes value, CallOptions? options = null, CancellationToken cancellationToken = default) =>
        (await CommitAsync(new Transaction().Then(Step.Put(key, value)), options, cancellationToken)
            .ConfigureAwait(false))
            .Revision;

    /// <summary>Deletes a key if the lock is still held.</summary>
    /// <returns>Whether the key existed.</returns>
    /// <exception cref="KvorumLockLostException">The lock is no longer held; nothing was changed.</exception>
    public async Task<bool> DeleteAsync(
        Bytes key, CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        var result = await CommitAsync(new Transaction().Then(Step.Delete(key)), options, cancellationToken)
            .ConfigureAwait(false);
        return result.Steps[0].DeletedCount > 0;
    }

    /// <summary>
    /// Releases the lock. If the cluster is unreachable, the lock is released when its lease expires.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
        {
            return;
        }

        GC.SuppressFinalize(this);
        await _stop.CancelAsync().ConfigureAwait(false);
        await _watching.ConfigureAwait(false);
        await BeforeReleaseAsync().ConfigureAwait(false);
        if (_lease is not null)
        {
            await _lease.DisposeAsync().ConfigureAwait(false);
        }

        _stop.Dispose();
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Key} (token {Token})");

    private protected virtual Task BeforeReleaseAsync() => Task.CompletedTask;

    /// <summary>Fires <see cref="Lost"/>. Call it before any write that lets another holder acquire the lock.</summary>
    private protected Task AnnounceReleaseAsync() => Lease.AnnounceReleaseAsync();

    private protected static InvalidOperationException NoCluster() =>
        new("An item for a unit test has no cluster to write to. Take a real one from a node of Kvorum.Testing.");

    private protected KvorumLockLostException LostException() => new(
        string.Create(CultureInfo.InvariantCulture, $"Lock {Key} with token {Token} was lost; nothing was changed."));

    /// <summary>Reports a loss if the key is deleted while its lease still exists.</summary>
    private async Task WatchAsync(long seenRevision, CancellationToken stop)
    {
        BackgroundCalls.Begin();
        var range = KeyRange.Of(Key);
        while (!stop.IsCancellationRequested && !Lost.IsCancellationRequested)
        {
            try
            {
                var options = new WatchOptions { FromRevision = seenRevision + 1, SkipsPuts = true };
                var isGone = await Client.ForChangeAsync(range, options, reported => reported.Changes.Count > 0, stop)
                    .ConfigureAwait(false);
                var found = isGone ? null : await Client.ListAsync(range, cancellationToken: stop)
                    .ConfigureAwait(false);
                if (found is null || found.Items.Count == 0 || found.Items[0].CreateRevision != Token)
                {
                    Lease.Lose($"the key {Key} was deleted");
                    return;
                }

                seenRevision = found.Revision;
            }
            catch (KvorumClientException)
            {
                await Task.Delay(RetryPause, Client.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
            {
                return; // The lock was released or the client disposed, so renewals have stopped too.
            }
        }
    }
}
