using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>Keeps a node from starting an empty store in a directory that the operator did not mean.</summary>
internal static class DataPathCheck
{
    public const string MemberFileName = "member.json";

    public const string EtcdRestoreFileName = "etcd-restore";

    /// <summary>Whether the node's data began with the restore in member/, which is outdated from then on.</summary>
    public static bool IsConverted(string path) => File.Exists(Path.Combine(path, EtcdRestoreFileName));

    public static bool HoldsNode(string path) =>
        File.Exists(Path.Combine(path, MemberFileName)) || File.Exists(Path.Combine(path, "identity"));

    /// <summary>The full path of the directory that was meant; one that holds a node is taken as typed.</summary>
    /// <exception cref="ArgumentException">The meaning is unclear.</exception>
    public static string Resolve(string text, string root = "")
    {
        var path = Path.GetFullPath(TypedPath.ResolveOption("--data-dir", text, HoldsNode, root));
        var entry = new FileInfo(Path.TrimEndingDirectorySeparator(path));
        return entry.Exists && entry.LinkTarget is { } target
            ? throw new ArgumentException(
                $"--data-dir: {TypedText.Quote(path)} is a symbolic link to {TypedText.Quote(target)}, which is not a "
                + "directory. Is the volume mounted?")
            : path;
    }

    /// <summary>The database of etcd's data directory, or of its member/ or member/snap/; null for others.</summary>
    public static string? EtcdDatabaseIn(string path)
    {
        if (IsConverted(path) && HoldsNode(path))
        {
            return null;
        }

        // Only etcd's user may look into member/, so its name has to be enough.
        var member = Path.Combine(path, "member");
        if (Directory.Exists(member) && !HoldsNode(member))
        {
            return Path.Combine(member, "snap", "db");
        }

        var database = Path.Combine(path, new DirectoryInfo(path).Name == "snap" ? "" : "snap", "db");
        return File.Exists(database) ? database : null;
    }

    /// <summary>Logs where the data is, and what is unusual about that place.</summary>
    /// <exception cref="IOException">The directory is etcd's, or holds an incomplete restore.</exception>
    public static void BeforeStart(ServerOptions options, ILogger logger)
    {
        var path = options.DataPath;
        var shown = TypedText.Quote(path);
        var holdsNode = HoldsNode(path);
        if (EtcdDatabaseIn(path) is { } database)
        {
            if (!holdsNode)
            {
                throw new IOException(
                    $"{shown} is a data directory of etcd, and not a new restore with its log (see --wal-dir), so its "
                    + "database may lack committed writes; nothing was changed. Copy the running etcd with 'kvorum "
                    + "migrate', or restore a snapshot of it with 'kvorum snapshot restore'. Or stop etcd, import its "
                    + "data into a new directory (the same file for every node), and start the node there:"
                    + $"{Environment.NewLine}  {ImportCommand(options, database)}");
            }

            logger.DataDirectoryHoldsEtcd(shown);
        }

        // The second is the first node of 'kvorum up'.
        string[] below = [Path.Combine(path, options.Name), Path.Combine(path, "n1")];
        if (!holdsNode && below.FirstOrDefault(HoldsNode) is { } meant)
        {
            throw new IOException(
                $"{shown} holds no node, but {TypedText.Quote(meant)} does; nothing was changed. Set --data-dir to a "
                + "node's directory, or to a new one.");
        }

        logger.DataDirectory(shown, holdsNode ? "existing" : "new");
        if (TypedPath.MistakeIn(path) is { } mistake)
        {
            logger.DataPathLooksMistyped(shown, mistake);
        }
    }

    private static string ImportCommand(ServerOptions options, string database)
    {
        var members = options.InitialCluster.ToDictionary(
            member => member.Name,
            member => member.PeerUrl.GetComponents(
                UriComponents.SchemeAndServer | UriComponents.StrongPort, UriFormat.UriEscaped));
        string[] words =
        [
            "kvorum", "import", database, "--skip-hash-check", $"--name={options.Name}",
            $"--data-dir={Path.TrimEndingDirectorySeparator(options.DataPath)}.kvorum",
            $"--initial-advertise-peer-urls={members[options.Name]}",
            $"--initial-cluster={string.Join(',', members.Select(member => $"{member.Key}={member.Value}"))}",
            $"--initial-cluster-token={options.InitialClusterToken}",
        ];
        return string.Join(' ', words.Select(TypedText.ShellWord));
    }
}
