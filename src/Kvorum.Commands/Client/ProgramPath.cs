using System.ComponentModel;
using System.Runtime.InteropServices;

namespace Kvorum.Commands.Client;

/// <summary>Finds programs on <c>PATH</c>, as a Unix shell does.</summary>
internal static partial class ProgramPath
{
    /// <summary>X_OK of access(2).</summary>
    private const int MayExecute = 1;

    /// <summary>ENOENT.</summary>
    private const int NotFound = 2;

    /// <summary>
    /// Returns the file name to start a program with. .NET looks in this program's directory first, then in the current
    /// one, and only then on <c>PATH</c>. Where that could find another file than a shell does, this returns the full
    /// path of the shell's choice, if any. Otherwise it keeps the name, which becomes the program's <c>argv[0]</c>.
    /// </summary>
    /// <exception cref="Win32Exception">Only the current directory has a file of that bare name.</exception>
    public static string ToStart(string name)
    {
        if (OperatingSystem.IsWindows())
        {
            return name;
        }

        var isBeside = File.Exists(Path.Combine(Path.GetDirectoryName(Environment.ProcessPath) ?? "", name));
        return name.Contains('/', StringComparison.Ordinal)
            ? (isBeside && IsProgram(name) ? Rooted(name) : name)
            : isBeside ? Find(name) ?? name
            : File.Exists(name) ? Find(name) ?? throw new Win32Exception(NotFound)
            : name;
    }

    /// <summary>
    /// Returns the full path of the first file of that name on <c>PATH</c> that this user may execute; null if there is
    /// none. An empty entry means the current directory. Not for Windows.
    /// </summary>
    public static string? Find(string name) => Environment.GetEnvironmentVariable("PATH")?.Split(':')
        .Select(folder => Path.Combine(folder, name)).Where(IsProgram).Select(Rooted).FirstOrDefault();

    /// <summary>Returns the command that runs this program: its executable, or dotnet and kvorum.dll.</summary>
    public static string[] ThisProgram()
    {
        var process = Environment.ProcessPath ?? "kvorum";
        return Path.GetFileNameWithoutExtension(process) == "dotnet"
            ? [process, Path.Combine(AppContext.BaseDirectory, "kvorum.dll")]
            : [process];
    }

    private static bool IsProgram(string path) => Access(path, MayExecute) == 0 && !Directory.Exists(path);

    /// <summary>Unlike <c>Path.GetFullPath</c>, this keeps "..", which may follow a symbolic link.</summary>
    private static string Rooted(string path) =>
        Path.IsPathRooted(path) ? path : Path.Combine(Environment.CurrentDirectory, path);

    [LibraryImport("libc", EntryPoint = "access", StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Access(string path, int mode);
}
