namespace Kvorum.Storage;

/// <summary>Recognizes a file or directory, whichever link or mount leads to it.</summary>
public static class FileIdentity
{
    /// <summary>Whether both paths have one device and inode. It is always false on systems other than Linux.</summary>
    public static bool IsSame(string path, string other) =>
        OperatingSystem.IsLinux() && Libc.IdOf(path) is { } id && id == Libc.IdOf(other);
}
