using System.Runtime.InteropServices;

namespace Kvorum.Cli.Up;

/// <summary>The key 'r' on the terminal of 'up'.</summary>
internal static partial class RestartKey
{
    /// <summary>The kernel stops a background job that reads its terminal.</summary>
    public static bool IsAvailable =>
        !Console.IsInputRedirected && !OperatingSystem.IsWindows() && ForegroundGroup(0) == OwnGroup();

    /// <summary>Consumes everything typed since the last call.</summary>
    public static bool WasPressed()
    {
        const int KeysMax = 4096;
        var wasPressed = false;
        try
        {
            for (var count = 0; count < KeysMax && IsAvailable && Console.KeyAvailable; count++)
            {
                wasPressed |= Console.ReadKey(intercept: true).KeyChar is 'r' or 'R';
            }
        }
        catch (IOException)
        {
            // The terminal is gone, and SIGHUP follows.
        }

        return wasPressed;
    }

    [LibraryImport("libc", EntryPoint = "tcgetpgrp")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int ForegroundGroup(int file);

    [LibraryImport("libc", EntryPoint = "getpgrp")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int OwnGroup();
}
