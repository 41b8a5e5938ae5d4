[assembly: NeedsLinux("these tests run the manual's commands in bash")]

// The nodes and the compiler share few cores.
[assembly: Xunit.v3.Parallelization(Mode = Xunit.Sdk.ParallelMode.None)]
