// Tests mostly wait for elections and leases, so four classes fit on two cores.
[assembly: CollectionBehavior(MaxParallelThreads = 4)]
