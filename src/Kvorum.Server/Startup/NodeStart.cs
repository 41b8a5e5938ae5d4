using Kvorum.Node;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>
/// Brings a data directory into the state in which a node opens it. A start locks the directory, reads it, decides who
/// the node is, and only then writes.
/// </summary>
internal sealed class NodeStart(ServerOptions options, StartLock held, ServerTls tls, ILogger logger, TimeProvider time)
{
    private readonly IdentityCheck _identity = new(options, tls, logger);

    /// <summary>The lock of --wal-dir, once it is held. The caller disposes it, also after a failure.</summary>
    public IDisposable? WalLock { get; private set; }

    /// <summary>Finishes a deletion, converts a restore of etcd, and refuses what no node can use.</summary>
    /// <returns>The options, with what a restore decides instead of the flags.</returns>
    /// <exception cref="IOException">The message says what the directory holds, and what to do.</exception>
    public static ServerOptions Prepare(ServerOptions options, ILogger logger, CancellationToken cancel)
    {
        if (new FormerFiles(options) is { IsBeingDeleted: true } obsolete)
        {
            obsolete.Delete();
        }

        options = new EtcdRestore(options, logger).Apply(cancel);
        RestoreTarget.RefuseIncomplete(options.DataPath);
        DataPathCheck.BeforeStart(options, logger);
        WalDirectory.Check(options);
        return options;
    }

    /// <summary>Locks a node's directory, reads it, and refuses a start that its files alone rule out.</summary>
    /// <exception cref="IOException">The directory is in use or unreadable, or does not fit the settings.</exception>
    public static DirectoryState LockAndRead(ServerOptions options, StartLock held)
    {
        // A new directory is locked later, so that a refused join leaves nothing behind.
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

    /// <summary>Decides who the node is, asking other nodes where necessary, and saves the result.</summary>
    /// <exception cref="IOException">The directory or the cluster refuses this node, or no member responds.</exception>
    public async Task<MemberNote> RunAsync(DirectoryState state, CancellationToken cancel)
    {
        var start = state.CaseFor(options);
        if (start is StartCase.Force or StartCase.ResumeForce)
        {
            WalLock = WalDirectory.Claim(options);
            var forced = await ForcedCluster.ConvertAsync(
                options, state, held, next => _identity.RequireNoPredecessorAsync(next, isForced: true, cancel), logger)
                .ConfigureAwait(false);
            if (forced is not null)
            {
                // The conversion has replaced both files. The new identity has met no peer, so it has no duplicate.
                state = state with { Note = forced, Identity = null };
            }
        }

        var note = await IdentifyAsync(start, state, cancel).ConfigureAwait(false);
        RequireOwner(state.Identity, note);
        if (start is StartCase.Restart && _identity.IsFirstStart(note))
        {
            await _identity.RequireNoPredecessorAsync(note, isForced: false, cancel).ConfigureAwait(false);
        }

        note = await _identity.RequireNoDuplicateAsync(note, state.Identity, cancel).ConfigureAwait(false);
        EnsureLocked(options, held);
        WalLock ??= WalDirectory.Claim(options);
        var decided = await Renaming.DecideAsync(options, note, held, logger).ConfigureAwait(false);

        if (decided != state.Note)
        {
            decided.Save(options.DataPath);
        }

        if (start is StartCase.Restart)
        {
            _identity.ForgetRefusedForce(note);
            WarnOfIgnoredSettings(note);
        }

        return decided;
    }

    /// <summary>Ends the start once the node is open, because opening it can still refuse the directory.</summary>
    public static void Complete(ServerOptions options, MemberNote note, int memberCount, ILogger logger)
    {
        ForcedCluster.NoteFlag(options);
        if (ReplacementClaim.IsWithheld(note, options, memberCount))
        {
            logger.RestoredAlone();
        }
    }

    /// <summary>Locks a directory that held no node when this start began.</summary>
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

    private async Task<MemberNote> IdentifyAsync(StartCase start, DirectoryState state, CancellationToken cancel) =>
        start switch
        {
            StartCase.Bootstrap => null,
            StartCase.Join => await new JoinQuestion(options, logger, time).AskAsync(tls, cancel).ConfigureAwait(false),
            StartCase.JoinAsAdded =>
                await new PeerQuestion(options, tls, logger, time).AskAsync(cancel).ConfigureAwait(false),
            StartCase.AutoJoin =>
                await new AutoJoin(options, tls, logger, time).TryJoinAsync(cancel).ConfigureAwait(false),
            _ => state.Note,
        } ?? MemberNote.Initial(options, snapshot: null);

    /// <summary>Refuses settings or a member.json that name another node than the one that wrote the log.</summary>
    private void RequireOwner(DirectoryOwner? owner, MemberNote note)
    {
        if (owner is not null && (owner.ClusterId != note.ClusterId || owner.Node != note.Node))
        {
            throw new DataDirectoryException(
                $"{options.DataPath}: expected cluster {note.ClusterId:x}, node {note.Node:x}; found cluster "
                + $"{owner.ClusterId:x}, node {owner.Node:x}. Each node needs its own data directory. If "
                + $"{MemberNote.FileName} is lost, use the --name and --initial-cluster of the node's first start.");
        }
    }

    private void WarnOfIgnoredSettings(MemberNote note)
    {
        if (options.ForcesNewCluster)
        {
            logger.NewClusterNotForcedAgain();
        }

        if (note.Token is not null && note.Members.Count > 0 && note.Name == options.Name && !options.JoinsAutomatically
            && ServerIdentity.ClusterId(note.Token, options.InitialCluster, note.Snapshot) != note.ClusterId)
        {
            logger.InitialClusterIgnored(note.Name, note.ClusterId.ToString("x16", null));
        }
    }

    private static string? RefusalOf(ServerOptions options, DirectoryState state) => state.CaseFor(options) switch
    {
        StartCase.RefuseOtherNode when state.Note is { } note =>
            $"{options.DataPath}: expected the data of node {options.Name}, found that of node {note.Name} (id "
            + $"{note.Node:x16}) of cluster {note.ClusterId:x16}. Each node needs its own data directory; to run as "
            + $"that node, use --name {note.Name}.",
        StartCase.RefuseOtherToken when state.Note is { } note =>
            $"{options.DataPath}: expected the data of a cluster with the token '{options.InitialClusterToken}', found "
            + $"that of node {note.Name} of cluster {note.ClusterId:x16} with the token '{note.Token}'. Use another "
            + "--data-dir for another cluster.",
        StartCase.RefuseForceWithoutData =>
            $"--force-new-cluster: expected a node's data in {TypedText.Quote(options.DataPath)}, found none. Is the "
            + "volume mounted?",
        StartCase.RefuseReplaced =>
            $"{Path.Combine(options.DataPath, IdentityWatch.ReplacedFileName)}: {state.Replaced}",
        _ => null,
    };
}
