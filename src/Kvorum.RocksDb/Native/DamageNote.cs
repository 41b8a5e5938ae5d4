using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// What damage was found while the engine ran, in its directory: opened again it would serve until somebody reads the
/// same block once more.
/// </summary>
internal static class DamageNote
{
    public const string Name = "DAMAGED";

    public static void Write(string path, string damage)
    {
        try
        {
            File.WriteAllText(Path.Combine(path, Name), damage);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The disk is what is broken. The damage itself is told all the same, and found again.
        }
    }

    /// <exception cref="EngineCorruptException">There is a note; the message is what was said then.</exception>
    public static void Refuse(string path)
    {
        var note = Path.Combine(path, Name);
        if (File.Exists(note))
        {
            throw new EngineCorruptException($"In the engine's previous run: {File.ReadAllText(note)}");
        }
    }
}
