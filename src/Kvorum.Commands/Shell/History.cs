using Kvorum.Storage;

namespace Kvorum.Commands.Shell;

/// <summary>The shell's command history, saved in a file that only the user can read.</summary>
internal sealed class History
{
    /// <summary>The maximum number of lines. The oldest are dropped first.</summary>
    public const int LinesMax = 1_000;

    private readonly string? _path;
    private readonly List<string> _lines = [];

    private History(string? path) => _path = path;

    /// <summary>The saved lines, oldest first.</summary>
    public IReadOnlyList<string> Lines => _lines;

    /// <summary>The error that made the file unusable, or null. The history then continues in memory.</summary>
    public string? Problem { get; private set; }

    /// <summary>
    /// The default path, according to the XDG base directory specification; null if there is no home directory.
    /// </summary>
    public static string? DefaultPath()
    {
        var state = Environment.GetEnvironmentVariable("XDG_STATE_HOME");
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        return state is not null && Path.IsPathFullyQualified(state) ? Path.Combine(state, "kvorum", "history")
            : home.Length > 0 ? Path.Combine(home, ".local", "state", "kvorum", "history")
            : null;
    }

    /// <param name="path">The history file; null to keep the history only in memory.</param>
    public static History Open(string? path)
    {
        var history = new History(path);
        history.Try(path =>
        {
            if (File.Exists(path))
            {
                history._lines.AddRange(File.ReadLines(path).TakeLast(LinesMax));
            }
        });
        return history;
    }

    /// <summary>Adds a line and saves it immediately, in case the shell is killed.</summary>
    public void Add(string line)
    {
        if (line.Length == 0 || (_lines.Count > 0 && _lines[^1] == line))
        {
            return;
        }

        _lines.Add(line);
        if (_lines.Count > LinesMax)
        {
            _lines.RemoveAt(0);
        }

        Try(path =>
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path) ?? ".");
            if (!File.Exists(path) || File.ReadLines(path).Count() < LinesMax)
            {
                Write(path, FileMode.Append, [line]);
                return;
            }

            // Replace the file atomically, so that other shells never read a partial one.
            var fresh = $"{path}.{Environment.ProcessId}";
            Write(fresh, FileMode.Create, [.. File.ReadLines(path).TakeLast(LinesMax - 1), line]);
            File.Move(fresh, path, overwrite: true);
        });
    }

    private static void Write(string path, FileMode mode, string[] lines)
    {
        using var writer = new StreamWriter(OwnerOnly.Open(path, mode, FileAccess.Write, FileShare.ReadWrite));
        foreach (var line in lines)
        {
            writer.WriteLine(line);
        }
    }

    private void Try(Action<string> use)
    {
        if (_path is null || Problem is not null)
        {
            return;
        }

        try
        {
            use(_path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Problem = $"Cannot save the history: {e.Message}";
        }
    }
}
