using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Kvorum.Benchmarks;

/// <summary>Finds, runs and pauses programs. One that keeps running belongs to a <see cref="Workspace"/>.</summary>
internal static class Programs
{
    public const string Etcd = "etcd";

    /// <summary>KVORUM_BINARY, or the build beside this assembly.</summary>
    public static string Built => KvorumOr(Path.Combine(AppContext.BaseDirectory, "kvorum"));

    /// <summary>KVORUM_BINARY, or the native program in out/.</summary>
    public static string Published => KvorumOr("out/kvorum");

    /// <summary>Returns the standard output, or throws unless the exit code is 0.</summary>
    public static string Run(string program, string arguments)
    {
        using var process = Start(new(program, arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { ["ETCDCTL_API"] = "3" },
        });
        var errors = process.StandardError.ReadToEndAsync();
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        return process.ExitCode == 0 ? output : throw new IOException($"{program} {arguments}: {errors.Result}");
    }

    public static Process Start(ProcessStartInfo start)
    {
        start.Environment.Remove("KVORUM_BINARY"); // A node would warn of an unknown setting.
        return Process.Start(start) ?? throw new IOException($"{start.FileName} did not start.");
    }

    /// <summary>Sends Linux's SIGSTOP or SIGCONT.</summary>
    public static void SetPaused(this Process process, bool isPaused) => _ = Signal(process.Id, isPaused ? 19 : 18);

    /// <summary>Sends SIGTERM.</summary>
    public static void Terminate(this Process process) => _ = Signal(process.Id, 15);

    public static TimeSpan CpuTime(this Process process)
    {
        process.Refresh();
        return process.TotalProcessorTime;
    }

    private static string KvorumOr(string fallback) =>
        Path.GetFullPath(Environment.GetEnvironmentVariable("KVORUM_BINARY") ?? fallback);

    [DllImport("libc", EntryPoint = "kill")]
    private static extern int Signal(int process, int signal);
}
