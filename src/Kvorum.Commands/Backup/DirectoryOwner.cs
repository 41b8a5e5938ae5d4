using System.Runtime.InteropServices;
using Kvorum.Storage;
using Microsoft.Win32.SafeHandles;

namespace Kvorum.Commands.Backup;

/// <summary>
/// Fixes file ownership after a restore under sudo, which would leave files that the service's user cannot open.
/// </summary>
/// <remarks>
/// Names are resolved relative to open directory descriptors, so no symbolic link is followed, even one created
/// concurrently. The chown program is not used, because it may be missing and BusyBox's resolves full paths.
/// </remarks>
internal static partial class DirectoryOwner
{
    private const int CurrentDirectory = -100; // AT_FDCWD
    private const int OfLinkItself = 0x100; // AT_SYMLINK_NOFOLLOW
    private const int OfDescriptor = 0x1000; // AT_EMPTY_PATH
    private const int CloseOnExec = 0x8_0000;
    private const int NonBlocking = 0x800;

    /// <summary>
    /// The O_DIRECTORY flag, whose value differs between ARM and x86. On both, O_NOFOLLOW is the next higher bit.
    /// </summary>
    private static int DirectoryOnly =>
        RuntimeInformation.ProcessArchitecture is Architecture.Arm or Architecture.Arm64 ? 0x4000 : 0x1_0000;

    /// <summary>
    /// Changes the owner of everything in a directory to the directory's owner. It does nothing unless the process runs
    /// as root on Linux.
    /// </summary>
    /// <returns>False if some files may still belong to root.</returns>
    public static bool TakeOverContents(string path)
    {
        if (!OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess)
        {
            return true;
        }

        const int WantsUserAndGroup = 0x18, UserAt = 5, GroupAt = 6;

        // A buffer for struct statx, whose layout is the same on every architecture.
        Span<uint> status = stackalloc uint[64];
        var descriptor = Open(CurrentDirectory, path, DirectoryOnly | CloseOnExec);
        using var handle = new SafeFileHandle(descriptor, ownsHandle: descriptor >= 0);
        var entries = new DirectoryInfo(path).GetFileSystemInfos()
            .Where(entry => entry.Name is not ("lost+found" or ['.', ..]));
        try
        {
            return ReadStatus(descriptor, "", OfDescriptor, WantsUserAndGroup, status) == 0
                && Give(descriptor, entries, status[UserAt], status[GroupAt]);
        }
        catch (EntryPointNotFoundException)
        {
            return false; // An older C library has no statx.
        }
    }

    private static bool Give(int directory, IEnumerable<FileSystemInfo> entries, uint user, uint group)
    {
        var isComplete = true;
        foreach (var entry in entries)
        {
            if (entry is DirectoryInfo { LinkTarget: null } folder)
            {
                var descriptor = Open(directory, entry.Name, DirectoryOnly | (DirectoryOnly << 1) | CloseOnExec);
                using var handle = new SafeFileHandle(descriptor, ownsHandle: descriptor >= 0);
                isComplete &= descriptor >= 0 && Give(descriptor, folder.GetFileSystemInfos(), user, group);
            }

            isComplete &= SetOwner(directory, entry.Name, user, group, OfLinkItself) == 0 && entry.LinkTarget is null
                && TrySync(directory, entry.Name);
        }

        return isComplete;
    }

    /// <summary>Makes an entry's new owner durable.</summary>
    private static bool TrySync(int directory, string name)
    {
        var descriptor = Open(directory, name, (DirectoryOnly << 1) | NonBlocking | CloseOnExec);
        using var handle = new SafeFileHandle(descriptor, ownsHandle: descriptor >= 0);
        try
        {
            FileDisk.Sync(handle, name); // Also fails if the entry could not be opened.
            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }

    [LibraryImport("libc", EntryPoint = "openat", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(int directory, string name, int flags);

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int ReadStatus(int directory, string name, int flags, uint mask, Span<uint> status);

    [LibraryImport("libc", EntryPoint = "fchownat", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetOwner(int directory, string name, uint user, uint group, int flags);
}
