using Kvorum.Node;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>Brings a data directory into the state in which a node opens it.</summary>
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

    /// <summary>Reads the directory's state, and takes the one case that matches it.</summary>
    /// <returns>Who the node is.</returns>
    /// <exception cref="IOException">The directory or the cluster refuses this node, or no member responds.</exception>
    public async Task<MemberNote> RunAsync(CancellationToken cancel)
    {
        var state = DirectoryState.Read(options.DataPath);
        var note = (state.CaseFor(options), state.Note) switch
        {
            (StartCase.Bootstrap, _) => Create(Initial()),
            (StartCase.Join, _) => Create(
                await new JoinQuestion(options, logger, time).AskAsync(tls, cancel).ConfigureAwait(false)),
            (StartCase.JoinAsAdded, _) => Create(
                await new PeerQuestion(options, tls, logger, time).AskAsync(cancel).ConfigureAwait(false)),
            (StartCase.AutoJoin, _) => Create(
                await new AutoJoin(options, tls, logger, time).TryJoinAsync(cancel).ConfigureAwait(false) ?? Initial()),
            (StartCase.Restart, { } found) => await RestartAsync(found, cancel).ConfigureAwait(false),
            (StartCase.Force, var found) =>
                await ForceAsync(found ?? Create(Initial()), isInterrupted: false, cancel).ConfigureAwait(false),
            (StartCase.ResumeForce, { } found) =>
                await ForceAsync(found, isInterrupted: true, cancel).ConfigureAwait(false),
            var (refusal, _) => throw new IOException(ReasonFor(refusal, state)),
        };
        held.Take();
        ForcedCluster.NoteFlag(options);
        note = await _identity.RequireNoDuplicateAsync(note, state.HasIdentity, cancel).ConfigureAwait(false);
        return await Renaming.ApplyAsync(options, note, held, logger).ConfigureAwait(false);

        MemberNote Create(MemberNote created)
        {
            held.Take();
            if (!state.HasIdentity && DirectoryState.Read(options.DataPath).HasIdentity)
            {
                throw new IOException(
                    $"{options.DataPath}: another process has just created a node there. Each node needs its own "
                    + "data directory.");
            }

            // Opening the node refuses another identity. If that was saved, the right settings would be refused too.
            if (!state.HasIdentity || ClusterConversion.OwnerOf(options.DataPath) == (created.ClusterId, created.Node))
            {
                created.Save(options.DataPath);
            }

            WalLock = WalDirectory.Claim(options);
            return created;
        }
    }

    private MemberNote Initial() => MemberNote.Initial(options, snapshot: null);

    private async Task<MemberNote> RestartAsync(MemberNote note, CancellationToken cancel)
    {
        held.Take();
        WalLock = WalDirectory.Claim(options);
        _identity.ForgetRefusedForce(note);
        if (_identity.IsFirstStart(note))
        {
            await _identity.RequireNoPredecessorAsync(note, isForced: false, cancel).ConfigureAwait(false);
        }

        if (options.ForcesNewCluster)
        {
            logger.NewClusterNotForcedAgain();
        }

        if (note.Token is not null && note.Members.Count > 0 && note.Name == options.Name && !options.JoinsAutomatically
            && ServerIdentity.ClusterId(note.Token, options.InitialCluster, note.Snapshot) != note.ClusterId)
        {
            logger.InitialClusterIgnored(note.Name, note.ClusterId.ToString("x16", null));
        }

        return note;
    }

    private Task<MemberNote> ForceAsync(MemberNote note, bool isInterrupted, CancellationToken cancel)
    {
        WalLock ??= WalDirectory.Claim(options);
        held.HandOver()?.Dispose(); // Each step of the conversion takes the lock itself.
        return ForcedCluster.ConvertAsync(
            options, note, isInterrupted, next => _identity.RequireNoPredecessorAsync(next, isForced: true, cancel),
            logger);
    }

    private string ReasonFor(StartCase refusal, DirectoryState state) => (refusal, state.Note) switch
    {
        (StartCase.RefuseOtherNode, { } note) =>
            $"{options.DataPath}: expected the data of node {options.Name}, found that of node {note.Name} (id "
            + $"{note.Node:x16}) of cluster {note.ClusterId:x16}. Each node needs its own data directory; to run as "
            + $"that node, use --name {note.Name}.",
        (StartCase.RefuseOtherToken, { } note) =>
            $"{options.DataPath}: expected the data of a cluster with the token '{options.InitialClusterToken}', found "
            + $"that of node {note.Name} of cluster {note.ClusterId:x16} with the token '{note.Token}'. Use another "
            + "--data-dir for another cluster.",
        (StartCase.RefuseForceWithoutData, _) =>
            $"--force-new-cluster: expected a node's data in {TypedText.Quote(options.DataPath)}, found none. Is the "
            + "volume mounted?",
        _ => $"{Path.Combine(options.DataPath, IdentityWatch.ReplacedFileName)}: {state.Replaced}",
    };
}
