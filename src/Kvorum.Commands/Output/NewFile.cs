using Kvorum.Storage;

namespace Kvorum.Commands;

/// <summary>Creates small files that survive a power cut.</summary>
internal static class NewFile
{
    public const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    public const UnixFileMode Public = Private | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    /// <summary>
    /// Creates or replaces the file atomically and durably. The file gets the given mode regardless of the umask. A
    /// symbolic link at the path is not followed.
    /// </summary>
    /// <param name="mode">Null leaves the permissions to the umask.</param>
    public static void Write(string path, string text, UnixFileMode? mode = null)
    {
        var temporary = $"{path}.new";
        File.Delete(temporary);
        using (var file = mode == Private || (mode is not null && !OperatingSystem.IsWindows())
            ? OwnerOnly.Open(temporary, FileMode.CreateNew, FileAccess.Write, FileShare.Read)
            : new FileStream(temporary, FileMode.CreateNew, FileAccess.Write))
        {
            if (mode is { } exact && !OperatingSystem.IsWindows())
            {
                File.SetUnixFileMode(file.SafeFileHandle, exact);
            }

            file.Write(System.Text.Encoding.UTF8.GetBytes(text));
            file.Flush();
            FileDisk.Sync(file.SafeFileHandle, temporary);
        }

        new FileDisk().Rename(temporary, path);
        FileDisk.SyncName(path);
    }
}
