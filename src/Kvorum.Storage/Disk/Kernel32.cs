using System.Runtime.InteropServices;

using Microsoft.Win32.SafeHandles;

namespace Kvorum.Storage;

/// <summary>The Windows calls that the BCL lacks, or whose failures it hides.</summary>
/// <remarks>Each method returns 0 or an HRESULT, matching the codes in the BCL's exceptions.</remarks>
internal static partial class Kernel32
{
    public const int FileNotFound = Facility | 2;
    public const int AccessDenied = Facility | 5;
    public const int NotSameDevice = Facility | 17;
    public const int WriteProtected = Facility | 19;
    public const int SharingViolation = Facility | 32;

    /// <summary>The bits that HRESULT_FROM_WIN32 adds to a Win32 error code.</summary>
    public const int Facility = unchecked((int)0x8007_0000);

    private const int InvalidFunction = Facility | 1;
    private const int NotSupported = Facility | 50;
    private const int GenericWrite = 0x4000_0000;
    private const int DeleteAccess = 0x1_0000;

    /// <summary>Flushes a file to disk. Unlike RandomAccess.FlushToDisk, it reports every failure.</summary>
    public static int Flush(SafeFileHandle file) => Result(FlushFileBuffers(file));

    /// <summary>
    /// Makes a directory's entries durable ([MS-FSA], "Server Requests Flushing Cached Data"). File systems that do not
    /// support this, such as some network shares, rely on the write-through of <see cref="Rename"/>.
    /// </summary>
    public static int FlushDirectory(string path)
    {
        const int BackupSemantics = 0x200_0000;
        using var handle = CreateFileW(
            Extended(path), GenericWrite, FileShare.ReadWrite | FileShare.Delete, 0, FileMode.Open, BackupSemantics, 0);
        var error = handle.IsInvalid ? Result(false) : Flush(handle);
        return error is InvalidFunction or NotSupported ? 0 : error;
    }

    /// <summary>
    /// Renames a file. Unlike File.Move, it waits for the disk and never falls back to an unsynced copy.
    /// </summary>
    public static int Rename(string from, string to)
    {
        const int ReplaceExisting = 1, WriteThrough = 8;
        return Result(MoveFileExW(Extended(from), Extended(to), ReplaceExisting | WriteThrough));
    }

    /// <summary>
    /// Locks a file by opening it with delete access, which it does not share. A second lock then fails, as does any
    /// other attempt to open the file without FileShare.Delete. With that flag, the file can still be read and written.
    /// </summary>
    public static int Lock(string path, out SafeFileHandle handle)
    {
        handle = CreateFileW(
            Extended(path), GenericWrite | DeleteAccess, FileShare.ReadWrite, 0, FileMode.OpenOrCreate, 0, 0);
        return Result(!handle.IsInvalid);
    }

    /// <summary>
    /// Gets the free and total space of a directory's volume. DriveInfo would ignore mounted volumes and reject network
    /// shares.
    /// </summary>
    public static int Space(string directory, out long freeBytes, out long totalBytes) =>
        Result(GetDiskFreeSpaceExW(Extended(directory).TrimEnd('\\') + '\\', out freeBytes, out totalBytes, 0));

    private static int Result(bool hasSucceeded) => hasSucceeded ? 0 : Facility | Marshal.GetLastPInvokeError();

    /// <summary>Converts a path to the extended-length form, which may be longer than 260 characters.</summary>
    private static string Extended(string path) => Path.GetFullPath(path) switch
    {
        ['\\', '\\', '?' or '.', ..] full => full,
        ['\\', '\\', .. var share] => $@"\\?\UNC\{share}",
        var full => $@"\\?\{full}",
    };

    // FileShare, and FileMode up to OpenOrCreate, have the same values as the Win32 constants, so they are passed as
    // is.
    [LibraryImport("kernel32", SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    private static partial SafeFileHandle CreateFileW(
        string path, int access, FileShare share, nint security, FileMode mode, int flags, nint template);

    [LibraryImport("kernel32", SetLastError = true)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool FlushFileBuffers(SafeFileHandle file);

    [LibraryImport("kernel32", SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool MoveFileExW(string from, string to, int flags);

    [LibraryImport("kernel32", SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool GetDiskFreeSpaceExW(string directory, out long available, out long total, nint free);
}
