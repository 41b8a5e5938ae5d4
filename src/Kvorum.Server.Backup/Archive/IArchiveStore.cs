namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// The storage for an archive's files. Names use '/' as the separator. Methods block and are thread-safe.
/// </summary>
/// <remarks>Every failure is an <see cref="IOException"/> whose message names the cause and holds no secret.</remarks>
internal interface IArchiveStore : IDisposable
{
    /// <summary>The names of the folders in a folder, in ordinal order; none if it does not exist.</summary>
    IReadOnlyList<string> ListFolders(string folder, CancellationToken cancel);

    /// <summary>The files in a folder, in ordinal order; none if it does not exist.</summary>
    IReadOnlyList<(string Name, long Bytes)> ListFiles(string folder, CancellationToken cancel);

    bool Exists(string name, CancellationToken cancel);

    /// <exception cref="FileNotFoundException">There is no such file.</exception>
    Stream Open(string name, CancellationToken cancel);

    /// <summary>Stores a file atomically and durably.</summary>
    /// <param name="content">A seekable stream, which is left open.</param>
    void Put(string name, Stream content, CancellationToken cancel);

    /// <summary>Deletes a file. A missing file is not an error.</summary>
    /// <exception cref="DeleteRefusedException">The permission is missing.</exception>
    void Delete(string name, CancellationToken cancel);

    /// <summary>Removes the leftovers of interrupted writes that are older than the given time.</summary>
    /// <exception cref="DeleteRefusedException">The permission is missing.</exception>
    void RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancel);
}

/// <summary>
/// Thrown if permission to delete an archive file is denied. Operators may deliberately withhold that permission, so
/// that the cluster cannot destroy its own archive.
/// </summary>
internal sealed class DeleteRefusedException(string message) : IOException(message);
