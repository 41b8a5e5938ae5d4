using System.Diagnostics;

namespace Kvorum.TestSupport;

/// <summary>Finds and runs installed programs. For one that keeps running, use <see cref="KvorumProcess"/>.</summary>
public static class Tool
{
    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(10); // A restore may download on a slow line.

    /// <summary>An option for a build. It shares a compiler server only under eng/steps.sh, which stops that.</summary>
    public static string CompilerServer { get; } =
        $"-p:UseSharedCompilation={Environment.GetEnvironmentVariable("SharedCompilationId") is not null}";

    /// <summary>The path of an installed program, or null.</summary>
    public static string? Find(string program)
    {
        Campaign.Require($"needs {program}");
        var folders = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator);
        return folders.Concat(["/usr/sbin", "/sbin"]).Select(folder => Path.Combine(folder, program))
            .FirstOrDefault(File.Exists);
    }

    /// <summary>The path of an installed program; or skips the test, naming <paramref name="source"/>.</summary>
    public static string Require(string program, string source)
    {
        var path = Find(program);
        Assert.SkipWhen(path is null, $"{program} is not installed ({source}).");
        return path;
    }

    /// <summary>The path of etcd, etcdctl or etcdutl 3.5, which eng/tools.sh unpacks; or skips the test.</summary>
    public static string OfEtcd35(string program)
    {
        Campaign.Require($"needs {program}");
        var folder = Environment.GetEnvironmentVariable("KVORUM_TEST_ETCD35");
        Assert.SkipWhen(folder is null, "KVORUM_TEST_ETCD35 does not name a folder with the programs of etcd 3.5.");
        return Path.Combine(folder, program);
    }

    public static Task<string> DotnetAsync(string folder, params string[] arguments) =>
        RunAsync("dotnet", folder, arguments);

    /// <summary>Stdout followed by stderr. Throws, with both, unless the exit code is 0.</summary>
    public static async Task<string> RunAsync(string program, string folder, params string[] arguments)
    {
        using var process = Start(program, folder, arguments);
        var (code, output) = await FinishAsync(process, Limit);
        return code == 0
            ? output
            : throw new InvalidOperationException($"{program} {string.Join(' ', arguments)}:\n{output}");
    }

    /// <summary>
    /// The exit code and the trimmed output of a program run in the repository's root. The output goes to a file: a
    /// process that it leaves behind, like a node or a container's monitor, would hold a pipe open.
    /// </summary>
    /// <exception cref="TimeoutException">It ran for longer than <paramref name="limit"/> and was killed.</exception>
    public static async Task<(int Code, string Output)> TryRunAsync(
        TimeSpan limit,
        string program,
        IEnumerable<string> arguments,
        IReadOnlyDictionary<string, string>? environment = null)
    {
        using var directory = new TemporaryDirectory();
        var output = directory.At("output");
        string[] redirected = ["-c", $"exec \"$@\" < /dev/null > '{output}' 2>&1", "sh", program, .. arguments];
        using var process = Start("sh", Repository.Root, redirected, environment ?? new Dictionary<string, string>());
        try
        {
            return ((await FinishAsync(process, limit)).Code, (await File.ReadAllTextAsync(output)).Trim());
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message}\n{await File.ReadAllTextAsync(output)}", e);
        }
    }

    /// <summary>Starts a program with redirected streams; 'dotnet' leaves no build server behind.</summary>
    public static Process Start(string program, string folder, params string[] arguments) =>
        Start(program, folder, arguments, new Dictionary<string, string>
        {
            ["DOTNET_CLI_USE_MSBUILD_SERVER"] = "0",
            ["MSBUILDDISABLENODEREUSE"] = "1",
            ["DOTNET_NOLOGO"] = "1",
            ["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1",
        });

    public static Process Start(
        string program, string folder, string[] arguments, IReadOnlyDictionary<string, string> environment)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = folder,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
        }

        return CpuTimeAttribute.Start(start);
    }

    /// <summary>Closes stdin and waits for the exit code, and for stdout followed by stderr.</summary>
    internal static async Task<(int Code, string Output)> FinishAsync(Process process, TimeSpan limit)
    {
        using var limited = new CancellationTokenSource(limit);
        process.StandardInput.Close();
        try
        {
            var (output, errors) = await process.ReadAllTextAsync(limited.Token);
            await process.WaitForExitAsync(limited.Token);
            return (process.ExitCode, output + errors);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            var start = process.StartInfo;
            throw new TimeoutException($"{start.FileName} {string.Join(' ', start.ArgumentList)}: runs after {limit}.");
        }
    }
}
