using Kvorum.Server.Documents;
using Kvorum.Server.Peers;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Backup.Restore;

/// <summary>
/// Refuses a restore that would have no effect. Restoring one file twice gives the same cluster id, so a member that
/// starts beside those of the first restore would only catch up with them.
/// </summary>
internal static class RepeatedRestore
{
    /// <param name="restored">The metadata that the restore is about to write.</param>
    /// <exception cref="IOException">That cluster runs already, and has had this member.</exception>
    public static async Task RefuseAsync(ServerOptions options, MemberMetadata restored, CancellationToken cancel)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(PeerLimits.HandshakeTimeout);
        var others = Contact.Of(ContactReason.Member, restored.Members.Where(one => one.Node != restored.Node));
        await Task.WhenAll(others.Select(async other =>
        {
            // A restored cluster has no leader before it has met every member, so one that is restored late passes.
            if (await IdentifyAsync(options, other.Url, limit.Token).ConfigureAwait(false) is { } found
                && found.Hello.ClusterId == restored.ClusterId && found.Process.HasWorked)
            {
                throw new IOException(
                    $"{other.Name} still runs from an earlier restore of this backup, so {restored.Name} would only "
                    + "catch up with it. To restore the backup again, stop all members first, or give all a new "
                    + "--initial-cluster-token. To repair only this member, start it on an empty directory with "
                    + "--initial-cluster-state existing.");
            }
        })).ConfigureAwait(false);
    }

    /// <returns>Null if no node responds, or if the peers' TLS files are not installed yet.</returns>
    private static async Task<ReceivedHello?> IdentifyAsync(ServerOptions options, Uri url, CancellationToken cancel)
    {
        try
        {
            using var tls = new LiveCredentials(
                options.PeerTls, TlsFlags.Peers, NullLogger.Instance, TimeProvider.System);
            return await PeerHttp.IdentifyAsync(url, tls, options.ClusterScope, cancel).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or ArgumentException)
        {
            return null;
        }
    }
}
