using Kvorum.Commands.Serve;
using Kvorum.Kv;
using Kvorum.RocksDb;
using Kvorum.Storage;

namespace Kvorum.Commands.Backup;

/// <summary>
/// Opens the storage engines that are used to salvage a node's data, in a scratch directory. The node's database is
/// first copied there, because RocksDB writes to every database that it opens.
/// </summary>
/// <param name="source">The node's engine directory. It does not exist if the node uses the in-memory engine.</param>
internal sealed class SalvageEngines(string source, string scratchPath, CancellationToken cancel)
{
    /// <summary>
    /// The RocksDB file that holds the name of the current manifest. The manifest lists the database's SST files.
    /// </summary>
    private const string Current = "CURRENT";

    private int _opened;

    public bool IsOnDisk { get; } = Directory.Exists(source);

    public IEngine OpenEmpty() => IsOnDisk ? RocksEngine.Open(NextPath(), new RocksOptions()) : MemoryEngine.Create();

    /// <exception cref="EngineCorruptException">The node's engine is damaged.</exception>
    public IEngine OpenCopy(Action<string> reportDamage)
    {
        var copy = Directory.CreateDirectory(NextPath()).FullName;
        var files = RocksDirectory.FilesOf(source);
        foreach (var file in files.Where(file => HoldsData(Path.GetFileName(file))))
        {
            cancel.ThrowIfCancellationRequested();
            Copy(file, Path.Combine(copy, Path.GetFileName(file)));
        }

        if (files.Count > 0)
        {
            var manifest = ManifestIn(copy) ?? throw new EngineCorruptException($"{source} has no manifest.");
            DropTornEnd(manifest, reportDamage);
        }

        return RocksEngine.Open(copy, new RocksOptions());
    }

    /// <summary>
    /// Whether a file must be copied. The marker file that records earlier corruption is not copied, because the
    /// salvage reads all rows and so detects any relevant damage again.
    /// </summary>
    private static bool HoldsData(string name) => name == Current
        || name.StartsWith("MANIFEST-", StringComparison.Ordinal) || name.EndsWith(".sst", StringComparison.Ordinal);

    /// <summary>
    /// Returns the current manifest's path, or null. Without one, RocksDB would create an empty database or report a
    /// misleading I/O error.
    /// </summary>
    private static string? ManifestIn(string path) =>
        new FileInfo(Path.Combine(path, Current)) is { Exists: true, Length: < 256 } current
            ? Directory.GetFiles(path, "MANIFEST-*")
                .FirstOrDefault(file => Path.GetFileName(file) == File.ReadAllText(current.FullName).TrimEnd('\n'))
            : null;

    /// <summary>
    /// Copies a file. It avoids <c>File.Copy</c>, which would preserve a read-only file mode, and whose errors do not
    /// show whether the source or the destination disk failed.
    /// </summary>
    private static void Copy(string from, string to)
    {
        using var input = new ReadOnlyDisk().Open(from, create: false);
        using var output = File.Create(to);
        var buffer = new byte[1 << 20];
        while (Read(output.Position) is > 0 and var count)
        {
            output.Write(buffer, 0, count);
        }

        int Read(long offset)
        {
            try
            {
                return input.Read(buffer, offset);
            }
            catch (IOException e) when (DiskErrors.IsUnreadable(e))
            {
                throw new EngineCorruptException(e.Message);
            }
        }
    }

    /// <summary>
    /// Truncates the copied manifest after its intact records, which takes the engine back to an earlier state. Never
    /// do this to the node's own file: a synced record that was damaged later looks like a torn one, and RocksDB
    /// deletes the SST files that no record lists.
    /// </summary>
    private void DropTornEnd(string manifest, Action<string> reportDamage)
    {
        using var file = File.Open(manifest, FileMode.Open);
        var intact = RocksManifest.IntactBytesOf(file);
        if (intact > 0 && intact < file.Length)
        {
            reportDamage(
                $"{Path.Combine(source, Path.GetFileName(manifest))} has a torn or damaged record at offset {intact}. "
                + $"Dropped the last {file.Length - intact} bytes from a copy of that file.");
            file.SetLength(intact);
        }
    }

    private string NextPath() => Path.Combine(scratchPath, $"{EngineChoice.DirectoryName}-{++_opened}");
}
