using System.Buffers;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// Maintains an index of changed keys by revision, which watches use to find missed events. Each time the engine
/// publishes a batch of writes, a block that lists the changes is added to the index. The index is derived from the
/// stored rows. It is therefore rebuilt after a snapshot is loaded, or after rows were written by an older Kvorum
/// release that does not maintain the index.
/// </summary>
internal sealed class ChangeIndex(Database database, uint generation)
{
    private const int BlockBytes = 4 << 10;

    /// <summary>The maximum number of rows that one step of the rebuild reads.</summary>
    private const int IndexedRowsMax = 4_096;

    private const int IndexedBytesMax = 1 << 20;
    private const int DroppedBlocksMax = 1_024;

    private readonly ArrayBufferWriter<byte> _staged = new();

    /// <summary>The row at which the rebuild continues.</summary>
    private (byte[] Key, Revision Revision) _next = ([], default);

    /// <summary>
    /// The revision at which <c>DropSlice</c> resumes. All index blocks before it have already been deleted.
    /// </summary>
    private Revision _first;

    /// <summary>
    /// The first revision from which the index contains all changes; 0 if the index covers the entire history.
    /// </summary>
    public long From { get; private set; } = long.MaxValue;

    /// <summary>
    /// The key whose presence shows that the index has been completely rebuilt. It sorts before all other keys of the
    /// index.
    /// </summary>
    private byte[] CompleteKey => Keys.Plain(generation, Table.Changes, []);

    /// <summary>
    /// Determines whether the stored index is complete up to the given revision, after a restart or a snapshot load.
    /// </summary>
    public void Open(long revision, Batch batch)
    {
        // Check that the index includes the latest revision. It does not if that revision was written by an older
        // Kvorum release, which does not update the index.
        var wasComplete = database.Get(database.NewestReads, CompleteKey) is not null;
        var hasLast = database.Get(database.NewestReads, Keys.Change(generation, EndOf(revision))) is not null;
        From = wasComplete && hasLast ? 0 : revision + 1;
        if (wasComplete && !hasLast)
        {
            batch.Delete(CompleteKey);
        }
    }

    public void Add(Batch batch, ReadOnlySpan<byte> key, Revision revision, bool isDelete)
    {
        ChangeBlock.Append(_staged, key, revision, isDelete);
        if (_staged.WrittenCount >= BlockBytes)
        {
            EndBlock(batch, revision);
        }
    }

    /// <summary>
    /// Ends the current block of the index. Called whenever the engine publishes a batch of writes that raises the
    /// revision.
    /// </summary>
    public void Publish(Batch batch, long revision) => EndBlock(batch, EndOf(revision));

    /// <summary>
    /// Rebuilds the next part of the index: adds a limited number of the rows that are older than <see cref="From"/>.
    /// Each row gets its own index block.
    /// </summary>
    public void RebuildSlice(PublishedRocksState published, Batch batch)
    {
        var block = new ArrayBufferWriter<byte>();
        using var walk = new RowWalk(published, KeyRange.From(_next.Key), firstRevision: _next.Revision);
        while (published.State.Compacted < From && walk.MoveNext())
        {
            var revision = walk.Header.Mod;
            var isDelete = walk.Header.IsTombstone;
            if (walk.Steps > IndexedRowsMax || batch.Length > IndexedBytesMax)
            {
                _next = (walk.Key.ToArray(), revision);
                return;
            }

            if (revision.Main >= published.State.Compacted && revision.Main < From)
            {
                ChangeBlock.Append(block, walk.Key, revision, isDelete);
                batch.Put(Keys.Change(generation, revision), block.WrittenSpan);
                block.ResetWrittenCount();
            }
        }

        batch.Put(CompleteKey, []);
        batch.Put(Keys.Change(generation, EndOf(From - 1)), []);
        From = 0;
        _first = default;
    }

    /// <summary>
    /// Deletes up to <c>DroppedBlocksMax</c> index blocks whose changes are all older than the compacted revision.
    /// </summary>
    /// <returns>Whether more such blocks may remain.</returns>
    public bool DropSlice(long compacted, Batch batch)
    {
        if (_first.Main >= compacted)
        {
            return false;
        }

        var start = Keys.Change(generation, _first);
        var end = Keys.Change(generation, new Revision(compacted, 0));
        using var blocks = database.Iterate(start, end);
        var isAtKey = blocks.Seek(start);
        for (var count = 0; isAtKey && count < DroppedBlocksMax; count++, isAtKey = blocks.MoveNext())
        {
            batch.Delete(blocks.Key);
        }

        _first = Keys.RevisionOf(isAtKey ? blocks.Key : end);
        return isAtKey;
    }

    private static Revision EndOf(long revision) => new(revision, int.MaxValue);

    private void EndBlock(Batch batch, Revision last)
    {
        batch.Put(Keys.Change(generation, last), _staged.WrittenSpan);
        _staged.ResetWrittenCount();
    }
}
