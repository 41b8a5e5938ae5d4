using System.Diagnostics;
using System.Globalization;

namespace Kvorum.Commands.Locks;

/// <summary>
/// A process and all it has started, and they in turn: a shell dies of a signal at once, and what it ran lives on.
/// </summary>
internal static class ProcessFamily
{
    /// <summary>Fields of /proc/PID/stat behind the name in parentheses.</summary>
    private const int ParentField = 1;
    private const int StartTimeField = 19;

    /// <summary>Who runs now, the process itself first. Empty when it has ended.</summary>
    public static IReadOnlyList<ProcessId> Of(int pid)
    {
        var all = All().ToList();
        var family = all.Where(one => one.Process.Id == pid).Select(one => one.Process).ToList();
        for (var i = 0; i < family.Count; i++)
        {
            family.AddRange(all.Where(one => one.Parent == family[i].Id).Select(one => one.Process));
        }

        return family;
    }

    /// <summary>It still runs, and is not another one that got its id.</summary>
    public static bool IsRunning(ProcessId process) => OperatingSystem.IsLinux()
        ? Read(process.Id) is { } found && found.Process == process
        : All().Any(one => one.Process == process);

    private static IEnumerable<(ProcessId Process, int Parent)> All() => OperatingSystem.IsLinux()
        ? Directory.EnumerateDirectories("/proc")
            .Select(folder =>
                int.TryParse(Path.GetFileName(folder), CultureInfo.InvariantCulture, out var id) ? Read(id) : null)
            .OfType<(ProcessId, int)>()
        : AskPs();

    /// <summary>macOS has no /proc.</summary>
    private static IEnumerable<(ProcessId Process, int Parent)> AskPs()
    {
        var start = new ProcessStartInfo("/bin/ps", "-A -o pid= -o ppid= -o state= -o lstart=")
        {
            RedirectStandardOutput = true,
        };
        using var ps = Process.Start(start) ?? throw new InvalidOperationException("/bin/ps did not start.");
        while (ps.StandardOutput.ReadLine()?.Split(' ', 4, StringSplitOptions.RemoveEmptyEntries)
            is [var id, var parent, var state, var startedAt])
        {
            if (state[0] != 'Z')
            {
                yield return (new(int.Parse(id, CultureInfo.InvariantCulture), startedAt),
                    int.Parse(parent, CultureInfo.InvariantCulture));
            }
        }
    }

    private static (ProcessId Process, int Parent)? Read(int id)
    {
        try
        {
            var stat = File.ReadAllText($"/proc/{id}/stat");
            var fields = stat[(stat.LastIndexOf(')') + 2)..].Split(' ');
            var parent = int.Parse(fields[ParentField], CultureInfo.InvariantCulture);
            return fields[0] is "Z" or "X"
                ? null // Ended; only its parent has not looked yet.
                : (new ProcessId(id, fields[StartTimeField]), parent);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null; // It has just ended.
        }
    }
}

/// <param name="StartedAt">As the kernel tells it: with the id it is one process and no other.</param>
internal readonly record struct ProcessId(int Id, string StartedAt);
