// Tests mostly wait for elections and leases, so six classes fit on two cores.
[assembly: CollectionBehavior(MaxParallelThreads = 6)]
