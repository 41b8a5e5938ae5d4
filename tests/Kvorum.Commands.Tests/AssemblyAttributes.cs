// The slowest tests wait for archives and timeouts, so four classes fit on two cores.
[assembly: Xunit.v3.Parallelization(MaxThreads = 4)]
[assembly: CaptureConsole] // Otherwise 'dotnet test' prints the warnings and errors that tests provoke.
[assembly: NeedsLinux("these tests use its paths and file modes")]
