using System.Text;
using Kvorum.Workloads;

namespace Kvorum.SystemTests.Workloads;

/// <summary>Runs the <see cref="WorkloadTable"/> with each client. A benchmark compares the rates.</summary>
[Trait("Campaign", "sample")]
public sealed class WorkloadTests
{
    private const string Today = "today";

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(10);

    public static MatrixTheoryData<string, string> Rows { get; } = new(
        WorkloadTable.All.Where(row => row.IsInSample || Campaign.IsLong).Select(row => row.Name),
        [Today, ReleasedBuild.Last]);

    [Theory]
    [MemberData(nameof(Rows))]
    public async Task An_ordinary_workload_meets_no_failure(string workload, string client)
    {
        var row = WorkloadTable.Find(workload);
        string[] released = client == Today
            ? []
            : [Path.GetDirectoryName(await ReleasedBuild.ProgramAsync()) ?? ""];
        var library = Path.Combine(released.FirstOrDefault(AppContext.BaseDirectory), "Kvorum.Client.dll");
        var steps = row.SampleSteps * Campaign.Size(sample: 1, full: 10);

        using var cluster = Cluster.Start(1, row.NodeVariables, WorkloadTable.NodeFlags);
        var node = await cluster.LeaderAsync();
        using var program = KvorumProcess.Start(
            Path.ChangeExtension(typeof(WorkloadTests).Assembly.Location, null),
            [WorkloadProgram.Command, workload, node.ClientUrl, .. released],
            row.ClientVariables);
        await program.FeedAsync(Encoding.UTF8.GetBytes($"{steps} {Limit.TotalSeconds}\n"));

        Assert.True(await program.WaitForExitAsync(Limit) == 0, $"{program.Errors}\n{cluster.Logs()}");
        var output = program.Output.Split('\n');
        Assert.Equal($"Prepared with {library}", output[0]);
        Assert.InRange(long.Parse(output[1].Split(' ')[0], null), steps, long.MaxValue);
        Assert.True(node.IsRunning, cluster.Logs());
    }
}
