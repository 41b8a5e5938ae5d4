using System.Text;
using Kvorum.Node;

namespace Kvorum.Server.Archive;

/// <summary>
/// Stores in the data directory which timeline (a cluster's folder in the archive) this node last wrote or read. After
/// a restart, this distinguishes an unmounted archive from a new one. Thread-safe.
/// </summary>
internal sealed class LastTimeline(string dataPath, string location)
{
    public const string FileName = "archive-timeline";

    private readonly Lock _lock = new();

    /// <returns>The stored timeline's name; null if there is none, or it was in another archive location.</returns>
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
                // A full data disk is reported elsewhere, and must not stop archiving.
            }
        }
    }
}
