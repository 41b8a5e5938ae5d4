using Kvorum.Commands.Serve;
using Kvorum.Kv;
using Kvorum.RocksDb;
using Kvorum.Storage;

namespace Kvorum.Commands.Archive;

/// <summary>A private directory for a replay, and the engine that holds its state. Disposing deletes both.</summary>
internal sealed class ReplayEngine : IDisposable
{
    private readonly string? _folder;
    private IEngine? _engine;

    /// <param name="path">The directory to create. An existing one, left by a killed run, is deleted first.</param>
    public ReplayEngine(string path, bool isOnDisk)
    {
        _folder = path;
        Dispose();
        new FileDisk().CreateDirectory(path);
        try
        {
            EngineChoice.EnsureInstalled(isOnDisk ? EngineKind.RocksDb : null);
            _engine = isOnDisk
                ? RocksEngine.Open(EngineChoice.PathIn(path), new RocksOptions(), new EngineIdentity(1, 1))
                : MemoryEngine.Create();
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    private ReplayEngine() => _engine = MemoryEngine.Create();

    public string Folder => _folder ?? throw new InvalidOperationException("A replay in memory has no directory.");

    public IEngine Engine => _engine ?? throw new ObjectDisposedException(nameof(ReplayEngine));

    /// <summary>
    /// Creates an engine in the temporary directory, or in memory, which needs no writable directory.
    /// </summary>
    public static ReplayEngine Temporary(bool isOnDisk)
    {
        try
        {
            return isOnDisk ? new(Path.Combine(Path.GetTempPath(), $"kvorum-replay-{Guid.NewGuid():N}"), true) : new();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandFailedException(
                ExitCode.Failed, $"--engine rocksdb: {e.Message} Set TMPDIR to a writable directory.");
        }
    }

    public void CloseEngine()
    {
        _engine?.Dispose();
        _engine = null;
    }

    public void Dispose()
    {
        CloseEngine();
        if (Directory.Exists(_folder))
        {
            Directory.Delete(_folder, recursive: true);
        }
    }
}
