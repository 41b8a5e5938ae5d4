using Kvorum.Server.Input;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Settings;

/// <summary>
/// Checks the data directory's path, so that a mistyped path does not start the node with an empty store.
/// </summary>
internal static class DataPathCheck
{
    public const string MemberFileName = "member.json";

    public const string EtcdRestoreFileName = "etcd-restore";

    public const string MirrorFileName = "mirror";

    /// <summary>
    /// Whether the node's data was converted from an etcd restore in member/. The files in member/ are not updated
    /// after that.
    /// </summary>
    public static bool IsConverted(string path) => File.Exists(Path.Combine(path, EtcdRestoreFileName));

    /// <summary>Whether a data directory holds a node, in either layout (<see cref="MemberFolder"/>).</summary>
    public static bool HoldsNode(string path) => HoldsNodeFiles(MemberFolder.NodePathIn(path));

    /// <summary>Whether a node's files are directly in a folder.</summary>
    public static bool HoldsNodeFiles(string path) =>
        File.Exists(Path.Combine(path, MemberFileName)) || File.Exists(Path.Combine(path, "identity"));

    /// <summary>
    /// Returns the full path of the node's files in the intended data directory. A path that already holds a node is
    /// used exactly as typed.
    /// </summary>
    /// <exception cref="ArgumentException">
    /// The path looks mistyped, or is a link to something other than a directory.
    /// </exception>
    public static string Resolve(string text, string root = "")
    {
        var path = Path.GetFullPath(UserInputPath.ResolveOption("--data-dir", text, HoldsNode, root));
        var entry = new FileInfo(Path.TrimEndingDirectorySeparator(path));
        return entry.Exists && entry.LinkTarget is { } target
            ? throw new ArgumentException(
                $"--data-dir: {UserInputText.Quote(path)} is a symbolic link to {UserInputText.Quote(target)}, which "
                + "is not a directory. Is the volume mounted?")
            : MemberFolder.NodePathIn(path);
    }

    /// <summary>
    /// Returns the database file if the path is etcd's data directory, or its member/ or member/snap/; otherwise null.
    /// </summary>
    public static string? EtcdDatabaseIn(string path)
    {
        if ((IsConverted(path) && HoldsNode(path)) || MemberFolder.NodePathIn(path) != path)
        {
            return null;
        }

        // Treat a subdirectory named "member" as etcd's without checking for etcd's files, because they may be readable
        // only by the account that runs etcd.
        var member = Path.Combine(path, MemberFolder.Name);
        if (Directory.Exists(member) && !HoldsNode(member))
        {
            return Path.Combine(member, "snap", "db");
        }

        var database = Path.Combine(path, new DirectoryInfo(path).Name == "snap" ? "" : "snap", "db");
        return File.Exists(database) ? database : null;
    }

    /// <summary>Checks the data directory, logs its path, and warns if it looks wrong.</summary>
    /// <exception cref="IOException">The directory is etcd's, or holds an incomplete restore.</exception>
    public static void BeforeStart(ServerOptions options, ILogger logger)
    {
        var path = options.DataPath;
        var shown = UserInputText.Quote(path);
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

        // Check whether the operator meant a subdirectory: one with this node's name, "n1", which 'kvorum up' uses for
        // its first node, or a copy of the files behind the link member.
        var root = MemberFolder.RootOf(path);
        string[] below = [options.Name, "n1", MemberFolder.Name];
        if (!holdsNode && below.Select(name => Path.Combine(root, name)).FirstOrDefault(HoldsNode) is { } meant)
        {
            throw new IOException(
                $"{UserInputText.Quote(root)} holds no node, but {UserInputText.Quote(meant)} does; nothing was "
                + "changed. Set --data-dir to a node's directory, or to a new one.");
        }

        logger.DataDirectory(shown, holdsNode ? "existing" : "new");
        if (UserInputPath.MistakeIn(path) is { } mistake)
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
        return string.Join(' ', words.Select(UserInputText.ShellWord));
    }
}
