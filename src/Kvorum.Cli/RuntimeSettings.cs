using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Kvorum.Commands.Serve;

namespace Kvorum.Cli;

/// <summary>
/// The native runtime silently ignores a setting such as DOTNET_GCHeapHardLimit=0xC000000, which the ordinary runtime
/// accepts: it reads hexadecimal digits without a prefix only. A node would then outgrow its memory limit.
/// </summary>
internal static partial class RuntimeSettings
{
    /// <summary>Replaces this process with itself, without the prefixes. Returns if there are none.</summary>
    public static void RestartIfIgnored(string[] args)
    {
        if (RuntimeFeature.IsDynamicCodeSupported || OperatingSystem.IsWindows()
            || Environment.ProcessPath is not { } program)
        {
            return;
        }

        var isIgnored = false;
        foreach (var name in Environment.GetEnvironmentVariables().Keys.OfType<string>())
        {
            if (name.StartsWith("DOTNET_GC", StringComparison.Ordinal)
                && Environment.GetEnvironmentVariable(name) is ['0', 'x' or 'X', .. var digits])
            {
                isIgnored |= SetVariable(name, digits, overwrite: 1) == 0;
            }
        }

        if (isIgnored
            && Execute(program, [EtcdCommandLine.IsProgramNamedEtcd() ? "etcd" : program, .. args, null]) < 0)
        {
            Console.Error.WriteLine("kvorum: warning: DOTNET_GC values that start with 0x are ignored; omit the 0x.");
        }
    }

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SetVariable(string name, string value, int overwrite);

    [LibraryImport("libc", EntryPoint = "execv", StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Execute(string path, string?[] arguments);
}
