using System.Globalization;
using Kvorum.Client;

namespace Kvorum.Workloads;

/// <summary>
/// <c>workload NAME URL [FOLDER]</c>: the process that runs one workload on a new node. It uses the client library in
/// the folder of a released program, or else today's.
/// </summary>
/// <remarks>
/// Each line of input, "STEPS SECONDS", runs a turn within those limits. A line of output answers it with the
/// operations, their seconds, and the failures so far that the client has retried. Any such failure makes the exit code
/// 1. A wrong result, or an error that reaches the workload, ends the process at once.
/// </remarks>
internal static class WorkloadProgram
{
    public const string Command = "workload";

    public static async Task<int> RunAsync(string[] arguments)
    {
        try
        {
            return await (arguments is [var name, var url, var folder]
                ? new ReleasedLibraries(folder).Bind(RunTurnsAsync)(name, url)
                : RunTurnsAsync(arguments[0], arguments[1]));
        }
        catch (Exception e)
        {
            await Console.Error.WriteLineAsync($"{e}");
            return 1;
        }
    }

    private static async Task<int> RunTurnsAsync(string name, string url)
    {
        using var application = new Application(new Uri(url));
        await application.StartAsync();
        var workload = WorkloadTable.Find(name).Create(application);
        await workload.PrepareAsync();
        Console.WriteLine($"Prepared with {typeof(KvorumClient).Assembly.Location}");

        // Reading the console blocks, so it must not take a thread of the pool.
        while (await Task.Factory.StartNew(
            Console.ReadLine, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)
            is { } line)
        {
            var limits = Array.ConvertAll(line.Split(' '), word => double.Parse(word, CultureInfo.InvariantCulture));
            var (operations, time) = await workload.RunAsync((long)limits[0], TimeSpan.FromSeconds(limits[1]));
            Console.WriteLine($"{operations} {time.TotalSeconds} {application.Failures.Count}");
        }

        var failures = application.Failures;
        return failures.Count == 0
            ? 0
            : throw new IOException($"{failures.Count} failures. The first: {await failures.First}");
    }
}
