using System.CommandLine;
using Kvorum.Server.Hosting.Dashboard;

namespace Kvorum.Commands.Lab;

/// <summary>'kvorum lab export': writes the dashboard's recorded tours as a static website.</summary>
internal static class LabExportCommand
{
    public static Command Create()
    {
        var directory = new Argument<string>("DIR")
        {
            Description = "Directory for index.html and its files; an earlier export is replaced.",
        };
        var command = new Command("export", "Write the recorded tours as static files.") { directory };
        command.SetAction(parsed =>
        {
            var page = Write(PathArgument.Read("DIR", parsed.GetRequiredValue(directory)));
            Console.WriteLine($"Open {page} in a browser.");
            return ExitCode.Done;
        });
        return command;
    }

    private static bool IsExport(string page) => new FileInfo(page) is { Exists: true, Length: < 1 << 20 }
        && File.ReadAllText(page).Contains($"src=\"./{StaticSite.RecordingsName}\"", StringComparison.Ordinal);

    /// <returns>The full path of the page.</returns>
    private static string Write(string directory)
    {
        try
        {
            var files = StaticSite.Files();
            if (!IsExport(Path.Combine(directory, Bundle.PageName))
                && files.Keys.FirstOrDefault(name => Path.Exists(Path.Combine(directory, name))) is { } foreign)
            {
                throw new UsageException(
                    $"DIR: expected a new directory or an earlier export, found another {foreign} in '{directory}'.");
            }

            Directory.CreateDirectory(directory);
            foreach (var (name, bytes) in files)
            {
                File.WriteAllBytes(Path.Combine(directory, name), bytes.Span);
            }

            return Path.GetFullPath(Path.Combine(directory, Bundle.PageName));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new UsageException($"DIR: expected a writable directory, found '{directory}': {e.Message}");
        }
    }
}
