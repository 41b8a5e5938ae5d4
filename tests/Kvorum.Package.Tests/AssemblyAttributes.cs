[assembly: NeedsLinux("these tests run the manual's commands in bash")]
