using System.Buffers;
using Kvorum.Kv;

namespace Kvorum.Commands.Migrate;

/// <summary>
/// Sends key versions to the target in batches, which never split a revision. The next batch is filled while the target
/// applies the previous one.
/// </summary>
/// <param name="after">The target's current revision, after which the rows begin.</param>
internal sealed class RowSender(MigrationTarget target, long after, CancellationToken cancel)
{
    private const int BatchBytes = 512 * 1024;

    private ArrayBufferWriter<byte> _rows = new();
    private long _sentRevision = after;

    /// <summary>The revision of the last row added.</summary>
    public long Revision { get; private set; } = after;

    /// <summary>A task that completes when the request carrying the most recent batch of rows has finished.</summary>
    public Task Sending { get; private set; } = Task.CompletedTask;

    /// <summary>Whether <see cref="SendAsync"/> has rows to send or a failure to report.</summary>
    public bool HasWork => _rows.WrittenCount > 0 || !Sending.IsCompletedSuccessfully;

    /// <summary>Adds one version of a key. A row with version 0 is a deletion.</summary>
    public async ValueTask AddAsync(Kvorum.Client.KeyValue row)
    {
        if (row.ModRevision > Revision && _rows.WrittenCount >= BatchBytes)
        {
            await SendAsync().ConfigureAwait(false);
        }

        if (row.Key.Length > KvLimits.KeyBytesMax)
        {
            throw MigrationTarget.StartAgain(
                $"Revision {row.ModRevision} has a key of more than {KvLimits.KeyBytesMax} bytes. Delete it from the "
                + "source and compact the source.");
        }

        var header = new RowHeader(
            new(row.ModRevision, 0), row.CreateRevision, row.Version, row.LeaseId, IsTombstone: row.Version == 0);
        ImportRows.Write(_rows, new Row(row.Key.Span, row.Value.Span, header));
        Revision = row.ModRevision;
    }

    /// <summary>
    /// Waits for the previous batch to be applied, then starts sending the rows added since. Call it only after all
    /// rows of a revision have been added.
    /// </summary>
    public async Task SendAsync()
    {
        await Sending.ConfigureAwait(false);
        if (_rows.WrittenCount > 0)
        {
            Sending = target.ApplyAsync(new ImportRows(_sentRevision, _rows.WrittenMemory), cancel);
            _rows = new();
            _sentRevision = Revision;
        }
    }

    /// <summary>Completes when the target has applied every row.</summary>
    public async Task FlushAsync()
    {
        await SendAsync().ConfigureAwait(false);
        await Sending.ConfigureAwait(false);
    }
}
