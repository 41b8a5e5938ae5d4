// Each test runs a cluster on two cores: one test at a time.
[assembly: CollectionBehavior(DisableTestParallelization = true)]
[assembly: NeedsLinux("these tests use its containers, namespaces and systemd")]
