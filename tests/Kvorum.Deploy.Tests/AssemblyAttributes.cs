// Each test runs a cluster on two cores: one test at a time.
[assembly: Xunit.v3.Parallelization(Mode = Xunit.Sdk.ParallelMode.None)]
[assembly: NeedsLinux("these tests use its containers, namespaces and systemd")]
