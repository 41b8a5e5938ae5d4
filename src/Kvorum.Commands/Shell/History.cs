using Kvorum.Storage;

namespace Kvorum.Commands.Shell;

/// <summary>The lines typed before, in a file of the user's own.</summary>
internal sealed class History
{
    /// <summary>More lines are not kept; the oldest go first.</summary>
    public const int LinesMax = 1_000;

    private readonly string? _path;
    private readonly List<string> _lines = [];

    private History(string? path) => _path = path;

    /// <summary>The oldest first.</summary>
    public IReadOnlyList<string> Lines => _lines;

    /// <summary>Why the file cannot be used; null while it can. The lines of this run are there either way.</summary>
    public string? Problem { get; private set; }

    /// <summary>Where it is by the rules for such files (XDG base directories); null without a home.</summary>
    public static string? UsualPath()
    {
        var state = Environment.GetEnvironmentVariable("XDG_STATE_HOME");
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        return state is not null && Path.IsPathFullyQualified(state) ? Path.Combine(state, "kvorum", "history")
            : home.Length > 0 ? Path.Combine(home, ".local", "state", "kvorum", "history")
            : null;
    }

    /// <param name="path">Null: only the lines of this run, in memory.</param>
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

    /// <summary>Keeps a line, in the file at once: the shell may end in any way.</summary>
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

            // A new file takes the place of the old one, so that whoever reads finds a whole one.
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
