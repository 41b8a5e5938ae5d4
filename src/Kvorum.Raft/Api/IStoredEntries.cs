namespace Kvorum.Raft;

/// <summary>Log entries that are read from disk on demand.</summary>
public interface IStoredEntries : IReadOnlyList<LogEntry>
{
    /// <summary>
    /// The entries from position <paramref name="first"/> on, read through one buffer. Each payload is valid only until
    /// the next entry is requested.
    /// </summary>
    IEnumerable<LogEntry> Scan(int first);
}
