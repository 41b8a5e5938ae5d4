using Kvorum.Client;

namespace Kvorum.Commands.Load;

/// <summary>Writes an export's entries to the cluster in file order, several per transaction.</summary>
internal sealed class BatchWriter(KvorumClient cluster, CancellationToken cancel)
{
    private const int BatchKeysMax = Kv.Txn.OperationsMax;
    private const int BatchBytesMax = 256 << 10;

    private long _written;

    /// <summary>The number of entries that the cluster has acknowledged. Any thread may read it.</summary>
    public long Written => Interlocked.Read(ref _written);

    /// <summary>The first entry of the transaction that is in flight or has failed.</summary>
    public ExportEntry? Pending { get; private set; }

    /// <summary>
    /// Checks an entry against the node's size limit, without writing it. The put is in the else branch of a
    /// transaction without conditions, so it never runs.
    /// </summary>
    /// <exception cref="BadExportException">The entry is too large.</exception>
    public async Task CheckSizeAsync(ExportEntry entry)
    {
        try
        {
            await cluster.CommitAsync(new Transaction().Else(PutOf(entry)), cancel).ConfigureAwait(false);
        }
        catch (KvorumRefusedException e) when (e.IsTooLarge)
        {
            throw entry.Error($"its {entry.Size} bytes do not fit in a request. Raise the nodes' --max-request-bytes.");
        }
    }

    public async Task WriteAsync(IEnumerable<ExportEntry> entries)
    {
        var batch = new List<ExportEntry>();
        var bytes = 0;
        foreach (var entry in entries)
        {
            if (batch.Count == BatchKeysMax || bytes + entry.Size > BatchBytesMax)
            {
                await CommitAsync(batch).ConfigureAwait(false);
                batch.Clear();
                bytes = 0;
            }

            batch.Add(entry);
            bytes += entry.Size;
        }

        await CommitAsync(batch).ConfigureAwait(false);
    }

    private static Step PutOf(ExportEntry entry) => Step.Put(entry.Key, entry.Value);

    /// <summary>
    /// Commits a batch as one transaction. If the node refuses the transaction, nothing was written, so the batch is
    /// split and each half is committed separately. Splitting makes the load succeed if --max-txn-ops is low or a key
    /// occurs twice in the batch. It also narrows a permission or quota error down to the entry that causes it.
    /// </summary>
    private async Task CommitAsync(List<ExportEntry> batch)
    {
        if (batch.Count == 0)
        {
            return;
        }

        try
        {
            Pending = batch[0];
            var puts = new Transaction().Then([.. batch.Select(PutOf)]);
            await cluster.CommitAsync(puts, cancellationToken: cancel).ConfigureAwait(false);
            Interlocked.Add(ref _written, batch.Count);
            Pending = null;
        }
        catch (KvorumRefusedException) when (batch.Count > 1)
        {
            var half = batch.Count / 2;
            await CommitAsync(batch[..half]).ConfigureAwait(false);
            await CommitAsync(batch[half..]).ConfigureAwait(false);
        }
    }
}
