namespace Kvorum.Client;

/// <summary>Records in the cluster how the attempt of a <see cref="TakenItem{T}"/> ended without completion.</summary>
internal sealed class ItemAttempt(
    KvorumClient client, QueueWriter writer, Reservation own, int? attemptsMax, Func<bool> isStopping)
{
    public Reservation Own => own;

    public string ItemKey => own.Item.Key.ToString();

    /// <summary>Whether the work never began, so that the attempt does not count.</summary>
    public bool IsUnused { get; set; }

    /// <summary>Whether the consumer is shutting down gracefully, so that the attempt does not count.</summary>
    public bool IsStopping => isStopping();

    /// <summary>The key to which a failure moved the item; null if there was no such move.</summary>
    public Bytes? MovedTo { get; private set; }

    /// <summary>Returns the item to the queue, delays it, or makes it a dead letter.</summary>
    public Task EndAsync() => RecordAsync(async () =>
    {
        if (IsUnused || IsStopping)
        {
            await writer.ReturnAsync(own.Guard(), own.Item, own.Attempt - 1).ConfigureAwait(false);
        }
        else if (own.Attempt > 1 || attemptsMax == 1 || !own.IsMarked)
        {
            MovedTo = await writer.FailAsync(own.Guard, own.Item, own.Attempt, attemptsMax).ConfigureAwait(false);
        }
        else
        {
            await client.CommitAsync(own.Guard().Then(Step.Delete(own.Marker))).ConfigureAwait(false);
        }
    });

    /// <summary>
    /// If the application is shutting down gracefully, records that this attempt does not count towards the item's
    /// number of attempts.
    /// </summary>
    public async Task RefundAsync()
    {
        BackgroundCalls.Begin();
        if (IsStopping && !own.OwnerKey.Lease.IsReplaced)
        {
            await RecordAsync(() => writer.RefundAsync(own)).ConfigureAwait(false);
        }
    }

    private async Task RecordAsync(Func<Task> write)
    {
        try
        {
            await write().ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvorumClientException or ObjectDisposedException)
        {
            client.Logger.FailureNotRecorded(own.Attempt, ItemKey, e.Message);
        }
    }
}
