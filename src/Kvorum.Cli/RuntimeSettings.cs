using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Kvorum.Commands.Serve;

namespace Kvorum.Cli;

/// <summary>Corrects the environment variables that the runtime depends on.</summary>
internal static partial class RuntimeSettings
{
    /// <summary>
    /// Re-executes this program with the 0x prefixes removed from the values of DOTNET_GC environment variables. It
    /// does nothing if no value has such a prefix. Native AOT, unlike the regular runtime, silently ignores a value
    /// such as DOTNET_GCHeapHardLimit=0xC000000, so a node would exceed its memory limit.
    /// </summary>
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

    /// <summary>
    /// Sets HOME to "/" for a user without a home directory, as container runtimes do. Otherwise the runtime throws
    /// whenever it builds a certificate chain.
    /// </summary>
    public static void ProvideHome()
    {
        if (OperatingSystem.IsLinux() && string.IsNullOrEmpty(Environment.GetEnvironmentVariable("HOME"))
            && Environment.GetFolderPath(
                Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify) is "" or "/")
        {
            Environment.SetEnvironmentVariable("HOME", "/");
        }
    }

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SetVariable(string name, string value, int overwrite);

    [LibraryImport("libc", EntryPoint = "execv", StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Execute(string path, string?[] arguments);
}
