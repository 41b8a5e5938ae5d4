// Tests mostly wait for their processes, so four classes fit on two cores.
[assembly: CollectionBehavior(MaxParallelThreads = 4)]
[assembly: NeedsLinux("these tests use its signals, shell, terminals and /proc")]
