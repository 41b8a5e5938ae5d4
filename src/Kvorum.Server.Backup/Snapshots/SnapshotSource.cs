using System.Formats.Tar;
using System.IO.Compression;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// Opens a backup (a file, pipe, archive or etcd data directory) as a seekable database file. Pipes and archives are
/// copied to unlinked files in <paramref name="scratchPath"/>, which disappear however the process ends. The source is
/// never modified.
/// </summary>
internal sealed class SnapshotSource(string path, string scratchPath, CancellationToken cancel)
{
    public const string StandardInput = "-";

    /// <summary>The size limit for unpacked data: eight times the largest database that etcd recommends.</summary>
    private const long UnpackedBytesMax = 64L << 30;

    /// <summary>The maximum nesting of archive formats; a .tar.gz has two layers.</summary>
    private const int LayersMax = 3;

    /// <summary>The maximum number of node metadata files to track while reading an archive; a node has two.</summary>
    private const int MetadataFilesMax = 1_024;

    private const string NodeDirectory = "a data directory of Kvorum. Start it with 'kvorum serve'; 'kvorum snapshot "
        + "save' backs it up. If it cannot start, use 'kvorum snapshot salvage'.";

    /// <exception cref="IOException">The source cannot be read, or there is no space to unpack it.</exception>
    /// <exception cref="InvalidDataException">It is damaged, or does not hold exactly one snapshot.</exception>
    public FileStream Open()
    {
        // Open the input on another thread, so that the wait can be cancelled. Opening a named pipe blocks until it has
        // a writer.
        var input = Wait(Task.Run(OpenInput, cancel));
        if (input is not FileStream { CanSeek: true } file)
        {
            using (input)
            {
                file = Spool([], input);
            }
        }

        try
        {
            for (var layer = 0; layer < LayersMax && Unpack(file) is { } inner; layer++)
            {
                file.Dispose();
                file = inner;
            }

            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Opens a file without unpacking it.</summary>
    /// <exception cref="IOException">It cannot be read, or etcd has it open.</exception>
    public static FileStream OpenFile(string database)
    {
        try
        {
            return new FileStream(database, FileMode.Open, FileAccess.Read, FileShare.Read, bufferSize: 0);
        }
        catch (IOException e) when (DiskErrors.IsLocked(e))
        {
            throw new IOException(
                $"{database} is locked, probably by a running etcd. Stop it, or use 'etcdctl snapshot save'.", e);
        }
    }

    /// <summary>
    /// If a Kvorum node has converted this etcd database (member/snap/db) in place, returns that node's data directory,
    /// which holds all later writes. Otherwise returns null.
    /// </summary>
    private static string? ConverterOf(string database) =>
        new FileInfo(database) is { Name: "db", Directory: { Name: "snap", Parent: { Name: "member" } member } }
        && member.Parent?.FullName is { } node && DataPathCheck.IsConverted(node) && DataPathCheck.HoldsNode(node)
        && !HasEtcdRun(Path.Combine(member.FullName, "wal"))
            ? node
            : null;

    private static bool HasEtcdRun(string log) =>
        Directory.Exists(log) && Directory.EnumerateFiles(log, "*.wal").Any() && RestoredLog.Read(log) is null;

    /// <summary>
    /// Whether a database file found in an archive lies inside a Kvorum node's data directory. Such a file holds only
    /// the state that the node started from, and lacks the node's later writes. The result is false for an etcd
    /// database (member/snap/db) that the node has not converted yet.
    /// </summary>
    /// <param name="metadataFiles">
    /// The paths of the archive's entries named member.json, identity or etcd-restore.
    /// </param>
    private static bool IsOutdated(string database, HashSet<string> metadataFiles) => metadataFiles
        .Where(metadataFile => metadataFile.EndsWith($"/{DataPathCheck.MemberFileName}", StringComparison.Ordinal))
        .Select(metadataFile => metadataFile[..^DataPathCheck.MemberFileName.Length])
        .Any(node => database.StartsWith(node, StringComparison.Ordinal) && metadataFiles.Contains($"{node}identity")
            && (database != $"{node}member/snap/db"
                || metadataFiles.Contains(node + DataPathCheck.EtcdRestoreFileName)));

    /// <summary>Normalizes an archive entry's name to the form /a/b.</summary>
    private static string Normalize(string name) =>
        string.Concat(name.Split('/', '\\').Where(part => part is not ("" or ".")).Select(part => $"/{part}"));

    private static IEnumerable<(string Name, Stream Content)> ZipEntries(Stream file)
    {
        using var archive = new ZipArchive(file, ZipArchiveMode.Read, leaveOpen: true);
        foreach (var entry in archive.Entries)
        {
            using var content = entry.Open();
            yield return (entry.FullName, content);
        }
    }

    private static IEnumerable<(string Name, Stream Content)> TarEntries(Stream file)
    {
        using var archive = new TarReader(file, leaveOpen: true);
        while (archive.GetNextEntry() is { } entry)
        {
            yield return (entry.Name, entry.DataStream ?? Stream.Null);
        }
    }

    private Stream OpenInput()
    {
        if (path == StandardInput)
        {
            return Console.OpenStandardInput();
        }

        var database = Directory.Exists(path) ? DataPathCheck.EtcdDatabaseIn(path) : path;
        if (database is null)
        {
            // List the directory before reporting the error below. If only etcd's user may read the directory, the
            // listing throws a permission error, which is more helpful.
            var isEmpty = !Directory.EnumerateFileSystemEntries(path).Any();
            throw new InvalidDataException(
                $"{path}: expected a snapshot or a data directory of etcd, found " + (DataPathCheck.HoldsNode(path)
                    ? NodeDirectory
                    : isEmpty ? "an empty directory." : "a directory without member/snap/db."));
        }

        return (ConverterOf(database) ?? ConverterOf(RealPath.Of(database))) is { } node
            ? throw new InvalidDataException(
                $"{database} is only what a node began with, and lacks all its writes. {node} is {NodeDirectory}")
            : OpenFile(database);
    }

    /// <returns>Null if the file is not an archive.</returns>
    private FileStream? Unpack(FileStream file)
    {
        var head = SnapshotFormat.HeadOf(file);
        try
        {
            if (SnapshotFormat.IsGzip(head))
            {
                using var content = new GZipStream(file, CompressionMode.Decompress, leaveOpen: true);
                return Spool([], content);
            }

            return SnapshotFormat.IsZip(head) ? OnlyDatabase(ZipEntries(file))
                : SnapshotFormat.IsTar(head) ? OnlyDatabase(TarEntries(file))
                : null;
        }
        catch (Exception e) when (e is InvalidDataException or EndOfStreamException or NotSupportedException
            or FormatException or OverflowException or ArgumentException or InvalidOperationException)
        {
            // Use our own text for gzip, because .NET reports every gzip error as an unsupported compression method.
            var reason = SnapshotFormat.IsGzip(head) ? "its gzip data is damaged." : e.Message;
            throw new InvalidDataException($"{path} cannot be unpacked: {reason}", e);
        }
    }

    private FileStream OnlyDatabase(IEnumerable<(string Name, Stream Content)> entries)
    {
        (string Name, FileStream File)? found = null;
        try
        {
            var head = new byte[SnapshotFormat.HeadBytes];
            var metadataFiles = new HashSet<string>();
            foreach (var (name, content) in entries)
            {
                if (name.Split('/', '\\')[^1] is DataPathCheck.MemberFileName or DataPathCheck.EtcdRestoreFileName
                        or "identity"
                    && metadataFiles.Count < MetadataFilesMax)
                {
                    metadataFiles.Add(Normalize(name));
                }

                var count = content.ReadAtLeast(head, head.Length, throwOnEndOfStream: false);
                if (SnapshotFormat.IsDatabase(head.AsSpan(0, count)))
                {
                    found = found is { } first
                        ? throw new InvalidDataException(
                            $"expected one snapshot in the archive, found {UserInputText.Quote(first.Name)} and "
                            + $"{UserInputText.Quote(name)}. Extract the one to restore.")
                        : (name, Spool(head.AsSpan(0, count), content));
                }
            }

            if (found is { } only ? IsOutdated(Normalize(only.Name), metadataFiles) : metadataFiles.Count > 0)
            {
                throw new InvalidDataException(
                    $"expected a snapshot in the archive, found {NodeDirectory} Unpack it first."
                    + (found is null
                    ? ""
                    : $" {UserInputText.Quote(found.Value.Name)} lacks the node's later writes."));
            }

            return found?.File ?? throw new InvalidDataException("expected a snapshot in the archive, found none.");
        }
        catch
        {
            found?.File.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Copies a stream to a temporary file. If it is neither a database nor an archive, only its first bytes are
    /// copied, which suffice to refuse it and to say what it is.
    /// </summary>
    private FileStream Spool(ReadOnlySpan<byte> head, Stream rest)
    {
        var scratch = Path.Combine(scratchPath, $".kvorum-unpack-{Guid.NewGuid():N}");
        var file = OwnerOnly.Open(scratch, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.Delete);
        try
        {
            File.Delete(scratch);
            file.Write(head);
            var buffer = new byte[1 << 20];
            var first = buffer.AsMemory(0, BoltReader.MetaEndMax);
            var read = Wait(rest.ReadAtLeastAsync(first, first.Length, throwOnEndOfStream: false, cancel).AsTask());
            file.Write(buffer, 0, read);
            file.Flush();
            var isWanted = BoltReader.HasMeta(file) || SnapshotFormat.IsArchive(SnapshotFormat.HeadOf(file));
            while (isWanted && Wait(rest.ReadAsync(buffer, 0, buffer.Length, cancel)) is > 0 and var count)
            {
                file.Write(buffer, 0, count);
                if (file.Position > UnpackedBytesMax)
                {
                    throw new IOException(
                        $"{path}: expected at most {UnpackedBytesMax} bytes from a pipe or an archive, found more.");
                }
            }

            file.Position = 0;
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Waits for the task or for cancellation. A system call that blocks on a pipe cannot be cancelled, so it is
    /// abandoned.
    /// </summary>
    private T Wait<T>(Task<T> call) => call.WaitAsync(cancel).GetAwaiter().GetResult();
}
