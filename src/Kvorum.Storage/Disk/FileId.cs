namespace Kvorum.Storage;

/// <summary>Identifies a file or directory, whichever link or mount leads to it.</summary>
public readonly record struct FileId(ulong Device, ulong Inode)
{
    /// <summary>Returns null if the file cannot be examined, or the system is not Linux.</summary>
    public static FileId? Of(string path) => OperatingSystem.IsLinux() ? Libc.IdOf(path) : null;
}
