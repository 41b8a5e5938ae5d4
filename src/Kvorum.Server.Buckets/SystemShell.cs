namespace Kvorum.Server.Buckets;

/// <summary>The shell for a command line that the user has configured.</summary>
internal static class SystemShell
{
    /// <summary>For a bare name, .NET would try the current directory first.</summary>
    public static string FullPath =>
        OperatingSystem.IsWindows() ? Path.Combine(Environment.SystemDirectory, "cmd.exe") : "/bin/sh";
}
