namespace Kvorum.Storage;

/// <summary>The file system operations that storage needs. The simulator has its own implementation.</summary>
/// <remarks>
/// Paths are absolute. Every failure is an <see cref="IOException"/> that names the path. A failed sync is a
/// <see cref="SyncFailedException"/> and must stop the node: the data may be lost, and a retry could falsely report
/// success (docs/internals/formats.md, "Durability").
/// </remarks>
public interface IDisk
{
    /// <summary>Opens a file for reading and writing; creates it when <paramref name="create"/> is true.</summary>
    IDiskFile Open(string path, bool create);

    /// <summary>Whether the file exists. Unlike File.Exists, it throws if the lookup itself fails.</summary>
    bool Exists(string path);

    /// <summary>
    /// File names (not paths) in a directory, ordinally sorted; empty when the directory does not exist.
    /// </summary>
    IReadOnlyList<string> List(string directory);

    /// <summary>
    /// Creates a directory and its parents, readable by the owner only, and makes its name durable. Tightens the
    /// mode of an existing one where that is permitted.
    /// </summary>
    void CreateDirectory(string path);

    /// <summary>Renames a file over another; durable only after <see cref="SyncDirectory"/>.</summary>
    /// <remarks>Across mounts the file is copied, and a crash may leave it under both names.</remarks>
    void Rename(string from, string to);

    /// <summary>Deletes a file if it exists. Open handles can still read it.</summary>
    void Delete(string path);

    /// <summary>Makes names created, renamed or deleted in the directory survive a power failure.</summary>
    void SyncDirectory(string path);

    /// <summary>Takes an exclusive lock that the system releases when the process ends.</summary>
    /// <returns>Null if another process holds the lock.</returns>
    IDisposable? TryLock(string path);
}

/// <summary>An open file. Calls may come from several threads as long as writes do not overlap.</summary>
public interface IDiskFile : IDisposable
{
    string Path { get; }

    long Length { get; }

    /// <summary>Reads up to the buffer's length; fewer bytes only at the end of the file.</summary>
    int Read(Span<byte> buffer, long offset);

    /// <summary>Writes all bytes; not durable before <see cref="Sync"/>.</summary>
    void Write(ReadOnlySpan<byte> bytes, long offset);

    /// <summary>Truncates the file to <paramref name="length"/>, or extends it with zeros.</summary>
    void SetLength(long length);

    /// <summary>
    /// Makes all written bytes survive a power failure (fdatasync). A failure is fatal, never retried.
    /// </summary>
    void Sync();
}

/// <summary>
/// Thrown when a sync fails. The node must stop at once, acknowledge nothing and never sync the same file again.
/// </summary>
public sealed class SyncFailedException(string message, Exception? inner = null) : IOException(message, inner);
