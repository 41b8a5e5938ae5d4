// Tests mostly wait for their processes, so three classes fit on two cores beside another project's.
[assembly: Xunit.v3.Parallelization(MaxThreads = 3)]
[assembly: NeedsLinux("these tests use its signals, shell, terminals and /proc")]
