using System.Text;
using Kvorum.Node;

namespace Kvorum.Server.Archive;

/// <summary>
/// The timeline that this node last wrote or read, kept in its data directory. After a restart it tells an archive
/// that is not mounted from one that is new. Thread-safe.
/// </summary>
internal sealed class LastTimeline(string dataPath, string location)
{
    public const string FileName = "archive-timeline";

    private readonly Lock _lock = new();

    /// <returns>Null if there is none, or it was at another location.</returns>
    public string? Read()
    {
        lock (_lock)
        {
            return DirectoryNote.Read(dataPath, FileName) is { } bytes
                && Encoding.UTF8.GetString(bytes).Split('\n', 2) is [var name, var rest] && rest == $"{location}\n"
                    ? name
                    : null;
        }
    }

    public void Save(Timeline timeline)
    {
        lock (_lock)
        {
            try
            {
                if (Read() != timeline.Name)
                {
                    DirectoryNote.Save(dataPath, FileName, Encoding.UTF8.GetBytes($"{timeline.Name}\n{location}\n"));
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // A full data disk has its own finding, and must not stop the archive.
            }
        }
    }
}
