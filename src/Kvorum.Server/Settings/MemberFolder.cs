using Kvorum.Server.Input;
using Kvorum.Storage;

namespace Kvorum.Server.Settings;

/// <summary>
/// Gives a node that is started as etcd the entries member/ and member/wal/, by which etcd's start scripts tell that a
/// directory has data (docs/internals/formats.md, "Data directory"). A new node keeps its files in member/kvorum/. An
/// existing node's files never move, so its member/ is a link to the data directory.
/// </summary>
/// <remarks>
/// The files are not directly in member/, because release 0.9 would take such a directory for empty. It refuses this
/// layout as etcd's.
/// </remarks>
internal static class MemberFolder
{
    public const string Name = "member";

    private const string NodeName = "kvorum";
    private const string SelfLink = ".";

    /// <summary>The subdirectories of etcd's member/, which are links to the node's.</summary>
    private static readonly string[] Links = ["wal", "snap"];

    /// <summary>Entries that show that a data directory is, or was, in use with its files at the top.</summary>
    private static readonly string[] Traces =
    [
        "lock", "identity", DataPathCheck.MemberFileName, "wal", "snap", "engine", DataPathCheck.EtcdRestoreFileName,
        "restore.incomplete",
    ];

    /// <summary>
    /// Returns the folder with a node's files, given its data directory or a copy of its member/. That depends only on
    /// the directory's contents, so every command finds the same node.
    /// </summary>
    public static string NodePathIn(string path) =>
        DataPathCheck.HoldsNodeFiles(path) ? path
        : !IsLink(path) && Directory.Exists(NestedIn(path)) ? NestedIn(path)
        : HasLinks(path) ? Path.Combine(path, NodeName)
        : path;

    /// <summary>Like <see cref="NodePathIn"/>, but chooses member/kvorum/ in a directory that is new.</summary>
    public static string NodePathAsEtcd(string path) =>
        NodePathIn(path) is var found && (found != path || !IsNew(path)) ? found : NestedIn(path);

    /// <summary>Returns the data directory, as the operator knows it, of the folder with a node's files.</summary>
    public static string RootOf(string nodePath) =>
        new DirectoryInfo(nodePath) is { Name: NodeName, Parent: { Name: Name, Parent: { } root } }
            ? root.FullName
            : nodePath;

    /// <summary>Throws if member/ and the node's files conflict, so that a start could serve wrong data.</summary>
    /// <exception cref="IOException">The message says what was found, and what to do.</exception>
    public static void Check(string nodePath)
    {
        var root = RootOf(nodePath);
        var member = Path.Combine(root, Name);
        var database = Path.Combine(member, "snap", "db");
        var shown = UserInputText.Quote(member);
        var holdsNode = DataPathCheck.HoldsNodeFiles(root);
        var problem = holdsNode && !IsLink(root) && DataPathCheck.HoldsNodeFiles(NestedIn(root))
                ? $"{UserInputText.Quote(root)} holds one node, and {shown} another. Move one's files away."
            : (root != nodePath || IsLink(root)) && File.Exists(database)
                ? $"{UserInputText.Quote(database)} is a database of etcd among a node's files. Delete it to keep the "
                    + "node's data. To restore, move the whole data directory away first."
            : (IsLink(root) && !holdsNode) || (HasLinks(member) && !Directory.Exists(NestedIn(root)))
                ? $"{shown} only links to a node's files, which are missing. If this is a copy, copy the whole data "
                    + $"directory. To start empty, delete {shown}."
            : null;
        if (problem is not null)
        {
            throw new IOException($"{problem} Nothing was changed.");
        }
    }

    /// <summary>Creates the missing links of a node that has opened its directory.</summary>
    /// <exception cref="IOException">Neither a link nor a directory could be created.</exception>
    public static void Publish(string nodePath)
    {
        var root = RootOf(nodePath);
        var member = Path.Combine(root, Name);
        var disk = new FileDisk();
        if (root != nodePath)
        {
            disk.CreateDirectory(root); // They exist, but were created as parents, which others may read.
            disk.CreateDirectory(member);
            foreach (var name in Links.Where(name => !Path.Exists(Path.Combine(member, name))))
            {
                Link(Path.Combine(member, name), Path.Combine(NodeName, name), Path.Combine(member, name));
            }
        }
        else if (IsAbsentOrEmpty(member) && !File.Exists(Path.Combine(root, "snap", "db")))
        {
            if (Directory.Exists(member))
            {
                Directory.Delete(member);
            }

            Link(member, SelfLink, Path.Combine(member, "wal"));
        }
    }

    private static string NestedIn(string path) => Path.Combine(path, Name, NodeName);

    private static bool IsLink(string root) => TargetOf(Path.Combine(root, Name)) == SelfLink;

    private static bool HasLinks(string member) =>
        TargetOf(Path.Combine(member, "wal")) == Path.Combine(NodeName, "wal");

    private static string? TargetOf(string path) => Path.Exists(path) ? new FileInfo(path).LinkTarget : null;

    /// <summary>A file, or a link to a missing volume, is not new: the checks of the path refuse it.</summary>
    private static bool IsNew(string path) => RootOf(path) == path && !File.Exists(path)
        && !Traces.Any(name => Path.Exists(Path.Combine(path, name))) && IsAbsentOrEmpty(Path.Combine(path, Name));

    private static bool IsAbsentOrEmpty(string directory)
    {
        try
        {
            return !Path.Exists(directory)
                || (TargetOf(directory) is null && !Directory.EnumerateFileSystemEntries(directory).Any());
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false; // It is a file, or only etcd's user may read it.
        }
    }

    /// <param name="substitute">An empty directory to create where links are not permitted, as on Windows.</param>
    private static void Link(string path, string target, string substitute)
    {
        try
        {
            Directory.CreateSymbolicLink(path, target);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            new FileDisk().CreateDirectory(substitute);
        }

        FileDisk.SyncName(path);
    }
}
