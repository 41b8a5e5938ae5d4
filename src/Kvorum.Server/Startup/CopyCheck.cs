using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// Keeps a cloned disk or a second machine with a member's settings from running beside that member. Both would have
/// its vote.
/// </summary>
internal static class CopyCheck
{
    /// <summary>A closed port refuses at once. Only an address that drops packets delays the start.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(1);

    /// <summary>Asks the node's last and its present peer URL who is there, and records the present one.</summary>
    /// <exception cref="IOException">This node responds.</exception>
    public static async Task<MemberNote> RequireAloneAsync(
        ServerOptions options, MemberNote note, bool hasIdentity, LiveCredentials tls, CancellationToken cancel)
    {
        var own = MemberUrl.OwnPeerUrl(options);
        var last = note.MovedTo ?? note.Members.FirstOrDefault(member => member.Node == note.Node)?.PeerUrl ?? own;
        var hasMoved = !Replacement.IsSameAddress(last, own);

        // A cluster of one has no votes to confuse. Nobody else has an address that this node could bind.
        var incarnation = hasIdentity ? ClusterConversion.SharedIncarnationOf(options.DataPath) : null;
        var hasPeers = hasIdentity ? incarnation is not null : note.Members.Count > 1;
        Uri[] urls = !hasPeers ? [] : hasMoved ? [last, own] : [own];
        var questions = urls.Where(url => !options.ListenPeerUrls.Any(bound => IsCoveredBy(url, bound)));
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(Timeout);
        var taken = await Task.WhenAll(questions.Select(FindAsync)).ConfigureAwait(false);
        if (taken.OfType<Uri>().FirstOrDefault() is { } running)
        {
            throw new IOException(
                $"Node {note.Name} of cluster {note.ClusterId:x16} is already running at {running}, so this is a copy "
                + "of its data or settings. To add a member, use an empty data directory, another --name and --join. "
                + "To make a separate cluster of a copied directory, use --force-new-cluster and another peer URL.");
        }

        if (hasMoved)
        {
            note = note with { MovedTo = own };
            note.Save(options.DataPath);
        }

        return note;

        async Task<Uri?> FindAsync(Uri url)
        {
            try
            {
                var other = await PeerHttp.WhoIsThereAsync(url, tls, limit.Token).ConfigureAwait(false);

                // Unrelated clusters with equal settings have equal ids, but not equal incarnations.
                var isSame = (other?.ClusterId, other?.Node) == (note.ClusterId, note.Node)
                    && (url == own || other?.Incarnation == incarnation);
                return isSame ? url : null;
            }
            catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
            {
                return null;
            }
        }
    }

    private static bool IsCoveredBy(Uri url, Uri bound) => url.Port == bound.Port
        && (url.IsLoopback || (url.HostNameType is not UriHostNameType.Dns && url.Host == bound.Host));
}
