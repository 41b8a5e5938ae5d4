namespace Kvorum.Storage;

/// <summary>
/// Provides the POSIX semantics of <see cref="IDisk"/> on Windows. There, an open file cannot be replaced, and a
/// deleted file may keep its name until it is closed. An open file can be renamed, however, so this class moves a file
/// aside before replacing or deleting it.
/// </summary>
internal sealed class WindowsNames(IDisk disk) : IDisk
{
    private const string Deleted = ".kvorum-deleted";

    /// <summary>
    /// The name suffix of a new file that is about to replace an open file. The replacement counts as committed as soon
    /// as the old file is gone.
    /// </summary>
    private const string Next = ".kvorum-next";

    private readonly Lock _naming = new();

    public IDiskFile Open(string path, bool create)
    {
        lock (_naming)
        {
            Settle(path);
            return disk.Open(path, create);
        }
    }

    public bool Exists(string path)
    {
        lock (_naming)
        {
            Settle(path);
            return disk.Exists(path);
        }
    }

    public IReadOnlyList<string> List(string directory)
    {
        lock (_naming)
        {
            var names = new List<string>();
            foreach (var name in disk.List(directory))
            {
                if (name.EndsWith(Deleted, StringComparison.Ordinal))
                {
                    Discard(Path.Combine(directory, name));
                }
                else if (name.EndsWith(Next, StringComparison.Ordinal))
                {
                    Settle(Path.Combine(directory, name[..^Next.Length]));
                    names.Add(name[..^Next.Length]);
                }
                else
                {
                    names.Add(name);
                }
            }

            return [.. names.Distinct().Order(StringComparer.Ordinal)];
        }
    }

    public void CreateDirectory(string path) => disk.CreateDirectory(path);

    public void Rename(string from, string to)
    {
        try
        {
            disk.Rename(from, to);
        }
        catch (IOException e) when (e.HResult == Kernel32.AccessDenied && Exists(to))
        {
            lock (_naming)
            {
                disk.Rename(from, to + Next);
                disk.SyncDirectory(Path.GetDirectoryName(to) ?? to);
                Remove(to);
                disk.Rename(to + Next, to);
            }
        }
    }

    public void Delete(string path)
    {
        if (Exists(path))
        {
            Remove(path);
        }
    }

    public void SyncDirectory(string path) => disk.SyncDirectory(path);

    public IDisposable? TryLock(string path) => disk.TryLock(path);

    /// <summary>Finishes or abandons a replacement that was interrupted.</summary>
    private void Settle(string path)
    {
        if (!disk.Exists(path + Next))
        {
            return;
        }

        if (disk.Exists(path))
        {
            Remove(path + Next);
        }
        else
        {
            disk.Rename(path + Next, path);
        }
    }

    private void Remove(string path)
    {
        var taken = disk.List(Path.GetDirectoryName(path) ?? path);
        var aside = path + Deleted;
        while (taken.Contains(Path.GetFileName(aside)))
        {
            aside += Deleted;
        }

        try
        {
            disk.Rename(path, aside);
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            disk.Delete(path); // Renaming failed on a full disk, so delete directly to free space.
            return;
        }
        catch (FileNotFoundException)
        {
            return; // Another thread has already removed the file.
        }

        Discard(aside);
    }

    private void Discard(string path)
    {
        try
        {
            disk.Delete(path);
        }
        catch (IOException e) when (e.HResult is Kernel32.AccessDenied or Kernel32.SharingViolation
            || DiskErrors.IsFull(e))
        {
            // The file is still open in some process, or the disk is full. The next call of List retries the deletion.
        }
    }
}
