using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>Salvage and repair of a log that fails to open because it is corrupt.</summary>
public sealed partial class Wal
{
    /// <summary>Reads the intact prefix of a corrupt log. Changes nothing on disk.</summary>
    /// <exception cref="DataDirectoryException">A segment of another cluster, node or version.</exception>
    public static SalvagedLog Salvage(IDisk disk, string directory, WalOptions options, GroupId group) =>
        new WalSalvage(disk, new WalFiles(disk, directory, options), options, group).Read();

    /// <summary>
    /// Durably creates a new log from the salvaged entries. The corrupt segments are moved to <paramref name="aside"/>,
    /// replacing those of an earlier repair.
    /// </summary>
    /// <remarks>
    /// A crash during this call can lose more of the log. The caller must therefore first record durably that this node
    /// may not vote.
    /// </remarks>
    public static Wal Rebuild(
        IDisk disk, string directory, string aside, WalOptions options, GroupId group, SalvagedLog kept)
    {
        kept = kept with { Entries = [.. kept.Entries] }; // Load the entries before their files are moved.
        new WalFiles(disk, directory, options).SetAside(aside);
        return Fill(disk, directory, options, group, new MendedLog(kept.HardState, kept.LogStart, kept.Entries));
    }

    /// <summary>
    /// Durably writes a repaired log to a separate directory, after clearing any leftovers of an interrupted attempt.
    /// The corrupt log is not changed.
    /// </summary>
    public static void WriteMended(
        IDisk disk, string directory, WalOptions options, GroupId group, MendedLog mended)
    {
        disk.CreateDirectory(directory);
        DeleteAll(disk, directory);
        disk.SyncDirectory(directory);
        try
        {
            Fill(disk, directory, options, group, mended).Dispose();
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            DeleteAll(disk, directory); // Free the space that the failed attempt used.
            throw;
        }
    }

    /// <summary>
    /// Reads the intact ranges of a corrupt log, if its end, term and vote can be verified. Changes nothing on disk.
    /// </summary>
    /// <returns>Null if records may be missing from the log's end.</returns>
    /// <exception cref="DataDirectoryException">A segment of another cluster, node or version.</exception>
    public static BrokenLog? ReadBroken(IDisk disk, string directory, WalOptions options, GroupId group) =>
        new WalIntactRanges(disk, new WalFiles(disk, directory, options), options, group).Read();

    private static void DeleteAll(IDisk disk, string directory)
    {
        foreach (var name in disk.List(directory))
        {
            disk.Delete(Path.Combine(directory, name));
        }
    }

    private static Wal Fill(IDisk disk, string directory, WalOptions options, GroupId group, MendedLog log)
    {
        var wal = Open(disk, directory, options with { RefusesTornTail = false });
        try
        {
            wal.Append(group, log.HardState);
            if (log.LogStart != EntryId.Start)
            {
                wal.AppendReset(group, log.LogStart);
            }

            var record = new List<LogEntry>();
            var bytes = 0;
            foreach (var entry in log.Entries)
            {
                record.Add(entry);
                bytes += EntryCodec.Size(entry);
                if (bytes >= RecordBodyBytesMax)
                {
                    wal.Append(group, [.. record]);
                    wal.Sync(); // Sync here only to limit the size of the write buffer.
                    record = [];
                    bytes = 0;
                }
            }

            wal.Append(group, [.. record]);
            wal.Sync();
            return wal;
        }
        catch
        {
            wal.Dispose();
            throw;
        }
    }
}
