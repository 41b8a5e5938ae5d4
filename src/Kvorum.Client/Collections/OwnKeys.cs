namespace Kvorum.Client;

/// <summary>
/// Reads, counts and deletes the keys of one collection in a range that may also hold other keys, such as those of a
/// collection with a longer name. No range can separate them: <c>events/eu/</c> sorts among the ids of
/// <c>events/</c>. Thread-safe.
/// </summary>
internal sealed class OwnKeys(KvorumClient client, KeyRange range, Func<Bytes, bool> isOwn)
{
    /// <summary>The most bytes of keys in one transaction: a third of the default limit of a request.</summary>
    private const int TransactionBytesMax = 512 << 10;

    private static readonly ListOptions KeysOnly = new() { IsKeysOnly = true, SkipsCount = true };

    /// <summary>Reads the keys with their values, in key order.</summary>
    /// <param name="mayResume">See <see cref="ScanAsync"/>.</param>
    /// <returns>The revision of the read.</returns>
    public Task<long> ReadAsync(Action<KeyValue> visit, bool mayResume, CancellationToken cancellationToken) =>
        ScanAsync(new ListOptions { SkipsCount = true }, OnlyOwn(visit), mayResume, cancellationToken);

    /// <summary>Reads the keys without their values, in key order.</summary>
    /// <returns>The revision of the read.</returns>
    public Task<long> ListAsync(Action<KeyValue> visit, CancellationToken cancellationToken) =>
        ScanAsync(KeysOnly, OnlyOwn(visit), mayResume: true, cancellationToken);

    public async Task<(long Count, long Revision)> CountAsync(CancellationToken cancellationToken)
    {
        var count = 0L;
        var revision = await ListAsync(_ => count++, cancellationToken).ConfigureAwait(false);
        return (count, revision);
    }

    /// <summary>
    /// Deletes the keys that exist when the call begins. That is one write if they fit in a transaction, either one by
    /// one or as the ranges between the other keys. Otherwise the oldest keys are deleted first.
    /// </summary>
    /// <returns>The number of keys deleted.</returns>
    public async Task<long> ClearAsync(CancellationToken cancellationToken)
    {
        List<KeyValue> own = [];
        List<(Bytes First, Bytes Last)> runs = [];
        var isInRun = false;
        var revision = await ScanAsync(KeysOnly, Add, mayResume: true, cancellationToken).ConfigureAwait(false);
        if (own.Count > 1 && await TryDeleteRunsAsync(
            runs, revision, cancellationToken).ConfigureAwait(false) is { } all)
        {
            return all;
        }

        var deleted = 0L;
        var longest = own.Select(item => item.Key.Length).DefaultIfEmpty(1).Max();
        var keysMax = Math.Min(ItemKeys.AppendMax, TransactionBytesMax / longest);
        foreach (var batch in own.OrderBy(item => item.CreateRevision).Chunk(Math.Max(1, keysMax)))
        {
            var delete = new Transaction().Then([.. batch.Select(item => Step.Delete(item.Key))]);
            deleted += DeletedBy(await client.CommitAsync(delete, options: null, cancellationToken)
                .ConfigureAwait(false));
        }

        return deleted;

        void Add(KeyValue item)
        {
            var continues = isInRun;
            isInRun = isOwn(item.Key);
            if (!isInRun)
            {
                return;
            }

            own.Add(item);
            if (continues)
            {
                runs[^1] = (runs[^1].First, item.Key);
            }
            else
            {
                runs.Add((item.Key, item.Key));
            }
        }
    }

    private static long DeletedBy(TransactionResult result) => result.Steps.Sum(step => step.DeletedCount);

    private Action<KeyValue> OnlyOwn(Action<KeyValue> visit) => item =>
    {
        if (isOwn(item.Key))
        {
            visit(item);
        }
    };

    /// <param name="runs">The series of own keys that had no other key between them at the revision.</param>
    /// <returns>
    /// Null if they do not fit in a transaction, or if a key has since been created among them. A condition cannot tell
    /// whether that is an own key.
    /// </returns>
    private async Task<long?> TryDeleteRunsAsync(
        List<(Bytes First, Bytes Last)> runs, long revision, CancellationToken cancellationToken)
    {
        if (runs.Count > ItemKeys.AppendMax
            || 2 * runs.Sum(run => run.First.Length + run.Last.Length) > TransactionBytesMax)
        {
            return null;
        }

        KeyRange[] ranges = [.. runs.Select(run => KeyRange.Between(run.First, QueueKeys.After(run.Last)))];
        var delete = new Transaction().If([.. ranges.Select(one => Condition.NoneCreatedAfter(one, revision))])
            .Then([.. ranges.Select(one => Step.Delete(one))]);
        var result = await client.CommitAsync(delete, options: null, cancellationToken).ConfigureAwait(false);
        return result.Succeeded ? DeletedBy(result) : null;
    }

    /// <summary>Visits every key of the range, own or not.</summary>
    /// <param name="mayResume">
    /// Whether to continue at a newer revision if a compaction interrupts the read. Keys that were created or deleted
    /// meanwhile are left out. Restarting instead would never finish if the cluster compacts faster than the range can
    /// be read.
    /// </param>
    private async Task<long> ScanAsync(
        ListOptions options, Action<KeyValue> visit, bool mayResume, CancellationToken cancellationToken)
    {
        var rest = range;
        var revision = 0L;
        var replaced = CancellationToken.None;
        while (true)
        {
            try
            {
                await foreach (var page in client.PagesAsync(rest, options, cancellationToken).ConfigureAwait(false))
                {
                    if (revision == 0)
                    {
                        revision = page.Revision;
                        replaced = client.ClusterReplaced;
                    }

                    foreach (var item in page.Items.Where(item => item.CreateRevision <= revision))
                    {
                        visit(item);
                    }

                    rest = page.Items is [.., var last] ? rest with { From = QueueKeys.After(last.Key) } : rest;
                }

                return !replaced.IsCancellationRequested
                    ? revision
                    : throw new KvorumCompactedException(compactedRevision: null) { IsClusterReplaced = true };
            }
            catch (KvorumCompactedException e) when (mayResume && !e.IsClusterReplaced)
            {
                // Continue with the remaining keys at a newer revision.
            }
        }
    }
}
