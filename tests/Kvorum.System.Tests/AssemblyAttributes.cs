// Tests mostly wait for their processes, so two classes fit on two cores.
[assembly: CollectionBehavior(MaxParallelThreads = 2)]
[assembly: NeedsLinux("these tests use its signals, shell, terminals and /proc")]
