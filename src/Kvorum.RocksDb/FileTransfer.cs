using Kvorum.Kv;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>
/// The two databases beside a node's own: the checkpoint that it sends, and the one that it receives. They are in
/// subdirectories, so that links and renames stay on one file system.
/// </summary>
internal sealed class FileTransfer(IDisk disk, string path, RocksOptions options, EngineIdentity identity)
{
    private readonly string _outgoing = Path.Combine(path, "outgoing");

    /// <summary>They are read once, in order, so they need neither a cache nor many open files.</summary>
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
            ulong digest;
            using (var copy = (RocksEngine)RocksEngine.Open(_outgoing, _options))
            {
                sink = begin(copy);
                digest = RowDigest.Of(copy.Newest, () => sink([]));
                copy.Flush(); // Opening it has written, and closing it would not report a failure.
            }

            FileArchive.Write(_outgoing, format, digest, sink);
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
            // Whatever is left there would become a part of the database.
            DropReceived();
            FileArchive.Check(!Directory.Exists(Switch.Incoming), $"'{Switch.Incoming}' cannot be emptied");
            disk.CreateDirectory(Switch.Incoming);
            var expected = FileArchive.Read(source, format, disk, Switch.Incoming);
            using (var received = (RocksEngine)RocksEngine.Open(Switch.Incoming, _options))
            {
                var found = RowDigest.Of(received.Newest);
                FileArchive.Check(found == expected, $"their rows hash to {found:x16}, not {expected:x16}");
                TakeOver(received.Newest.Database);
                accept(received);
                received.Flush();
            }

            Switch.Prepare();
        }
        catch (Exception e) when (IsRefusal(e))
        {
            // Any other failure stops the node, and the files tell its next start to ask for rows.
            DropReceived();
            throw;
        }
    }

    public void DropReceived() => Remove(Switch.Incoming);

    /// <summary>Removes what a crash has left. The node's data directory must be locked.</summary>
    /// <returns>Whether there were received files that no switch was committed to.</returns>
    public bool DropLeftovers()
    {
        Switch.Finish(); // Once it is committed, the received files are the only state.
        var hasReceived = disk.List(Switch.Incoming).Count > 0;
        Array.ForEach([Switch.Incoming, _outgoing, $"{_outgoing}.tmp"], Remove);
        return hasReceived;
    }

    /// <summary>The failures that <see cref="IFileEngine"/> lists as harmless.</summary>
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
            // It is not there, or another program has a file open on Windows. The next start tries again.
        }
    }

    private void TakeOver(Database received)
    {
        var (sender, own) = (received.Get(received.NewestReads, Keys.Identity), identity.Encode());
        FileArchive.Check(sender.AsSpan().StartsWith(own.AsSpan(0, sizeof(ulong))), "they are another cluster's");
        using var batch = new Batch();
        batch.Put(Keys.Identity, own);
        received.Write(batch);
    }
}
