using System.Runtime.InteropServices;

using Microsoft.Win32.SafeHandles;

namespace Kvorum.Storage;

/// <summary>Implements <see cref="IDisk"/> directly on the operating system's calls.</summary>
internal sealed class SystemDisk : IDisk
{
    private const UnixFileMode FileMode600 = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode DirectoryMode700 = FileMode600 | UnixFileMode.UserExecute;
    private const UnixFileMode ParentMode777 = (UnixFileMode)0b111_111_111; // The umask applies, as with mkdir -p.

    /// <summary>The longest back-off while a file is busy. The waits double, and total about 4 s.</summary>
    private const int BusyWaitMillisecondsMax = 2048;

    public IDiskFile Open(string path, bool create) =>
        AttemptWithRetry("open", path, () => new DiskFile(path, OpenHandle(path, create)));

    public bool Exists(string path) => AttributesOf(path)?.HasFlag(FileAttributes.Directory) == false;

    public IReadOnlyList<string> List(string directory) => Attempt("list", directory, () =>
    {
        if (!IsDirectory(directory))
        {
            return [];
        }

        var names = Directory.GetFiles(directory).Select(path => Path.GetFileName(path)).ToArray();
        Array.Sort(names, StringComparer.Ordinal);
        return names;
    });

    public void CreateDirectory(string path) => Attempt("create directory", path, () =>
    {
        // Create the missing directories one at a time, and sync each before creating the next. If the process is
        // killed, only the deepest existing directory can then be unsynced.
        var missing = new Stack<string>();
        var existing = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        while (!IsDirectory(existing) && Path.GetDirectoryName(existing) is { } parent)
        {
            missing.Push(existing);
            existing = parent;
        }

        SyncName(existing);
        while (missing.TryPop(out var directory))
        {
            _ = OperatingSystem.IsWindows()
                ? Directory.CreateDirectory(directory)
                : Directory.CreateDirectory(directory, missing.Count == 0 ? DirectoryMode700 : ParentMode777);
            SyncName(directory);
        }

        Restrict(path, DirectoryMode700);
        return true;
    });

    public void Rename(string from, string to) => AttemptWithRetry("rename", from, () =>
    {
        var error = OperatingSystem.IsWindows() ? Kernel32.Rename(from, to) : Libc.Rename(from, to);
        if (error is Libc.CrossDevice or Kernel32.NotSameDevice
            && Path.GetDirectoryName(from) != Path.GetDirectoryName(to))
        {
            FileMoves.ByCopy(this, from, to);
            return true;
        }

        return error == 0 ? true : throw Failed("rename", $"{from} to {to}", error);
    });

    public void Delete(string path) => AttemptWithRetry("delete", path, () =>
    {
        File.Delete(path);
        return true;
    });

    public void SyncDirectory(string path)
    {
        var error = TrySyncDirectory(path);
        if (error != 0)
        {
            throw SyncFailed("fsync of directory", path, error);
        }
    }

    public IDisposable? TryLock(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            var error = Kernel32.Lock(path, out var held);
            return error == 0 ? held : error == Kernel32.SharingViolation ? null : throw Failed("lock", path, error);
        }

        var handle = OpenHandle(path, create: true);
        var result = Libc.TryLock(handle);
        if (result == 0)
        {
            return new HeldLock(handle);
        }

        handle.Dispose();
        return result < 0 ? null : throw Failed("flock", path, result);
    }

    /// <summary>Opens a file read-only, without changing its permissions.</summary>
    internal static IDiskFile OpenToRead(string path) =>
        new DiskFile(path, File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete));

    /// <returns>The shared lock, or null if a process holds the exclusive lock.</returns>
    internal static IDisposable? TryLockShared(string path)
    {
        try
        {
            return File.OpenHandle(path, share: FileShare.Read); // On Unix, this takes a shared flock.
        }
        catch (IOException e) when (DiskErrors.IsLocked(e))
        {
            return null;
        }
    }

    /// <summary>
    /// Syncs the parent of a path, to make its name durable. Errors that mean missing permission or support are
    /// ignored, because the path may be a mounted volume whose parent is unreadable or belongs to a read-only image.
    /// </summary>
    internal static void SyncName(string path)
    {
        if (Path.GetDirectoryName(path) is { } parent
            && TrySyncDirectory(parent) is not (0 or Libc.AccessDenied or Libc.Invalid or Libc.ReadOnly
                or Kernel32.AccessDenied or Kernel32.WriteProtected or Kernel32.SharingViolation) and var error)
        {
            throw SyncFailed("fsync of directory", parent, error);
        }
    }

    internal static void Sync(SafeFileHandle file, string path)
    {
        var error = OperatingSystem.IsWindows() ? Kernel32.Flush(file) : Libc.SyncAll(file);
        if (error is not (0 or Libc.Invalid))
        {
            throw SyncFailed("fsync", path, error);
        }
    }

    internal static IOException Failed(string call, string path, int error) => error == Kernel32.FileNotFound
        ? new FileNotFoundException(Describe(call, path, error))
        : new IOException(Describe(call, path, error), error);

    /// <summary>
    /// Returns a path's attributes, or null if it does not exist. Unlike File.Exists, it throws on other errors.
    /// </summary>
    private static FileAttributes? AttributesOf(string path) => Attempt<FileAttributes?>("stat", path, () =>
    {
        var attributes = new FileInfo(path).Attributes;
        var isMissing = (int)attributes == -1;
        return isMissing ? null : attributes;
    });

    private static bool IsDirectory(string path) => AttributesOf(path)?.HasFlag(FileAttributes.Directory) == true;

    /// <returns>0, or the error number.</returns>
    private static int TrySyncDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            return Kernel32.FlushDirectory(path);
        }

        using var handle = Libc.OpenDirectory(path);
        return handle.IsInvalid ? Marshal.GetLastPInvokeError() : Libc.SyncAll(handle);
    }

    private static void Restrict(string path, UnixFileMode mode)
    {
        try
        {
            if (OperatingSystem.IsWindows())
            {
                OwnerOnly.Restrict(new DirectoryInfo(path)); // Files inherit from their directory.
            }
            else if (File.GetUnixFileMode(path) != mode)
            {
                File.SetUnixFileMode(path, mode);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or NotSupportedException
            or InvalidOperationException)
        {
            // Ignore the error: another user owns the path, or the file system has no permissions. Files that this
            // process creates are private anyway.
        }
    }

    private static SafeFileHandle OpenHandle(string path, bool create)
    {
        if (OperatingSystem.IsWindows())
        {
            return File.OpenHandle(
                path,
                create ? FileMode.OpenOrCreate : FileMode.Open,
                FileAccess.ReadWrite,
                FileShare.ReadWrite | FileShare.Delete);
        }

        var handle = Libc.OpenFile(path, create, (int)FileMode600);
        if (handle.IsInvalid)
        {
            var error = Marshal.GetLastPInvokeError();
            handle.Dispose();
            throw Failed("open", path, error);
        }

        Restrict(path, FileMode600);
        return handle;
    }

    private static SyncFailedException SyncFailed(string call, string path, int error) =>
        new(Describe(call, path, error));

    private static string Describe(string call, string path, int error) =>
        $"{call} {path}: {Marshal.GetPInvokeErrorMessage(error & 0xFFFF).TrimEnd('.')} (error {error & 0xFFFF})."
        + (error is Libc.AccessDenied or Kernel32.AccessDenied ? AccessAdvice() : "");

    private static string AccessAdvice() => OperatingSystem.IsWindows()
        ? " Give the process's account write access (icacls), and close other programs that use the file."
        : $" The process runs as uid {Libc.UserId()}: give it write access (chown, or fsGroup in Kubernetes).";

    /// <summary>
    /// Runs a file operation, and retries while the file is busy on Windows. Virus scanners and indexers briefly hold
    /// new files without sharing them, and a rename onto such a file fails with "access denied".
    /// </summary>
    private static T AttemptWithRetry<T>(string call, string path, Func<T> action)
    {
        for (var waitMilliseconds = 1; ; waitMilliseconds *= 2)
        {
            try
            {
                return Attempt(call, path, action);
            }
            catch (IOException e) when (waitMilliseconds <= BusyWaitMillisecondsMax
                && (e.HResult == Kernel32.SharingViolation || (e.HResult == Kernel32.AccessDenied && call == "rename")))
            {
                var elapsed = new TaskCompletionSource();
                using var timer = TimeProvider.System.CreateTimer(
                    _ => elapsed.SetResult(), null, TimeSpan.FromMilliseconds(waitMilliseconds),
                    Timeout.InfiniteTimeSpan);
                elapsed.Task.Wait();
            }
        }
    }

    /// <summary>
    /// Runs a file operation, and converts its I/O and access errors to an IOException that includes the path.
    /// </summary>
    private static T Attempt<T>(string call, string path, Func<T> action)
    {
        try
        {
            return action();
        }
        catch (IOException e) when (e is not SyncFailedException && !e.Message.Contains(path, StringComparison.Ordinal))
        {
            throw new IOException($"{call} {path}: {e.Message}", e) { HResult = e.HResult };
        }
        catch (UnauthorizedAccessException e)
        {
            throw new IOException($"{call} {path}: {e.Message}{AccessAdvice()}", e)
            {
                HResult = OperatingSystem.IsWindows() ? Kernel32.AccessDenied : Libc.AccessDenied,
            };
        }
    }

    /// <summary>
    /// A file lock that is unlocked explicitly on disposal. Closing the file is not enough: a child process that has
    /// been forked but has not yet called exec shares the descriptor, and would keep the lock held.
    /// </summary>
    private sealed class HeldLock(SafeFileHandle handle) : IDisposable
    {
        public void Dispose()
        {
            if (!handle.IsClosed)
            {
                Libc.Unlock(handle);
                handle.Dispose();
            }
        }
    }

    private sealed class DiskFile(string path, SafeFileHandle handle) : IDiskFile
    {
        public string Path => path;

        public long Length => Attempt("fstat", path, () => RandomAccess.GetLength(handle));

        public int Read(Span<byte> buffer, long offset)
        {
            try
            {
                var done = 0;
                while (done < buffer.Length)
                {
                    var count = RandomAccess.Read(handle, buffer[done..], offset + done);
                    if (count == 0)
                    {
                        break;
                    }

                    done += count;
                }

                return done;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw Named("pread", e);
            }
        }

        public void Write(ReadOnlySpan<byte> bytes, long offset)
        {
            try
            {
                RandomAccess.Write(handle, bytes, offset);
            }
            catch (Exception e) when (IsWriteError(e))
            {
                throw Named("pwrite", e);
            }
        }

        public void SetLength(long length)
        {
            try
            {
                RandomAccess.SetLength(handle, length);
            }
            catch (Exception e) when (IsWriteError(e))
            {
                throw Named("ftruncate", e);
            }
        }

        public void Sync()
        {
            var error = OperatingSystem.IsWindows() ? Kernel32.Flush(handle) : Libc.SyncData(handle);
            if (error != 0)
            {
                throw SyncFailed("fdatasync", path, error);
            }
        }

        public void Dispose() => handle.Dispose();

        /// <summary>
        /// Whether the exception is an I/O failure. This includes <c>ArgumentOutOfRangeException</c>, which .NET throws
        /// for EFBIG (file too large).
        /// </summary>
        private static bool IsWriteError(Exception e) =>
            e is IOException or UnauthorizedAccessException or ArgumentOutOfRangeException;

        private IOException Named(string call, Exception e) =>
            new($"{call} {path}: {e.Message}", e) { HResult = e.HResult };
    }
}
