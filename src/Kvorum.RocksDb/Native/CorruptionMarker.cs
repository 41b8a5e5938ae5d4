using Kvorum.Kv;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>
/// A marker file in the engine's directory that records detected corruption. Without it, a restarted engine would serve
/// requests until the corrupt block is read again.
/// </summary>
internal static class CorruptionMarker
{
    public const string Name = "DAMAGED";

    public static void Write(string path, string damage)
    {
        try
        {
            File.WriteAllText(Path.Combine(path, Name), damage);
            FileDisk.SyncName(Path.Combine(path, Name));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Ignore a failure to write the marker. The corruption is still reported, and will be detected again.
        }
    }

    /// <exception cref="EngineCorruptException">The marker exists. The message repeats the recorded error.</exception>
    public static void ThrowIfPresent(string path)
    {
        var marker = Path.Combine(path, Name);
        if (File.Exists(marker))
        {
            throw new EngineCorruptException($"In the engine's previous run: {File.ReadAllText(marker)}");
        }
    }
}
