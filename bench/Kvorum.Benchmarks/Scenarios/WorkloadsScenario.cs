using System.Diagnostics;
using Kvorum.Workloads;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>workloads ROUNDS SECONDS NAMES PROGRAM RELEASE...</c>: the rates of the <see cref="WorkloadTable"/> on today's
/// program and on releases. NAMES is <c>all</c>, or names separated by commas.
/// </summary>
/// <remarks>
/// For each workload, every program gets a new node and a process with today's client. They run by turns, and the first
/// round only warms up. Exits with 1 if anything fails on today's program.
/// </remarks>
internal static class WorkloadsScenario
{
    private const int FirstProgram = 3;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var programCount = Math.Max(2, arguments.Values.Length - FirstProgram);
        string[] programs = [.. Enumerable.Range(FirstProgram, programCount).Select(arguments.Program)];
        var names = arguments.Names(2, WorkloadTable.All.Select(row => row.Name));

        var releases = string.Join(" | ", arguments.Values[(FirstProgram + 1)..]);
        Console.WriteLine($"| workload | per second | today | {releases} | today / better release |");
        Console.WriteLine($"| --- | --- |{string.Concat(Enumerable.Repeat(" ---: |", programs.Length + 1))}");
        var hasFailed = false;
        foreach (var row in names.Select(WorkloadTable.Find))
        {
            var sides = await MeasureAsync(row, programs, arguments.Count(0, 0), arguments.Seconds(1, 0));
            var ratio = sides[0].Rate / sides[1..].Max(side => side.Rate);
            Console.WriteLine($"| {row.Name} | {row.Unit} | {string.Join<Side>(" | ", sides)} | {ratio:F2} |");
            hasFailed |= sides[0].Rate is null || sides[0].Failures > 0;
        }

        return hasFailed ? 1 : 0;
    }

    private static async Task<Side[]> MeasureAsync(WorkloadRow row, string[] programs, int rounds, TimeSpan turn)
    {
        using var workspace = new Workspace("workloads");
        var sides = Array.ConvertAll(programs, program => new Side(Start(workspace, row, program)));
        await Task.WhenAll(sides.Select(side => side.WaitUntilPreparedAsync()));
        for (var round = 0; round <= rounds; round++)
        {
            // A node's late work, such as a snapshot, falls into the next turn, so the order varies.
            foreach (var side in sides.Shuffle())
            {
                await side.RunTurnAsync(turn, isWarmUp: round == 0);
            }
        }

        foreach (var (program, side) in programs.Zip(sides))
        {
            if (await side.StopAsync() is { } error)
            {
                await Console.Error.WriteLineAsync($"{row.Name} on {program}: {error}");
            }
        }

        return sides;
    }

    private static Process Start(Workspace workspace, WorkloadRow row, string program)
    {
        Use(row.NodeVariables);
        var node = workspace.StartCluster(program, 1, string.Join(' ', WorkloadTable.NodeFlags))[0];
        node.WaitUntilHealthy();
        Use(row.ClientVariables);
        return workspace.Start(
            "dotnet",
            $"\"{typeof(WorkloadProgram).Assembly.Location}\" {WorkloadProgram.Command} {row.Name} {node.Url}",
            readsOutput: true,
            readsErrors: true);

        void Use(Dictionary<string, string> variables)
        {
            workspace.Variables.Clear();
            variables.ToList().ForEach(variable => workspace.Variables[variable.Key] = variable.Value);
        }
    }

    /// <summary>The <see cref="WorkloadProgram"/> of one node.</summary>
    private sealed class Side(Process client)
    {
        private readonly Task<string> _errors = client.StandardError.ReadToEndAsync();
        private readonly List<double> _rates = [];
        private bool _hasEnded;

        /// <summary>The median of the turns; null if the workload did not finish.</summary>
        public double? Rate => _hasEnded ? null : _rates.Median();

        /// <summary>Those that the client retried.</summary>
        public int Failures { get; private set; }

        public async Task WaitUntilPreparedAsync() => _hasEnded = await client.StandardOutput.ReadLineAsync() is null;

        public async Task RunTurnAsync(TimeSpan time, bool isWarmUp)
        {
            if (_hasEnded)
            {
                return;
            }

            await client.StandardInput.WriteLineAsync($"{int.MaxValue} {time.TotalSeconds}");
            if ((await client.StandardOutput.ReadLineAsync())?.Split(' ') is not [var done, var seconds, var failures])
            {
                _hasEnded = true;
                return;
            }

            Failures = int.Parse(failures, null);
            if (!isWarmUp)
            {
                _rates.Add(double.Parse(done, null) / double.Parse(seconds, null));
            }
        }

        /// <returns>The first line of its error, if any.</returns>
        public async Task<string?> StopAsync()
        {
            client.StandardInput.Close();
            return (await _errors).Split('\n', StringSplitOptions.RemoveEmptyEntries).FirstOrDefault();
        }

        public override string ToString() =>
            Rate is null ? "failed" : Failures > 0 ? $"{Rate:N0} ({Failures:N0} retries)" : $"{Rate:N0}";
    }
}
