[assembly: NeedsLinux("these tests use its paths and file modes")]
