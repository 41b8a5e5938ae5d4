using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;

namespace Kvorum.TestSupport;

/// <summary>A process of the kvorum binary. Disposing kills it and its descendants.</summary>
public sealed partial class KvorumProcess : IDisposable
{
    public const int SigHup = 1;
    public const int SigInt = 2;

    /// <summary>What Ctrl-C sends.</summary>
    public const int CtrlC = SigInt;
    public const int SigTerm = 15;
    public const int SigCont = 18;
    public const int SigStop = 19;

    private const int LinesMax = 500;

    private readonly Lock _lock = new();
    private readonly Queue<string> _errors = new();
    private readonly Queue<string> _output = new();
    private readonly Process _process;
    private Descendants? _descendants;

    private KvorumProcess(Process process)
    {
        _process = process;
        Pid = process.Id;
        process.OutputDataReceived += (_, line) => Keep(_output, line.Data);
        process.ErrorDataReceived += (_, line) => Keep(_errors, line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
    }

    /// <summary>The file named by KVORUM_PROGRAM, such as the native one, or the build beside this assembly.</summary>
    public static string Binary { get; } = Environment.GetEnvironmentVariable("KVORUM_PROGRAM") is [_, ..] named
        ? Path.GetFullPath(named)
        : BuiltProgram("kvorum");

    public static string Folder { get; } = Path.GetDirectoryName(Binary) ?? "/";

    /// <summary>For a process that lives for seconds, of which optimizing and spinning would take half.</summary>
    public static IReadOnlyDictionary<string, string> ShortLived { get; } =
        ((string[])["TC_CallCounting", "TieredPGO", "EnableWriteXorExecute", "ThreadPool_UnfairSemaphoreSpinLimit"])
        .ToDictionary(name => $"DOTNET_{name}", _ => "0");

    public int Pid { get; }

    public bool HasExited => _process.HasExited;

    public int ExitCode => _process.ExitCode;

    /// <summary>The last lines of stdout.</summary>
    public string Output => Joined(_output);

    /// <summary>The last lines of stderr.</summary>
    public string Errors => Joined(_errors);

    /// <summary>The path of a program beside this assembly. Windows adds no .exe to a name with a dot.</summary>
    public static string BuiltProgram(string name) =>
        Path.Combine(AppContext.BaseDirectory, OperatingSystem.IsWindows() ? $"{name}.exe" : name);

    public static KvorumProcess Start(params string[] arguments) => Start(Binary, arguments, new Dictionary<string, string>());

    /// <param name="program">The binary, or a program that runs it, such as strace.</param>
    /// <param name="environment">
    /// Added to an environment without any KVORUM_ variable but those that choose the engine: a whole run may be on the
    /// other one.
    /// </param>
    public static KvorumProcess Start(
        string program, IEnumerable<string> arguments, IReadOnlyDictionary<string, string> environment)
    {
        Campaign.CountProcess();
        var start = new ProcessStartInfo(program)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            StandardOutputEncoding = Encoding.UTF8,
            StandardErrorEncoding = Encoding.UTF8,
        };
        foreach (var argument in arguments)
        {
            start.ArgumentList.Add(argument);
        }

        foreach (var name in start.Environment.Keys.Where(IsForeign).ToArray())
        {
            start.Environment.Remove(name);
        }

        start.Environment["AWS_EC2_METADATA_DISABLED"] = "true";
        if (program == Binary && start.ArgumentList is ["serve", ..])
        {
            start.Environment["KVORUM_FIRST_NODE_WAIT"] = "0";
        }

        foreach (var (name, value) in ShortLived.Concat(environment))
        {
            start.Environment[name] = value;
        }

        return new KvorumProcess(CpuTimeAttribute.Start(start));
    }

    /// <summary>Runs a command that ends by itself.</summary>
    public static async Task<KvorumProcess> RunAsync(string[] arguments, byte[]? input = null)
    {
        var process = Start(arguments);
        await process.FeedAsync(input ?? []);
        await process.WaitForExitAsync(Wait.Usual);
        return process;
    }

    /// <summary>Writes to stdin and closes it.</summary>
    public async Task FeedAsync(byte[] input)
    {
        try
        {
            await _process.StandardInput.BaseStream.WriteAsync(input);
            _process.StandardInput.Close();
        }
        catch (IOException)
        {
            // It ended without reading; its exit code tells.
        }
    }

    private static bool IsForeign(string variable) => variable.StartsWith("OTEL_", StringComparison.Ordinal)
        || variable.StartsWith("AWS_", StringComparison.Ordinal)
        || (variable.StartsWith("KVORUM_", StringComparison.Ordinal)
            && !variable.StartsWith("KVORUM_ENGINE", StringComparison.Ordinal));

    /// <summary>For a process that is not a child. Nobody may collect an orphan, which then stays a zombie.</summary>
    public static bool HasEnded(int pid)
    {
        try
        {
            using var process = Process.GetProcessById(pid);
            return OperatingSystem.IsLinux()
                ? File.ReadLines($"/proc/{pid}/status")
                    .Count(line => line is "State:\tZ (zombie)" or "Threads:\t1") == 2
                : process.HasExited;
        }
        catch (Exception e) when (e is ArgumentException or IOException)
        {
            return true;
        }
    }

    public static bool IsIgnored(int signal)
    {
        var status = File.ReadLines("/proc/self/status");
        var line = status.First(line => line.StartsWith("SigIgn:", StringComparison.Ordinal));
        var mask = ulong.Parse(line.AsSpan(7).Trim(), System.Globalization.NumberStyles.HexNumber, null);
        return (mask & (1UL << (signal - 1))) != 0;
    }

    public void Signal(int signal)
    {
        Assert.SkipUnless(
            OperatingSystem.IsLinux() || (OperatingSystem.IsMacOS() && signal <= SigTerm), "Needs Linux's signals.");
        _ = _process.Signal((PosixSignal)signal); // False if it has exited.
    }

    /// <summary>kill -9, and waits until the kernel has taken the process away.</summary>
    public void Kill()
    {
        if (!_process.HasExited)
        {
            _descendants = Descendants.OfStopped(Pid);
            _process.Kill();
            _process.WaitForExit();
        }
    }

    public async Task<int> WaitForExitAsync(TimeSpan limit)
    {
        using var limited = new CancellationTokenSource(limit);
        try
        {
            await _process.WaitForExitAsync(limited.Token); // Also waits for the end of both outputs.
        }
        catch (OperationCanceledException)
        {
            throw new TimeoutException($"Pid {Pid} still runs after {limit.TotalSeconds:0.0} s. Its stderr:\n{Errors}");
        }

        return ExitCode;
    }

    public void Dispose()
    {
        Kill();
        _descendants?.Kill();
        _process.Dispose();
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial int SendSignal(int pid, int signal);

    private void Keep(Queue<string> lines, string? line)
    {
        lock (_lock)
        {
            if (line is not null)
            {
                lines.Enqueue(line);
            }

            while (lines.Count > LinesMax)
            {
                lines.Dequeue();
            }
        }
    }

    private string Joined(Queue<string> lines)
    {
        lock (_lock)
        {
            return string.Join('\n', lines);
        }
    }
}
