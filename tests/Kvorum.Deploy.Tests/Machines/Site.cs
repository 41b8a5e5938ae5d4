using System.Diagnostics;

namespace Kvorum.Deploy.Tests.Machines;

/// <summary>
/// Emulated machines in a sandbox, whose network has no route out. The sandbox itself is the operator's computer.
/// </summary>
internal sealed class Site
{
    /// <summary>The sandbox, as the machines reach it.</summary>
    public const string Address = "10.77.0.254";

    private const int Slowdown = 10;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly List<Machine> _machines = [];

    private Site(Sandbox sandbox, string folder)
    {
        Sandbox = sandbox;
        Folder = folder;
    }

    public static string Scripts { get; } = Repository.At("tests/Kvorum.Deploy.Tests/Machines");

    public Sandbox Sandbox { get; }

    /// <summary>For disks and logs.</summary>
    public string Folder { get; }

    /// <summary>The operator's directory, with a copy of deploy/. Machines get a snapshot as /mnt.</summary>
    public string Files => Path.Combine(Folder, "files");

    /// <summary>Runs a scene, and prints the end of each machine's journal if it fails.</summary>
    public static async Task PlayAsync(Guest guest, Func<Site, Task> scene)
    {
        using var folder = new TemporaryDirectory();
        var environment = new Dictionary<string, string>
        {
            ["GUEST"] = await guest.MakeAsync(),
            ["SITE"] = folder.Path,
            ["HOME"] = folder.Path,
            ["KUBECONFIG"] = folder.At("files/kubeconfig"),
            ["PATH"] = $"{Scripts}:{KvorumProcess.Folder}:{Environment.GetEnvironmentVariable("PATH")}",
            ["AWS_EC2_METADATA_DISABLED"] = "true",
            ["no_proxy"] = "*",
        };
        using var sandbox = Sandbox.Start(environment, Slowdown);
        var site = new Site(sandbox, folder.Path);
        Directory.CreateDirectory(site.Files);
        await site.RunAsync($"cp -r {Quote(Repository.At("deploy"))} {Quote(Repository.At(".dockerignore"))} .");
        await site.RunAsync("machine.sh network");
        try
        {
            await scene(site);
        }
        catch (Exception)
        {
            foreach (var machine in site._machines)
            {
                site.Report($"the journal of machine {machine.Number}\n{await machine.ReadJournalAsync()}");
            }

            throw;
        }
    }

    /// <summary>Makes one word for the shell.</summary>
    public static string Quote(string text) => $"'{text.Replace("'", @"'\''")}'";

    public static Task UntilAsync(string what, Func<Task<bool>> holds) =>
        Wait.UntilAsync(what, Patience, holds, PollInterval);

    /// <summary>Boots all machines of the site, and waits until they take commands.</summary>
    public async Task<IReadOnlyList<Machine>> BootAsync(
        int count, int memoryMiB, int cpus = 1, string cpuModel = "Westmere")
    {
        await RunAsync("machine.sh share");
        _machines.AddRange(
            Enumerable.Range(1, count).Select(number => new Machine(this, number, memoryMiB, cpus, cpuModel)));
        await Task.WhenAll(_machines.Select(machine => machine.BootAsync()));
        Report("booted");
        return _machines;
    }

    /// <summary>Runs lines in <see cref="Files"/>, up to the first that fails.</summary>
    public Task<(int Code, string Output)> TryRunAsync(string lines) =>
        Sandbox.RunAsync($"cd {Quote(Files)}; set -eo pipefail; {lines}");

    /// <summary>The same for lines that must succeed.</summary>
    public async Task<string> RunAsync(string lines)
    {
        var (code, output) = await TryRunAsync(lines);
        Assert.True(code == 0, $"{lines}\nexit code {code}\n{output}");
        return output;
    }

    /// <summary>Repeats idempotent lines until they succeed.</summary>
    public async Task<string> UntilAsync(string lines)
    {
        (int Code, string Output) last = (0, "");
        var failure = await Record.ExceptionAsync(() => UntilAsync(lines, async () =>
        {
            last = await TryRunAsync(lines);
            return last.Code == 0;
        }));
        Assert.True(failure is null, $"{failure?.Message}\nexit code {last.Code}\n{last.Output}");
        return last.Output;
    }

    /// <summary>Starts a command that ends with the site, and gives the id of its process group.</summary>
    public Task<string> StartAsync(string name, string command) =>
        RunAsync($"set -m; {command} &> ../{name}.log & echo $!");

    public void Report(string text) => Console.Error.WriteLine($"{_clock.Elapsed.TotalSeconds,5:F0} s  {text}");
}
