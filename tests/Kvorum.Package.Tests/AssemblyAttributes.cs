[assembly: Kvorum.SystemTests.Running.NeedsLinux("these tests run the manual's commands in bash")]
