using System.Runtime.InteropServices;

using Microsoft.Win32.SafeHandles;

namespace Kvorum.Storage;

/// <summary>The C library calls that the BCL lacks.</summary>
/// <remarks>The BCL has no fdatasync, and cannot sync a directory. So every sync goes through here.</remarks>
internal static partial class Libc
{
    public const int Interrupted = 4; // EINTR, the same number on Linux and macOS.
    public const int AccessDenied = 13; // EACCES
    public const int CrossDevice = 18; // EXDEV
    public const int Invalid = 22; // EINVAL
    public const int ReadOnly = 30; // EROFS

    private const int ExclusiveWithoutWaiting = 2 | 4; // LOCK_EX | LOCK_NB, the same on Linux and macOS.
    private const int Unlocked = 8; // LOCK_UN
    private const int FullSync = 51; // F_FULLFSYNC on macOS, where fsync alone does not flush the drive's cache.

    public static int WouldBlock => OperatingSystem.IsMacOS() ? 35 : 11;

    private static int CreateFlag => OperatingSystem.IsMacOS() ? 0x200 : 0x40;

    private static int CloseOnExecFlag => OperatingSystem.IsMacOS() ? 0x100_0000 : 0x8_0000;

    // O_DIRECTORY differs between processor families on Linux.
    private static int DirectoryFlag =>
        OperatingSystem.IsMacOS() ? 0x10_0000
        : RuntimeInformation.ProcessArchitecture is Architecture.Arm or Architecture.Arm64 ? 0x4000
        : 0x1_0000;

    /// <summary>Opens for reading and writing; interrupted calls are repeated.</summary>
    public static SafeFileHandle OpenFile(string path, bool create, int mode)
    {
        const int readWrite = 2;
        return Open(path, readWrite | CloseOnExecFlag | (create ? CreateFlag : 0), mode);
    }

    public static SafeFileHandle OpenDirectory(string path) => Open(path, DirectoryFlag | CloseOnExecFlag, 0);

    /// <summary>Syncs a file's data. It never retries, so an interrupted sync also counts as failed.</summary>
    /// <returns>0, or the error number.</returns>
    public static int SyncData(SafeFileHandle file) =>
        OperatingSystem.IsMacOS() ? SyncAll(file) : ErrorOf(DataSync(file));

    /// <returns>0, or the error number.</returns>
    public static int SyncAll(SafeFileHandle file)
    {
        // Fall back to fsync on ENOTTY or ENOTSUP: the file system, such as a network share, lacks F_FULLFSYNC.
        return OperatingSystem.IsMacOS() && ErrorOf(Control(file, FullSync)) is not (25 or 45) and var error
            ? error
            : ErrorOf(Sync(file));
    }

    /// <summary>Renames a file. Unlike File.Move, it never falls back to an unsynced copy.</summary>
    /// <returns>0, or the error number.</returns>
    public static int Rename(string from, string to) => ErrorOf(RenameRaw(from, to));

    [LibraryImport("libc", EntryPoint = "geteuid")]
    public static partial uint UserId();

    /// <summary>Takes an exclusive flock without waiting.</summary>
    /// <returns>0 on success, -1 if the lock is already held, or else the error number.</returns>
    public static int TryLock(SafeFileHandle file)
    {
        while (Lock(file, ExclusiveWithoutWaiting) != 0)
        {
            var error = Marshal.GetLastPInvokeError();
            if (error != Interrupted)
            {
                return error == WouldBlock ? -1 : NonZero(error);
            }
        }

        return 0;
    }

    /// <summary>
    /// Releases the lock. Errors are ignored, because the lock is also released when the last duplicate of the file
    /// descriptor is closed.
    /// </summary>
    public static void Unlock(SafeFileHandle file) => _ = Lock(file, Unlocked);

    /// <summary>Opens a path, and retries on EINTR. The caller must check IsInvalid and the last error.</summary>
    private static SafeFileHandle Open(string path, int flags, int mode)
    {
        while (true)
        {
            var descriptor = OperatingSystem.IsMacOS() && RuntimeInformation.ProcessArchitecture is Architecture.Arm64
                ? OpenOnAppleSilicon(path, flags, 0, 0, 0, 0, 0, 0, mode)
                : OpenRaw(path, flags, mode);
            if (descriptor >= 0 || Marshal.GetLastPInvokeError() != Interrupted)
            {
                return new SafeFileHandle(descriptor, ownsHandle: true);
            }
        }
    }

    /// <summary>
    /// Returns the number of inodes available to this user; null if the file system has no fixed number.
    /// </summary>
    /// <remarks>Only for 64-bit Linux, where <c>struct statvfs</c> starts with eight 64-bit fields.</remarks>
    public static ulong? FreeInodes(string path)
    {
        const int files = 5, available = 7; // f_files, f_favail
        Span<ulong> words = stackalloc ulong[32];
        return StatFileSystem(path, words) == 0 && words[files] > 0 ? words[available] : null;
    }

    /// <remarks>Only for Linux, where <c>struct statx</c> has the same layout on every architecture.</remarks>
    public static (ulong Device, ulong Inode)? IdOf(string path)
    {
        const int currentDirectory = -100, wantsInode = 0x100;
        const int inode = 4, device = 17; // stx_ino; stx_dev_major with stx_dev_minor
        Span<ulong> words = stackalloc ulong[32];
        try
        {
            return StatFile(currentDirectory, path, 0, wantsInode, words) == 0 && words[inode] != 0
                ? (words[device], words[inode])
                : null;
        }
        catch (EntryPointNotFoundException)
        {
            return null; // An older C library has no statx.
        }
    }

    private static int ErrorOf(int result) => result == 0 ? 0 : NonZero(Marshal.GetLastPInvokeError());

    private static int NonZero(int error) => error == 0 ? 5 : error; // Report EIO (5) if a failed call left errno at 0.

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int OpenRaw(string path, int flags, int mode);

    /// <summary>
    /// Calls open on Apple arm64, where the variadic mode must be passed on the stack. The dummy arguments fill the
    /// eight argument registers to put it there.
    /// </summary>
    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int OpenOnAppleSilicon(
        string path, int flags, nint x2, nint x3, nint x4, nint x5, nint x6, nint x7, nint mode);

    [LibraryImport("libc", EntryPoint = "rename", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int RenameRaw(string from, string to);

    [LibraryImport("libc", EntryPoint = "statvfs", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int StatFileSystem(string path, Span<ulong> result);

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int StatFile(int directory, string path, int flags, int mask, Span<ulong> result);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int DataSync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Sync(SafeFileHandle file);

    /// <summary>Calls fcntl. Use it only for commands without a third argument, which would be variadic.</summary>
    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, int command);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int Lock(SafeFileHandle file, int operation);
}
