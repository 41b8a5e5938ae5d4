using System.Text;
using Kvorum.Node;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// Records in the data directory which timeline (a cluster's folder in the archive) this node last wrote or read. After
/// a restart, this lets the node tell an archive whose volume is not mounted from a new, empty archive. Thread-safe.
/// </summary>
internal sealed class LastTimeline(string dataPath, string location)
{
    public const string FileName = "archive-timeline";

    private readonly Lock _lock = new();

    /// <returns>
    /// The name of the recorded timeline (a folder in the archive); null if none is recorded, or it was recorded for a
    /// different archive location.
    /// </returns>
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
