using System.Runtime.InteropServices;

using Microsoft.Win32.SafeHandles;

namespace Kvorum.Storage;

/// <summary>The real file system.</summary>
public sealed class FileDisk : IDisk
{
    private const UnixFileMode FileMode600 = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode DirectoryMode700 = FileMode600 | UnixFileMode.UserExecute;
    private const UnixFileMode ParentMode777 = (UnixFileMode)0b111_111_111; // Less the umask, as with mkdir -p.

    public IDiskFile Open(string path, bool create) =>
        Attempt("open", path, () => new DiskFile(path, OpenHandle(path, create)));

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
        if (OperatingSystem.IsWindows())
        {
            Directory.CreateDirectory(path);
            return true;
        }

        // One level at a time, so that a killed process leaves only the deepest name unsynced.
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
            Directory.CreateDirectory(directory, missing.Count == 0 ? DirectoryMode700 : ParentMode777);
            SyncName(directory);
        }

        Restrict(path, DirectoryMode700);
        return true;
    });

    public void Rename(string from, string to) => Attempt("rename", from, () =>
    {
        if (!Libc.IsUsable)
        {
            File.Move(from, to, overwrite: true);
            return true;
        }

        var error = Libc.Rename(from, to);
        if (error == Libc.CrossDevice && Path.GetDirectoryName(from) != Path.GetDirectoryName(to))
        {
            FileMoves.ByCopy(this, from, to);
            return true;
        }

        return error == 0 ? true : throw Failed("rename", $"{from} to {to}", error);
    });

    public void Delete(string path) => Attempt("delete", path, () =>
    {
        File.Delete(path);
        return true;
    });

    public void SyncDirectory(string path)
    {
        if (TrySyncDirectory(path) is not 0 and var error)
        {
            throw SyncFailed("fsync of directory", path, error);
        }
    }

    public IDisposable? TryLock(string path)
    {
        if (!Libc.IsUsable)
        {
            try
            {
                return File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.Read);
            }
            catch (IOException)
            {
                return null;
            }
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

    /// <summary>Null when nothing is there. File.Exists would take every error for that.</summary>
    private static FileAttributes? AttributesOf(string path) => Attempt<FileAttributes?>("stat", path, () =>
        new FileInfo(path).Attributes is var attributes && (int)attributes == -1 ? null : attributes);

    private static bool IsDirectory(string path) => AttributesOf(path)?.HasFlag(FileAttributes.Directory) == true;

    /// <returns>0, or the error number.</returns>
    private static int TrySyncDirectory(string path)
    {
        if (!Libc.IsUsable)
        {
            return 0; // Windows keeps names by its own journal and has no such call.
        }

        using var handle = Libc.OpenDirectory(path);
        return handle.IsInvalid ? Marshal.GetLastPInvokeError() : Libc.SyncAll(handle);
    }

    /// <summary>The parent of a volume may be unreadable, or part of a read-only image without fsync.</summary>
    private static void SyncName(string directory)
    {
        if (Path.GetDirectoryName(directory) is { } parent
            && TrySyncDirectory(parent) is not (0 or Libc.AccessDenied or Libc.Invalid or Libc.ReadOnly) and var error)
        {
            throw SyncFailed("fsync of directory", parent, error);
        }
    }

    private static void Restrict(string path, UnixFileMode mode)
    {
        try
        {
            if (!OperatingSystem.IsWindows() && File.GetUnixFileMode(path) != mode)
            {
                File.SetUnixFileMode(path, mode);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Another user owns it, or the file system has no modes. What this process creates is private anyway.
        }
    }

    private static SafeFileHandle OpenHandle(string path, bool create)
    {
        if (!Libc.IsUsable)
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

    private static IOException Failed(string call, string path, int error) => new(Describe(call, path, error), error);

    private static SyncFailedException SyncFailed(string call, string path, int error) =>
        new(Describe(call, path, error));

    private static string Describe(string call, string path, int error) =>
        $"{call} {path}: {Marshal.GetPInvokeErrorMessage(error)} (error {error})."
        + (error == Libc.AccessDenied ? AccessAdvice() : "");

    private static string AccessAdvice() => Libc.IsUsable
        ? $" The process runs as uid {Libc.UserId()}: give it write access (chown, or fsGroup in Kubernetes)."
        : "";

    /// <summary>Every failure leaves as an IOException that names call and path.</summary>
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
            throw new IOException($"{call} {path}: {e.Message}{AccessAdvice()}", e);
        }
    }

    /// <summary>Closing alone is not enough: a child process shares the descriptor from its fork to its exec.</summary>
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
            if (!Libc.IsUsable)
            {
                FlushByBcl();
                return;
            }

            var error = Libc.SyncData(handle);
            if (error != 0)
            {
                throw SyncFailed("fdatasync", path, error);
            }
        }

        public void Dispose() => handle.Dispose();

        private void FlushByBcl()
        {
            try
            {
#pragma warning disable RS0030 // No libc here: FlushFileBuffers is what there is, and the BCL reports its failure.
                RandomAccess.FlushToDisk(handle);
#pragma warning restore RS0030
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw new SyncFailedException($"flush {path}: {e.Message}", e);
            }
        }

        /// <summary>The BCL reports EFBIG as an argument out of range.</summary>
        private static bool IsWriteError(Exception e) =>
            e is IOException or UnauthorizedAccessException or ArgumentOutOfRangeException;

        private IOException Named(string call, Exception e) =>
            new($"{call} {path}: {e.Message}", e) { HResult = e.HResult };
    }
}
