// Tests mostly wait for elections and timeouts, so four classes fit on two cores.
[assembly: CollectionBehavior(MaxParallelThreads = 4)]
