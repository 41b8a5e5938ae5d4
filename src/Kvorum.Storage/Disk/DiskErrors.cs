namespace Kvorum.Storage;

/// <summary>
/// Classifies I/O exceptions by their HResult, which holds an errno on Unix and an HRESULT on Windows.
/// </summary>
public static class DiskErrors
{
    /// <summary>EIO: a device I/O error.</summary>
    public const int InputOutput = 5;

    /// <summary>ENOSPC: no space on the device.</summary>
    public const int NoSpace = 28;

    /// <summary>EDQUOT on Linux: the user's disk quota is exhausted. macOS uses a different number.</summary>
    public const int QuotaExceeded = 122;

    private const int QuotaExceededOnMacOS = 69;

    /// <summary>ERROR_HANDLE_DISK_FULL, ERROR_DISK_FULL and ERROR_DISK_QUOTA_EXCEEDED.</summary>
    private static ReadOnlySpan<int> FullOnWindows => [39, 112, 1295];

    /// <summary>
    /// The Windows error codes for data that cannot be read: ERROR_CRC, ERROR_SECTOR_NOT_FOUND, ERROR_READ_FAULT,
    /// ERROR_DATA_CHECKSUM_ERROR, ERROR_DEVICE_HARDWARE_ERROR, ERROR_IO_DEVICE and ERROR_FILE_CORRUPT.
    /// </summary>
    private static ReadOnlySpan<int> UnreadableOnWindows => [23, 27, 30, 323, 483, 1117, 1392];

    /// <summary>
    /// Whether the disk or quota is full. No stored data is lost, and the operation can succeed once space is freed.
    /// </summary>
    public static bool IsFull(IOException error) => error is not SyncFailedException
        && (error.HResult == NoSpace || FullOnWindows.Contains(error.HResult ^ Kernel32.Facility)
            || error.HResult == (OperatingSystem.IsMacOS() ? QuotaExceededOnMacOS : QuotaExceeded));

    /// <summary>Whether the device failed to read stored data, which is treated like corruption.</summary>
    public static bool IsUnreadable(IOException error) => error is not SyncFailedException
        && (error.HResult == InputOutput || UnreadableOnWindows.Contains(error.HResult ^ Kernel32.Facility));

    /// <summary>Whether a file could not be opened because another process has locked it.</summary>
    public static bool IsLocked(IOException error) =>
        error.HResult == Libc.WouldBlock || error.HResult == Kernel32.SharingViolation;
}
