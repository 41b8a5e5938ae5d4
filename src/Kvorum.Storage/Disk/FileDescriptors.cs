using System.Runtime.InteropServices;

namespace Kvorum.Storage;

/// <summary>
/// Queries and raises the process's limit on file descriptors, which files and sockets share. Windows has no such
/// limit.
/// </summary>
public static partial class FileDescriptors
{
    private const int GetFlags = 1; // F_GETFD, the same number on Linux and macOS.

    /// <summary>OPEN_MAX. Older versions of macOS refuse a higher soft limit, whatever the hard one is.</summary>
    private const ulong MacOSLimit = 10_240;

    /// <summary>The current soft limit on open files; null if there is none.</summary>
    public static int? Limit => HasLimit && TableSize() is > 0 and var size ? size : null;

    /// <summary>
    /// The default number of files that an on-disk engine may keep open: an eighth of the process's limit, but at most
    /// 1,000, and at least RocksDB's minimum of 20.
    /// </summary>
    public static int EngineShare => Math.Clamp((Limit ?? int.MaxValue) / 8, 20, 1_000);

    /// <summary>Whether the limit can be queried: on 64-bit Linux and macOS, where <c>rlim_t</c> has 64 bits.</summary>
    private static bool HasLimit => (OperatingSystem.IsLinux() || OperatingSystem.IsMacOS()) && nint.Size == 8;

    private static int OpenFilesResource => OperatingSystem.IsMacOS() ? 8 : 7; // RLIMIT_NOFILE

    /// <summary>Whether a file descriptor is open. Call it only if there is a <see cref="Limit"/>.</summary>
    public static bool IsOpen(int descriptor) => Control(descriptor, GetFlags) >= 0;

    /// <summary>Raises the whole process's soft limit to its hard limit, as far as the system allows.</summary>
    public static void RaiseLimit()
    {
        if (HasLimit && GetLimit(OpenFilesResource, out var limit) == 0
            && SetLimit(OpenFilesResource, limit with { Soft = limit.Hard }) != 0 && limit.Soft < MacOSLimit)
        {
            _ = SetLimit(OpenFilesResource, limit with { Soft = Math.Min(limit.Hard, MacOSLimit) });
        }
    }

    [LibraryImport("libc", EntryPoint = "getdtablesize")]
    private static partial int TableSize();

    /// <summary>Calls fcntl. Use it only for commands without a third argument, which would be variadic.</summary>
    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(int descriptor, int command);

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetLimit(int resource, out ResourceLimit limit);

    [LibraryImport("libc", EntryPoint = "setrlimit")]
    private static partial int SetLimit(int resource, in ResourceLimit limit);

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct ResourceLimit(ulong Soft, ulong Hard);
}
