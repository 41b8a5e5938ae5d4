using System.Diagnostics;

namespace Kvorum.Commands.Backup;

/// <summary>A restore under sudo would leave files that the service's user cannot open.</summary>
internal static class DirectoryOwner
{
    /// <summary>It follows no link, also not one that the directory's owner puts in place meanwhile.</summary>
    private static readonly string? Chown = ((string[])["/usr/bin/chown", "/bin/chown"]).FirstOrDefault(File.Exists);

    /// <summary>As root on Linux, gives a directory's contents to its owner. An image may have no chown.</summary>
    /// <returns>False if some files may keep root as their owner.</returns>
    public static bool TakeOverContents(string path)
    {
        if (!OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess || Chown is null)
        {
            return true;
        }

        var directory = new DirectoryInfo(path);
        FileSystemInfo[] entries =
            [.. directory.GetFileSystemInfos().Where(entry => entry.Name is not ("lost+found" or ['.', ..]))];
        using var process = Process.Start(
            Chown, ["-fhR", $"--reference={directory.FullName}", .. entries.Select(entry => entry.FullName)]);
        process.WaitForExit();
        return process.ExitCode == 0 && entries.All(entry => entry.LinkTarget is null);
    }
}
