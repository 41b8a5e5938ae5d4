using Kvorum.Commands.Shell;

namespace Kvorum.Commands.Tests.Shell;

/// <summary>The file of earlier lines.</summary>
public sealed class HistoryTests
{
    [Fact]
    public void Lines_come_back_in_a_file_only_its_owner_reads()
    {
        using var directory = new TemporaryDirectory();
        var path = Path.Combine(directory.Path, "kvorum", "history");
        var history = History.Open(path);
        Assert.Empty(history.Lines);
        history.Add("get a");
        history.Add("get a");
        history.Add("");
        history.Add("insert k \"never ends");
        Assert.Null(history.Problem);
        Assert.Equal(["get a", "insert k \"never ends"], History.Open(path).Lines);
        if (!OperatingSystem.IsWindows())
        {
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));
        }
    }

    [Fact]
    public void No_more_than_a_thousand_lines_are_kept_and_those_of_another_shell_stay()
    {
        using var directory = new TemporaryDirectory();
        var path = directory.At("history");
        var (one, other) = (History.Open(path), History.Open(path));
        for (var i = 0; i < History.LinesMax; i++)
        {
            one.Add($"get {i}");
        }

        other.Add("from the other");
        one.Add("last");
        var lines = File.ReadAllLines(path);
        Assert.Equal(History.LinesMax, lines.Length);
        Assert.Equal("get 2", lines[0]);
        Assert.Equal(["from the other", "last"], lines[^2..]);
        Assert.Equal(History.LinesMax, one.Lines.Count);
    }

    [Fact]
    public void Without_a_place_for_the_file_the_lines_of_this_run_are_there()
    {
        using var directory = new TemporaryDirectory();
        File.WriteAllText(directory.At("file"), "");
        var history = History.Open(Path.Combine(directory.At("file"), "history")); // A file is no folder.
        history.Add("get a");
        Assert.Equal(["get a"], history.Lines);
        Assert.NotNull(history.Problem);

        var none = History.Open(null);
        none.Add("get a");
        Assert.Equal(["get a"], none.Lines);
        Assert.Null(none.Problem);
    }
}
