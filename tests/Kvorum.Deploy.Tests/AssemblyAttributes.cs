// Each test runs a cluster on two cores: one test at a time.
[assembly: CollectionBehavior(DisableTestParallelization = true)]
[assembly: Kvorum.SystemTests.Running.NeedsLinux("these tests use its containers, namespaces and systemd")]
