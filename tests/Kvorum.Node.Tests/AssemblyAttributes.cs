// Tests mostly wait for elections and timeouts, so four classes fit on two cores.
[assembly: Xunit.v3.Parallelization(MaxThreads = 4)]
