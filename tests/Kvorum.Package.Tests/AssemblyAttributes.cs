[assembly: NeedsLinux("these tests run the manual's commands in bash")]

// The nodes and the compiler share few cores.
[assembly: CollectionBehavior(DisableTestParallelization = true)]
