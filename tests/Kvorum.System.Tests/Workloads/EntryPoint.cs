using Kvorum.Workloads;

namespace Kvorum.SystemTests.Workloads;

/// <summary>Runs the tests, or one workload, which needs a process with its own heap limit.</summary>
internal static class EntryPoint
{
    public static Task<int> Main(string[] args) =>
        args is [WorkloadProgram.Command, .. var rest] ? WorkloadProgram.RunAsync(rest) : TestProgram.Main(args);
}
