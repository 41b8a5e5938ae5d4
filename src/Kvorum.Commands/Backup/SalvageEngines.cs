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
    public IEngine OpenCopy()
    {
        var copy = Directory.CreateDirectory(NextPath()).FullName;
        var files = RocksDirectory.FilesOf(source);
        foreach (var file in files.Where(file => HoldsData(Path.GetFileName(file))))
        {
            cancel.ThrowIfCancellationRequested();
            Copy(file, Path.Combine(copy, Path.GetFileName(file)));
        }

        return files.Count == 0 || HasManifest(copy)
            ? RocksEngine.Open(copy, new RocksOptions())
            : throw new EngineCorruptException($"{source} has no manifest.");
    }

    /// <summary>
    /// Whether a file must be copied. The marker file that records earlier corruption is not copied, because the
    /// salvage reads all rows and so detects any relevant damage again.
    /// </summary>
    private static bool HoldsData(string name) => name == Current
        || name.StartsWith("MANIFEST-", StringComparison.Ordinal) || name.EndsWith(".sst", StringComparison.Ordinal);

    /// <summary>
    /// Whether the manifest exists. Without it, RocksDB would create an empty database or report a misleading I/O
    /// error.
    /// </summary>
    private static bool HasManifest(string path) =>
        new FileInfo(Path.Combine(path, Current)) is { Exists: true, Length: < 256 } current
        && File.Exists(Path.Combine(path, File.ReadAllText(current.FullName).TrimEnd('\n')));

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

    private string NextPath() => Path.Combine(scratchPath, $"{EngineChoice.DirectoryName}-{++_opened}");
}
