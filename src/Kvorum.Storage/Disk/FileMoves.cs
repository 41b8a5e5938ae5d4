namespace Kvorum.Storage;

/// <summary>Moves files between directories that may be on different mounts.</summary>
internal static class FileMoves
{
    private const int BufferBytes = 64 * 1024;

    /// <summary>
    /// Moves a file across mounts by copying it. After a crash, the file is complete under at least one of the names.
    /// </summary>
    public static void ByCopy(IDisk disk, string from, string to)
    {
        var temporary = to + ".tmp";
        try
        {
            using var source = disk.Open(from, create: false);
            using var target = disk.Open(temporary, create: true);
            target.SetLength(0);
            var buffer = new byte[BufferBytes];
            for (long offset = 0; source.Read(buffer, offset) is > 0 and var count; offset += count)
            {
                target.Write(buffer.AsSpan(0, count), offset);
            }

            target.Sync();
        }
        catch (IOException e) when (e is not SyncFailedException)
        {
            disk.Delete(temporary);
            throw;
        }

        disk.Rename(temporary, to);
        disk.SyncDirectory(Path.GetDirectoryName(to) is { Length: > 0 } directory ? directory : ".");
        disk.Delete(from);
    }

    /// <summary>
    /// Moves a corrupt file aside for inspection. If it is unreadable or there is no space, it is deleted instead,
    /// since it would block the repair at every startup.
    /// </summary>
    public static void SetAside(IDisk disk, string from, string to)
    {
        try
        {
            disk.Rename(from, to);
        }
        catch (IOException e) when (DiskErrors.IsFull(e) || DiskErrors.IsUnreadable(e))
        {
            disk.Delete(from);
        }
    }
}
