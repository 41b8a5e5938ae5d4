namespace Kvorum.Storage;

/// <summary>The size of a file system, and the free space available to this process.</summary>
public readonly record struct DiskSpace(long FreeBytes, long TotalBytes)
{
    /// <exception cref="IOException">The directory is missing, or the system cannot report its space.</exception>
    public static DiskSpace Of(string directory)
    {
        if (OperatingSystem.IsWindows())
        {
            return Kernel32.Space(directory, out var free, out var total) is not 0 and var error
                ? throw SystemDisk.Failed("free space of", directory, error)
                : new(free, total);
        }

        var drive = new DriveInfo(Path.GetFullPath(directory));
        return new(drive.AvailableFreeSpace, drive.TotalSize);
    }

    /// <summary>
    /// Returns how many more files the file system can hold; null if it has or reports no such limit.
    /// </summary>
    public static ulong? FreeInodesOf(string directory) =>
        OperatingSystem.IsLinux() && nint.Size == 8 ? Libc.FreeInodes(directory) : null;
}
