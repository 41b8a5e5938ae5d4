using System.Text;
using Kvorum.Node;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Hosting.Startup;

/// <summary>How a node starts, or why it refuses to, given its data directory and its settings.</summary>
internal enum StartCase
{
    /// <summary>
    /// The directory contains no node data, so the node becomes an initial member of the configured cluster.
    /// </summary>
    Bootstrap,

    /// <summary>The directory contains no node data, so the node asks the members listed in --join to add it.</summary>
    Join,

    /// <summary>
    /// The directory contains no node data, but an operator has already added the member to the cluster. The node asks
    /// the other members for its id.
    /// </summary>
    JoinAsAdded,

    /// <summary>
    /// The directory contains no node data. The node joins its cluster if the cluster is already running, and otherwise
    /// bootstraps it.
    /// </summary>
    AutoJoin,

    /// <summary>
    /// The existing node restarts, and is renamed if --name has changed. The identity and membership in the directory
    /// override the settings.
    /// </summary>
    Restart,

    /// <summary>The node starts a new single-member cluster with its existing data (--force-new-cluster).</summary>
    Force,

    /// <summary>
    /// An interrupted --force-new-cluster conversion is resumed, whether or not the flag is still set.
    /// </summary>
    ResumeForce,

    RefuseForceWithoutData,
    RefuseOtherNode,
    RefuseOtherToken,
    RefuseReplaced,
}

/// <summary>The facts about a data directory that decide its <see cref="StartCase"/>.</summary>
/// <param name="Metadata">The content of member.json; null if that file is missing.</param>
/// <param name="HasIdentity">
/// Whether the identity file exists, which means that a node has opened the directory before. Checking for an empty
/// directory would not work, because even a new volume has entries such as lost+found.
/// </param>
internal sealed record DirectoryState(MemberMetadata? Metadata, bool HasIdentity)
{
    /// <summary>The content of the identity file; null without one.</summary>
    public DirectoryOwner? Identity { get; init; }

    /// <summary>
    /// Whether --force-new-cluster was interrupted: member.json already names the new cluster, while the identity file
    /// and the log still belong to the old one.
    /// </summary>
    public bool IsForceInterrupted { get; init; }

    /// <summary>
    /// Whether --force-new-cluster was applied at an earlier start, and the flag has been set at every start since.
    /// </summary>
    public bool WasForced { get; init; }

    /// <summary>
    /// The message that the node saved when it stopped because a different cluster had replaced its own; null if that
    /// has not happened.
    /// </summary>
    public string? Replaced { get; init; }

    public static bool HasIdentityFile(string path) => File.Exists(Path.Combine(path, "identity"));

    /// <summary>Reads the state of a data directory without changing it.</summary>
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

    /// <summary>Decides how the node starts. The cases are listed in order of priority.</summary>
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

    /// <summary>
    /// Whether member.json is a stray file, for example a copied one, in a directory that has no node data. Such a file
    /// must not override the configured members.
    /// </summary>
    private bool IsLeftover(MemberMetadata metadata, ServerOptions options) => !HasIdentity && !metadata.IsJoined
        && (options.JoinUrls.Count > 0
            || metadata.ClusterId != MemberMetadata.Initial(options, metadata.Snapshot).ClusterId);
}
