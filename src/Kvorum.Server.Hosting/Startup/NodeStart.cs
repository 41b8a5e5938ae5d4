using Kvorum.Node;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Kvorum.Server.Opening;
using Kvorum.Server.Peers;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting.Startup;

/// <summary>
/// Prepares a data directory for the node to open. Startup locks the directory, reads it, determines the node's
/// identity, and only then writes.
/// </summary>
internal sealed class NodeStart(ServerOptions options, StartLock held, ServerTls tls, ILogger logger, TimeProvider time)
{
    private readonly IdentityCheck _identity = new(options, tls, logger);

    /// <summary>The lock of --wal-dir, once it is held. The caller disposes it, also after a failure.</summary>
    public IDisposable? WalLock { get; private set; }

    /// <summary>
    /// Prepares the data directory for startup. Finishes deleting old data if a deletion was interrupted, converts
    /// files that were restored with etcd's tools, and throws if the directory cannot be used by any node.
    /// </summary>
    /// <returns>The options to start with. Values from an etcd restore override those from the flags.</returns>
    /// <exception cref="IOException">
    /// The directory is unusable. The message says what it contains, and what to do.
    /// </exception>
    public static ServerOptions Prepare(ServerOptions options, ILogger logger, CancellationToken cancel)
    {
        if (new FormerFiles(options) is { IsBeingDeleted: true } obsolete)
        {
            obsolete.Delete();
        }

        MemberFolder.Check(options.DataPath);
        options = new EtcdRestore(options, logger).Apply(cancel);
        RestoreTarget.RefuseIncomplete(options.DataPath);
        DataPathCheck.BeforeStart(options, logger);
        WalDirectory.Check(options);
        return options;
    }

    /// <summary>
    /// Locks and reads a node's data directory. Throws if the directory's contents show, without asking other nodes,
    /// that the node must not start.
    /// </summary>
    /// <exception cref="IOException">The directory is in use or unreadable, or does not match the settings.</exception>
    public static DirectoryState LockAndRead(ServerOptions options, StartLock held)
    {
        // Lock the directory now only if it already holds a node. A new directory is locked later, so that no files are
        // left behind if the cluster refuses to let this node join.
        if (DirectoryState.HasIdentityFile(options.DataPath))
        {
            held.Take();
        }

        var state = DirectoryState.Read(options.DataPath);
        if (state.HasIdentity)
        {
            EnsureLocked(options, held);
        }

        return RefusalOf(options, state) is { } refusal ? throw new IOException(refusal) : state;
    }

    /// <summary>Determines the node's identity, asking other nodes where necessary, and saves it.</summary>
    /// <exception cref="IOException">
    /// The data directory cannot be used for this node, the cluster refuses the node, or no member responds.
    /// </exception>
    public async Task<MemberMetadata> RunAsync(DirectoryState state, CancellationToken cancel)
    {
        var start = state.CaseFor(options);
        if (start is StartCase.Force or StartCase.ResumeForce)
        {
            WalLock = WalDirectory.Claim(options);
            var forced = await ForcedCluster.ConvertAsync(
                options, state, held, next => _identity.RequireNoPredecessorAsync(next, isForced: true, cancel), logger,
                time).ConfigureAwait(false);
            if (forced is not null)
            {
                // The conversion to a forced new cluster has replaced member.json and the identity file, so forget the
                // old identity. The new identity has never connected to a peer, so no other node can be using it.
                state = state with { Metadata = forced, Identity = null };
            }
        }

        var metadata = await IdentifyAsync(start, state, cancel).ConfigureAwait(false);
        RequireOwner(state.Identity, metadata);
        if (start is StartCase.Restart && _identity.IsFirstStart(metadata))
        {
            await _identity.RequireNoPredecessorAsync(metadata, isForced: false, cancel).ConfigureAwait(false);
        }

        metadata = await _identity.RequireNoDuplicateAsync(metadata, state.Identity, cancel).ConfigureAwait(false);
        EnsureLocked(options, held);
        WalLock ??= WalDirectory.Claim(options);
        var decided = await Renaming.DecideAsync(options, metadata, held, logger).ConfigureAwait(false);

        if (decided != state.Metadata)
        {
            decided.Save(options.DataPath);
        }

        if (start is StartCase.Restart)
        {
            _identity.ForgetRefusedForce(metadata);
            WarnOfIgnoredSettings(metadata);
        }

        return decided;
    }

    /// <summary>
    /// Runs the last steps of startup. Call it only after the node has opened its data directory, because opening can
    /// still fail and reject the directory.
    /// </summary>
    public static void Complete(ServerOptions options, MemberMetadata metadata, int memberCount, ILogger logger)
    {
        ForcedCluster.RecordFlag(options);
        if (options.IsStartedAsEtcd)
        {
            try
            {
                MemberFolder.Publish(options.DataPath);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                logger.MemberFolderNotCreated(e.Message);
            }
        }

        if (ReplacementClaim.IsWithheld(metadata, options, memberCount))
        {
            logger.RestoredAlone(
                options.IsEmbedded ? "list only this node in --initial-cluster" : "add --ignore-running-cluster");
        }
    }

    /// <summary>
    /// Locks the data directory, unless it is already locked. A directory that held no node when this start began is
    /// not locked until this call, so throws if another process has created a node in it since then.
    /// </summary>
    private static void EnsureLocked(ServerOptions options, StartLock held)
    {
        if (held.IsHeld)
        {
            return;
        }

        held.Take();
        if (DirectoryState.HasIdentityFile(options.DataPath))
        {
            throw new IOException(
                $"{options.DataPath}: another process has just created a node there. Each node needs its own data "
                + "directory.");
        }
    }

    private async Task<MemberMetadata> IdentifyAsync(StartCase start, DirectoryState state, CancellationToken cancel) =>
        start switch
        {
            StartCase.Bootstrap => null,
            StartCase.Join => await new JoinClient(options, logger, time).JoinAsync(tls, cancel).ConfigureAwait(false),
            StartCase.JoinAsAdded =>
                await new MembershipDiscovery(options, tls, logger, time).DiscoverAsync(cancel).ConfigureAwait(false),
            StartCase.AutoJoin =>
                await new AutoJoin(options, tls, logger, time).TryJoinAsync(cancel).ConfigureAwait(false),
            _ => state.Metadata,
        } ?? MemberMetadata.Initial(options, snapshot: null);

    /// <summary>
    /// Throws if the settings or member.json identify a different node from the one that wrote the log.
    /// </summary>
    private void RequireOwner(DirectoryOwner? owner, MemberMetadata metadata)
    {
        if (owner is not null && (owner.ClusterId != metadata.ClusterId || owner.Node != metadata.Node))
        {
            throw new DataDirectoryException(
                $"{options.DataPath}: expected cluster {metadata.ClusterId:x}, node {metadata.Node:x}; found cluster "
                + $"{owner.ClusterId:x}, node {owner.Node:x}. Each node needs its own data directory. If "
                + $"{MemberMetadata.FileName} is lost, use the --name and --initial-cluster of the node's first "
                + "start.");
        }
    }

    private void WarnOfIgnoredSettings(MemberMetadata metadata)
    {
        if (options.ForcesNewCluster)
        {
            logger.NewClusterNotForcedAgain();
        }

        if (metadata.Token is not null && metadata.Members.Count > 0 && metadata.Name == options.Name
            && !options.JoinsAutomatically
            && ServerIdentity.ClusterId(metadata.Token, options.InitialCluster, metadata.Snapshot)
                != metadata.ClusterId)
        {
            logger.InitialClusterIgnored(metadata.Name, metadata.ClusterId.ToString("x16", null));
        }
    }

    private static string? RefusalOf(ServerOptions options, DirectoryState state) => state.CaseFor(options) switch
    {
        StartCase.RefuseOtherNode when state.Metadata is { } metadata =>
            $"{options.DataPath}: expected the data of node {options.Name}, found that of node {metadata.Name} (id "
            + $"{metadata.Node:x16}) of cluster {metadata.ClusterId:x16}. Each node needs its own data directory; to "
            + $"run as that node, use --name {metadata.Name}.",
        StartCase.RefuseOtherToken when state.Metadata is { } metadata =>
            $"{options.DataPath}: expected the data of a cluster with the token '{options.InitialClusterToken}', found "
            + $"that of node {metadata.Name} of cluster {metadata.ClusterId:x16} with the token '{metadata.Token}'. "
            + "Use another --data-dir for another cluster.",
        StartCase.RefuseForceWithoutData =>
            $"--force-new-cluster: expected a node's data in {UserInputText.Quote(options.RootPath)}, found none. Is "
            + "the volume mounted?",
        StartCase.RefuseReplaced =>
            $"{Path.Combine(options.DataPath, IdentityMonitor.ReplacedFileName)}: {state.Replaced}",
        _ => null,
    };
}
