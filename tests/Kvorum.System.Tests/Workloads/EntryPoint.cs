using Kvorum.SystemTests.Comparison;
using Kvorum.Workloads;

namespace Kvorum.SystemTests.Workloads;

/// <summary>Runs the tests, or a client that needs a process of its own.</summary>
internal static class EntryPoint
{
    public static Task<int> Main(string[] args) => args switch
    {
        [WorkloadProgram.Command, .. var rest] => WorkloadProgram.RunAsync(rest),
        [LibraryProgram.Command, var folder] => new ReleasedLibraries(folder).Bind(LibraryProgram.RunAsync)(),
        _ => TestProgram.Main(args),
    };
}
