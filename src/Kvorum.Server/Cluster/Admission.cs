using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>Finds out who this node is: from its directory, from its flags, or from the cluster it joins.</summary>
internal sealed class Admission(ServerOptions options, ServerTls tls, ILogger logger, TimeProvider time)
{
    /// <exception cref="IOException">
    /// The directory is another node's, or the cluster refuses this node or is not reached.
    /// </exception>
    public async Task<MemberNote> DecideAsync(CancellationToken cancel)
    {
        if (MemberNote.Load(options.DataPath) is { } note)
        {
            return Continue(note);
        }

        var made = options switch
        {
            _ when options.JoinUrls.Count > 0 => await new JoinQuestion(options, logger, time).AskAsync(tls, cancel)
                .ConfigureAwait(false),
            _ when options.IsExistingCluster && HoldsNothing() => await new PeerQuestion(options, tls, logger, time)
                .AskAsync(cancel).ConfigureAwait(false),
            _ when options.JoinsAutomatically && HoldsNothing() =>
                await new AutoJoin(options, tls, logger, time).TryJoinAsync(cancel).ConfigureAwait(false)
                ?? MemberNote.Initial(options, snapshot: null),
            _ => MemberNote.Initial(options, snapshot: null),
        };
        made.Save(options.DataPath);
        return made;
    }

    /// <summary>The directory knows better than the flags; what cannot both be true is refused.</summary>
    private MemberNote Continue(MemberNote note)
    {
        if (note.Name != options.Name && HoldsNothing()) // Otherwise it is a renaming.
        {
            throw new IOException(
                $"{options.DataPath}: expected the data of node {options.Name}, found that of node {note.Name} (id "
                + $"{note.Node:x16}) of cluster {note.ClusterId:x16}. Each node needs its own data directory; to run "
                + $"as that node, use --name {note.Name}.");
        }

        if (note.Token is { } token && options.JoinUrls.Count == 0 && token != options.InitialClusterToken)
        {
            throw new IOException(
                $"{options.DataPath}: expected the data of a cluster with the token '{options.InitialClusterToken}', "
                + $"found that of node {note.Name} of cluster {note.ClusterId:x16} with the token '{token}'. Use "
                + "another --data-dir for another cluster.");
        }

        if (note.Token is not null && note.Members.Count > 0 && note.Name == options.Name && !options.JoinsAutomatically
            && ServerIdentity.ClusterId(note.Token, options.InitialCluster, note.Snapshot) != note.ClusterId)
        {
            logger.InitialClusterIgnored(note.Name, note.ClusterId.ToString("x16", null));
        }

        return note;
    }

    /// <summary>A new volume is not empty: it has lost+found, and perhaps mount points.</summary>
    private bool HoldsNothing() => !File.Exists(Path.Combine(options.DataPath, "identity"));
}
