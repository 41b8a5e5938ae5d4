using System.Text;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>What a start does with a data directory.</summary>
internal enum StartCase
{
    /// <summary>No node is there: it becomes an initial member of the cluster in its settings.</summary>
    Bootstrap,

    /// <summary>No node is there: it asks the members in --join to add it.</summary>
    Join,

    /// <summary>No node is there: an operator has added it, and it asks the members for its id.</summary>
    JoinAsAdded,

    /// <summary>No node is there: it joins its cluster if that runs, and bootstraps otherwise.</summary>
    AutoJoin,

    /// <summary>The node continues, under a new name if it has one. The directory wins over the settings.</summary>
    Restart,

    /// <summary>The node's data becomes a new cluster of one.</summary>
    Force,

    /// <summary>That conversion was interrupted, and continues with or without the flag.</summary>
    ResumeForce,

    RefuseForceWithoutData,
    RefuseOtherNode,
    RefuseOtherToken,
    RefuseReplaced,
}

/// <summary>The facts about a data directory that decide its <see cref="StartCase"/>.</summary>
/// <param name="Metadata">Null without member.json.</param>
/// <param name="HasIdentity">A node has opened the directory. A new volume has other files, such as lost+found.</param>
internal sealed record DirectoryState(MemberMetadata? Metadata, bool HasIdentity)
{
    /// <summary>The content of the identity file; null without one.</summary>
    public DirectoryOwner? Identity { get; init; }

    /// <summary>Whether member.json names a forced cluster, while the log is still the former member's.</summary>
    public bool IsForceInterrupted { get; init; }

    /// <summary>--force-new-cluster was applied, and has been set at every start since.</summary>
    public bool WasForced { get; init; }

    /// <summary>Why the node stopped, if another cluster has replaced its own.</summary>
    public string? Replaced { get; init; }

    public static bool HasIdentityFile(string path) => File.Exists(Path.Combine(path, "identity"));

    /// <summary>Changes nothing.</summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public static DirectoryState Read(string path)
    {
        var metadata = MemberMetadata.Load(path);
        var hasIdentity = HasIdentityFile(path);
        var identity = hasIdentity ? DirectoryOwner.Read(path) : null;
        return new(metadata, hasIdentity)
        {
            Identity = identity,
            IsForceInterrupted = identity is not null && metadata?.IsForced() == true
                && identity.ClusterId != metadata.ClusterId,
            WasForced = File.Exists(Path.Combine(path, ForcedCluster.DoneName)),
            Replaced = hasIdentity && DirectoryNote.Read(path, IdentityMonitor.ReplacedFileName) is { } text
                ? Encoding.UTF8.GetString(text).TrimEnd()
                : null,
        };
    }

    /// <summary>The first row that matches wins.</summary>
    public StartCase CaseFor(ServerOptions options) => Metadata switch
    {
        _ when options.ForcesNewCluster && !HasIdentity => StartCase.RefuseForceWithoutData,
        not null when !HasIdentity && Metadata.Name != options.Name => StartCase.RefuseOtherNode,
        { Token: { } token } when options.JoinUrls.Count == 0 && token != options.InitialClusterToken =>
            StartCase.RefuseOtherToken,
        _ when IsForceInterrupted => StartCase.ResumeForce,
        _ when options.ForcesNewCluster && !WasForced => StartCase.Force,
        _ when Replaced is not null => StartCase.RefuseReplaced,
        not null when !IsLeftover(Metadata, options) => StartCase.Restart,
        _ when options.JoinUrls.Count > 0 => StartCase.Join,
        _ when options.IsExistingCluster && !HasIdentity => StartCase.JoinAsAdded,
        _ when options.JoinsAutomatically && !HasIdentity => StartCase.AutoJoin,
        _ => StartCase.Bootstrap,
    };

    /// <summary>A copied member.json has no data behind it, so it must not override the configured members.</summary>
    private bool IsLeftover(MemberMetadata metadata, ServerOptions options) => !HasIdentity && !metadata.IsJoined
        && (options.JoinUrls.Count > 0
            || metadata.ClusterId != MemberMetadata.Initial(options, metadata.Snapshot).ClusterId);
}
