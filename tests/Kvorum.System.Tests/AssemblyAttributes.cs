// Tests mostly wait for their processes, so two classes fit on two cores.
[assembly: CollectionBehavior(MaxParallelThreads = 2)]
[assembly: Kvorum.SystemTests.Running.NeedsLinux("these tests use its signals, shell, terminals and /proc")]
