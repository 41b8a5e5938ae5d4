using System.Security.Cryptography;
using Kvorum.Node;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Opening;
using Kvorum.Server.Settings;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting.Startup;

/// <summary>
/// Implements --force-new-cluster, which makes this node's data the initial state of a new single-node cluster. The
/// cluster gets a new id, so former members, whose logs may differ, can never connect to it.
/// </summary>
/// <remarks>
/// The conversion cannot be undone once member.json is replaced. From then on, no version of Kvorum opens the directory
/// as the old member, and every start resumes an unfinished conversion, with or without the flag.
/// </remarks>
internal static class ForcedCluster
{
    /// <summary>
    /// The name of a marker file that is created when --force-new-cluster converts the directory, and deleted at the
    /// first start without that flag.
    /// </summary>
    public const string DoneName = "force-new-cluster.done";

    /// <summary>
    /// Records whether this start had --force-new-cluster, so that a supervisor's restart with the same flags does not
    /// force another new cluster.
    /// </summary>
    public static void RecordFlag(ServerOptions options)
    {
        var marker = Path.Combine(options.DataPath, DoneName);
        if (options.ForcesNewCluster)
        {
            DirectoryNote.Save(options.DataPath, DoneName, []);
        }
        else if (File.Exists(marker))
        {
            File.Delete(marker);
            FileDisk.SyncName(marker);
        }
    }

    /// <summary>Converts the data directory to a new cluster of one, or resumes an interrupted conversion.</summary>
    /// <param name="check">Called with the node's new identity before anything changes; throws to reject it.</param>
    /// <returns>
    /// The node's new identity; null if it is already its cluster's only member, in which case nothing changes.
    /// </returns>
    /// <exception cref="IOException">The directory has lost data.</exception>
    public static async Task<MemberMetadata?> ConvertAsync(
        ServerOptions options, DirectoryState state, StartLock held, Func<MemberMetadata, Task> check, ILogger logger,
        TimeProvider time)
    {
        var path = options.DataPath;
        var isInterrupted = state.IsForceInterrupted;
        var metadata = state.Metadata ?? MemberMetadata.Initial(options, snapshot: null);
        var identity = state.Identity!; // A directory without an identity file was rejected earlier.
        var former = metadata with { ClusterId = identity.ClusterId, Node = identity.Node };
        var alone = options with { InitialCluster = [new(options.Name, MemberUrl.OwnPeerUrl(options))] };
        var origin = MemberMetadata.ForcedPrefix + RandomNumberGenerator.GetHexString(32, lowercase: true);
        var next = isInterrupted ? metadata : MemberMetadata.Initial(alone, origin) with
        {
            Format = metadata.Format,
            UsedRevision = metadata.UsedRevision,
        };
        var conversion = new ClusterConversion(
            NodeSettings.Of(options, former) with { TakeOverLock = held.Lend }, NodeSettings.Of(options, next))
        {
            Now = time.GetUtcNow(),
        };
        if (isInterrupted)
        {
            conversion.Resume(logger);
        }
        else if (!await conversion.BeginAsync(CommitAsync, logger).ConfigureAwait(false))
        {
            return null;
        }

        new FileDisk().Delete(Path.Combine(path, IdentityMonitor.ReplacedFileName));

        // Empty the engine's directory but keep it, because its presence selects the engine. The engine then loads the
        // snapshot.
        conversion.Finish(() => FormerFiles.Empty(Path.Combine(path, "engine")));
        logger.NewClusterForced(next.ClusterId.ToString("x16", null), former.ClusterId.ToString("x16", null));
        return next;

        async Task CommitAsync()
        {
            var members = conversion.Members.Select(one => ServerMember.Of(one.Name, one.Node, one.PeerUrl));
            next = next.WithFormerMembers(members.Concat(metadata.FormerMembers ?? []));
            await check(next).ConfigureAwait(false);
            next.Save(path);
        }
    }
}
