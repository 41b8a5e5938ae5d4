using Kvorum.Kv;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>
/// Sends a checkpoint of the node's database, and receives another node's. Both are kept in subdirectories, so that
/// hard links and renames stay on one file system.
/// </summary>
internal sealed class FileTransfer(IDisk disk, string path, RocksOptions options, EngineIdentity identity)
{
    private readonly string _outgoing = Path.Combine(path, "outgoing");

    /// <summary>
    /// The options for transferred databases. They are read once, in order, so they need little cache and few open
    /// files.
    /// </summary>
    private readonly RocksOptions _options =
        options with { IsFrozen = true, BlockCacheBytes = 4 << 20, OpenFilesMax = 16 };

    public FileSwitch Switch { get; } = new(disk, path);

    /// <inheritdoc cref="IFileEngine.SendFiles"/>
    public void Send(Database database, ulong format, Func<IEngine, ByteSink> begin)
    {
        try
        {
            Checkpoint.Create(database, _outgoing);
            ByteSink sink;
            using (var copy = (RocksEngine)RocksEngine.Open(_outgoing, _options))
            {
                sink = begin(copy);
                copy.Flush(); // Opening the copy modified it. Flush explicitly, since closing hides errors.
            }

            FileArchive.Write(_outgoing, format, sink);
        }
        catch (IOException e) when (IsRefusal(e) && Status.TextOf(e) is { } text)
        {
            // Replace the usual error message, which advises a restart. No restart is needed: the node keeps running,
            // and sends its snapshot as serialized rows instead of files.
            throw new IOException($"RocksDB cannot create a checkpoint: {text}.");
        }
        finally
        {
            Remove(_outgoing);
        }
    }

    /// <inheritdoc cref="IFileEngine.ReceiveFiles"/>
    public void Receive(ByteSource source, ulong format, Action<IEngine> accept)
    {
        try
        {
            // Delete any leftover files first, or they would become part of the received database.
            DropReceived();
            FileArchive.Check(!Directory.Exists(Switch.Incoming), $"'{Switch.Incoming}' cannot be emptied");
            disk.CreateDirectory(Switch.Incoming);
            FileArchive.Read(source, format, disk, Switch.Incoming);
            using (var received = (RocksEngine)RocksEngine.Open(Switch.Incoming, _options))
            {
                Verify(received.Newest);
                TakeOver(received.Newest.Database);
                accept(received);
                received.Flush();
            }

            Switch.Prepare();
        }
        catch (Exception e) when (IsRefusal(e) && Status.TextOf(e) is { } text)
        {
            // Replace the usual error message. Its advice applies to the node's own database, not to files received
            // from a peer.
            DropReceived();
            throw e is EngineCorruptException
                ? new EngineCorruptException($"The received files are corrupt: {text}. Check the disks of both nodes.")
                : new IOException($"RocksDB cannot use the received files: {text}.");
        }
        catch (Exception e) when (IsRefusal(e))
        {
            // Delete the received files only after a failure that the node survives. Any other failure stops the node.
            // When the node restarts, it finds the leftover files, and therefore requests a snapshot of serialized rows
            // instead of files.
            DropReceived();
            throw;
        }
    }

    public void DropReceived() => Remove(Switch.Incoming);

    /// <summary>
    /// Removes the files of a transfer that a crash interrupted. The node's data directory must be locked.
    /// </summary>
    /// <returns>
    /// Whether there were received files that the node had not yet committed to using as its database.
    /// </returns>
    public bool DropLeftovers()
    {
        Switch.Finish(); // Complete any committed switch to received files: they are the only state.
        var hasReceived = disk.List(Switch.Incoming).Count > 0;
        Array.ForEach([Switch.Incoming, _outgoing, $"{_outgoing}.tmp"], Remove);
        return hasReceived;
    }

    /// <summary>
    /// Whether an exception should fail only the file transfer, and leave the node running. <see cref="IFileEngine"/>
    /// specifies which exceptions these are.
    /// </summary>
    private static bool IsRefusal(Exception error) => error is (IOException and not SyncFailedException)
        or EngineCorruptException or UnauthorizedAccessException or OutOfMemoryException;

    private static void Remove(string directory)
    {
        try
        {
            Directory.Delete(directory, recursive: true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The directory is missing, or another program has a file open on Windows. The next start tries again.
        }
    }

    /// <summary>
    /// Verifies a received database by reading every row, which makes RocksDB check and decompress every data block.
    /// </summary>
    /// <exception cref="EngineCorruptException">A block is damaged, or keys are missing.</exception>
    private static void Verify(PublishedRocksState received)
    {
        var start = Keys.Generation(0);
        var keys = 0L;
        var expected = received.State.KeyCount;
        var newest = Keys.Plain(received.State.Generation, Table.Newest, []);
        using var cursor = received.Iterate(start, Keys.Generation(uint.MaxValue), isFullScan: true);
        for (var isAtKey = cursor.Seek(start); isAtKey; isAtKey = cursor.MoveNext())
        {
            keys += cursor.Key.StartsWith(newest) ? 1 : 0;
        }

        FileArchive.Check(keys == expected, $"they hold {keys} keys, not {expected}");
    }

    private void TakeOver(Database received)
    {
        var sender = received.Get(received.NewestReads, Keys.Identity);
        var own = identity.Encode();
        FileArchive.Check(sender.AsSpan().StartsWith(own.AsSpan(0, sizeof(ulong))), "they are another cluster's");
        using var batch = new Batch();
        batch.Put(Keys.Identity, own);
        received.Write(batch);
    }
}
