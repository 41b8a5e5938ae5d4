using System.Security.Cryptography;
using System.Text;
using Kvorum.Node;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.Server.Opening;

/// <summary>
/// Implements --wal-dir by making wal/ in the data directory a link to wal/ in the given directory. Both directories
/// hold the same random id, so that a node never mistakes another directory or an empty mount point for its log.
/// </summary>
internal static class WalDirectory
{
    /// <summary>The name of the id file in both directories.</summary>
    public const string IdFileName = "wal-dir.id";

    public const string LockName = "wal-dir.lock";

    private const string LogName = "wal";

    /// <summary>Checks that --wal-dir matches the data directory, without changing anything.</summary>
    /// <exception cref="IOException">
    /// The node's log is not where --wal-dir says, or that directory holds a different log.
    /// </exception>
    public static void Check(ServerOptions options)
    {
        var own = Path.Combine(options.DataPath, LogName);
        var link = new FileInfo(own).LinkTarget;
        var log = LogOf(options);
        var isLinked = link is not null
            && log == Path.TrimEndingDirectorySeparator(Path.GetFullPath(link, options.DataPath));
        var shown = UserInputText.Quote(options.WalPath ?? "");
        if (link is not null && NamesOwnLog(Path.GetFullPath(link, options.DataPath), options))
        {
            throw Refusal(
                $"{UserInputText.Quote(own)} is a link to itself. If the log has a volume of its own, correct the "
                + $"mounts. If this node has never started, delete that link and {IdFileName}.");
        }

        if (DirectoryNote.Read(options.DataPath, IdFileName) is { } id)
        {
            if (log is null || (link is not null && !isLinked) || (link is null && Directory.Exists(own)))
            {
                throw Refusal(
                    $"expected {UserInputText.Quote(Path.GetDirectoryName(link) ?? "")}, which holds this node's log, "
                    + $"found {(log is null ? "none" : shown)}. If the log was moved, update the link {own}.");
            }

            if (!Directory.Exists(log)
                || DirectoryNote.Read(options.WalPath ?? "", IdFileName)?.SequenceEqual(id) != true)
            {
                throw Missing(options);
            }
        }
        else if (isLinked && !Directory.Exists(log))
        {
            throw Missing(options);
        }
        else if (log is not null && !isLinked)
        {
            if (link is not null || HasEntries(own))
            {
                var from = UserInputText.ShellWord(own);
                var to = UserInputText.ShellWord(log);
                throw Refusal(
                    $"this node keeps its log in {UserInputText.Quote(own)}. To move it, create {shown} and run: "
                    + $"mv {from} {to} && ln -s {to} {from}");
            }

            if (HasEntries(log))
            {
                throw Refusal(
                    $"{shown} holds a log that does not belong to {UserInputText.Quote(options.DataPath)}. Is that "
                    + "volume mounted? If the data directory is meant to be new, move the old log away.");
            }

            if (Directory.Exists(options.WalPath) && Directory.EnumerateFiles(options.WalPath, "*.wal").Any()
                && !DataPathCheck.IsConverted(options.DataPath))
            {
                throw Refusal($"{shown} holds a log of etcd. Use another directory, and see 'kvorum migrate'.");
            }
        }
    }

    /// <summary>
    /// Locks the --wal-dir directory until the result is disposed. At the first start it also creates the link from the
    /// data directory.
    /// </summary>
    /// <exception cref="IOException"><see cref="Check"/> fails, or another process uses the directory.</exception>
    public static IDisposable? Claim(ServerOptions options)
    {
        if (options.WalPath is not { } path || LogOf(options) is not { } log)
        {
            return null;
        }

        var disk = new FileDisk();
        disk.CreateDirectory(path);
        var held = disk.TryLock(Path.Combine(path, LockName))
            ?? throw Refusal($"{UserInputText.Quote(path)} is in use by another process.");
        try
        {
            Check(options);
            var own = Path.Combine(options.DataPath, LogName);
            var isClaimed = DirectoryNote.Read(options.DataPath, IdFileName) is not null;
            if (new FileInfo(own).LinkTarget is null)
            {
                disk.CreateDirectory(log);
                if (Directory.Exists(own))
                {
                    Directory.Delete(own); // A restore leaves an empty wal directory.
                }

                Link(own, log);
                disk.SyncDirectory(options.DataPath);
            }

            if (!isClaimed)
            {
                // Write the id to the data directory last. If the node crashes between the two writes, the next start
                // then writes both files again.
                var id = Encoding.ASCII.GetBytes($"{RandomNumberGenerator.GetHexString(32, lowercase: true)}\n");
                DirectoryNote.Save(path, IdFileName, id);
                DirectoryNote.Save(options.DataPath, IdFileName, id);
            }

            return held;
        }
        catch
        {
            held.Dispose();
            throw;
        }
    }

    private static void Link(string own, string log)
    {
        const int PrivilegeNotHeld = unchecked((int)0x8007_0522);
        try
        {
            Directory.CreateSymbolicLink(own, log);
        }
        catch (IOException e) when (e.HResult == PrivilegeNotHeld)
        {
            throw Refusal(
                "this account may not create symbolic links. Create a junction in PowerShell, and start again: "
                + $"New-Item -ItemType Junction -Path {UserInputText.ShellWord(own)} -Target "
                + $"{UserInputText.ShellWord(log)}");
        }
    }

    /// <summary>Returns the log's path under --wal-dir; null if the log is in its default location.</summary>
    private static string? LogOf(ServerOptions options)
    {
        var own = Path.Combine(options.DataPath, LogName);
        if (options.WalPath is not { } path || Path.TrimEndingDirectorySeparator(path) == own)
        {
            return null;
        }

        var isOwn = RealPath.IsSame(path, options.DataPath)
            || (new FileInfo(own).LinkTarget is null && (NamesOwnLog(path, options) || RealPath.IsSame(path, own)));
        return isOwn ? null : Path.Combine(path, LogName);
    }

    /// <summary>Whether a path names the entry wal of the data directory, which need not exist yet.</summary>
    private static bool NamesOwnLog(string path, ServerOptions options) =>
        new DirectoryInfo(path) is { Name: LogName, Parent: { } parent }
        && RealPath.IsSame(parent.FullName, options.DataPath);

    private static bool HasEntries(string directory) =>
        Directory.Exists(directory) && Directory.EnumerateFiles(directory).Any();

    private static IOException Missing(ServerOptions options) => Refusal(
        $"{UserInputText.Quote(options.WalPath ?? "")} does not hold this node's log. Is the volume mounted? If the "
        + $"log is lost, move {UserInputText.Quote(options.RootPath)} away and use "
        + "--join URL in place of --initial-cluster, so that the node recovers "
        + "from its peers. Without peers, try 'kvorum snapshot salvage' before restoring a backup.");

    private static IOException Refusal(string reason) => new($"--wal-dir: {reason}");
}
