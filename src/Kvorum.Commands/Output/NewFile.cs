using Kvorum.Storage;

namespace Kvorum.Commands;

/// <summary>Creates files with exact permissions.</summary>
internal static class NewFile
{
    public const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    public const UnixFileMode Public = Private | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    /// <summary>
    /// Creates or replaces the file atomically and durably. The file gets the given mode regardless of the umask. A
    /// symbolic link at the path is not followed.
    /// </summary>
    public static void Write(string path, string text, UnixFileMode mode)
    {
        var temporary = $"{path}.new";
        File.Delete(temporary);
        using (var file = mode == Private || !OperatingSystem.IsWindows()
            ? OwnerOnly.Open(temporary, FileMode.CreateNew, FileAccess.Write, FileShare.Read)
            : new FileStream(temporary, FileMode.CreateNew, FileAccess.Write))
        {
            if (!OperatingSystem.IsWindows())
            {
                File.SetUnixFileMode(file.SafeFileHandle, mode);
            }

            file.Write(System.Text.Encoding.UTF8.GetBytes(text));
            file.Flush();
            FileDisk.Sync(file.SafeFileHandle, temporary);
        }

        new FileDisk().Rename(temporary, path);
        FileDisk.SyncName(path);
    }
}
