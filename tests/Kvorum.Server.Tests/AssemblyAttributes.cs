// Tests mostly wait for elections and leases, so six classes fit on two cores.
[assembly: Xunit.v3.Parallelization(MaxThreads = 6)]
