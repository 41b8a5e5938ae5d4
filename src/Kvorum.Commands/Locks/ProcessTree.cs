using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace Kvorum.Commands.Locks;

/// <summary>Finds and stops the descendants of a process.</summary>
internal static partial class ProcessTree
{
    /// <summary>A field index in /proc/PID/stat, counted after the parenthesized command name.</summary>
    private const int ParentField = 1;
    private const int StartTimeField = 19;

    private const int SigKill = 9;
    private const int SigTerm = 15;

    /// <summary>The interval for checking whether all processes have exited.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Lists a process followed by its running descendants; empty if it has exited.</summary>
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

    /// <summary>
    /// Sends SIGTERM to the listed processes, and SIGKILL after the grace period. Those that appear meanwhile, such as
    /// the programs of a shell's trap, get only SIGKILL.
    /// </summary>
    /// <param name="list">Returns the processes that still run.</param>
    public static async Task StopAsync(Func<IEnumerable<ProcessId>> list, TimeSpan grace)
    {
        var clock = Stopwatch.StartNew();
        for (var signal = SigTerm; ; signal = 0) // Signal 0 only tests for the process.
        {
            ProcessId[] running = [.. list()];
            if (running is [])
            {
                return;
            }

            foreach (var process in running)
            {
                _ = Signal(process.Id, clock.Elapsed >= grace ? SigKill : signal); // It may have just exited.
            }

            await Task.Delay(PollInterval).ConfigureAwait(false);
        }
    }

    public static void Terminate(int pid) => _ = Signal(pid, SigTerm);

    /// <summary>Whether the process is still running. A new process that reuses its id does not count.</summary>
    public static bool IsRunning(ProcessId process) => All().Any(one => one.Process == process);

    [LibraryImport("libc", EntryPoint = "kill")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Signal(int pid, int signal);

    private static IEnumerable<(ProcessId Process, int Parent)> All() => OperatingSystem.IsLinux()
        ? Directory.EnumerateDirectories("/proc")
            .Select(folder =>
                int.TryParse(Path.GetFileName(folder), CultureInfo.InvariantCulture, out var id) ? Read(id) : null)
            .OfType<(ProcessId, int)>()
        : AskPs();

    /// <summary>Lists the processes with ps, because macOS has no /proc.</summary>
    private static IEnumerable<(ProcessId Process, int Parent)> AskPs()
    {
        var ps = Process.RunAndCaptureText(
            "/bin/ps", ["-A", "-o", "pid=", "-o", "ppid=", "-o", "state=", "-o", "lstart="]);
        foreach (var line in ps.StandardOutput.Split('\n'))
        {
            if (line.Split(' ', 4, StringSplitOptions.RemoveEmptyEntries)
                is [var id, var parent, [not 'Z', ..], var startedAt])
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
                ? null // The process has exited, but has not been reaped yet.
                : (new ProcessId(id, fields[StartTimeField]), parent);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null; // The process has just exited.
        }
    }
}

/// <param name="StartedAt">The start time from the kernel, which distinguishes processes that reuse an id.</param>
internal readonly record struct ProcessId(int Id, string StartedAt);
