using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Makes the leader of a restored cluster raise the revision and discard the history (docs/internals/formats.md,
/// "Migrations"). The members were restored at different times, so they can agree on a reading of the clock only
/// through the log. Used on the replica's thread.
/// </summary>
internal sealed class RestoreCompletion(NodeOptions options, KvMachine machine, Proposals proposals, TimeProvider time)
{
    private long _proposeAt;

    /// <summary>
    /// Returns the commands that finish a restore. If this node lags, or another leader has proposed its own, the state
    /// machine refuses those that do not fit, so the revision jumps only once.
    /// </summary>
    /// <param name="revision">The revision to continue at; the current one if it has jumped already.</param>
    public static Command[] Steps(Migration restore, long revision) =>
    [
        new SetMigration(restore with { Phase = MigrationPhase.Following, Revision = revision }),
        new ImportRows(revision, default) { CompactRevision = revision },
        new SetMigration(restore with { Phase = MigrationPhase.Compared, Revision = revision }),
        new SetMigration(restore with { Phase = MigrationPhase.Finished, Revision = revision }),
    ];

    public void OnTick(long now, RaftNode raft)
    {
        if (machine.Migration is not { IsRestore: true, RefusesWrites: true } restore || raft.Role is not Role.Leader
            || now < _proposeAt)
        {
            return;
        }

        _proposeAt = now + options.ElectionTicks;
        var revision = restore.Phase is MigrationPhase.Copying
            ? RevisionJump.Target(Math.Max(machine.Engine.Revision, options.UsedRevision), time.GetUtcNow())
            : Math.Max(machine.Engine.Revision, restore.Revision);
        foreach (var step in Steps(restore, revision))
        {
            proposals.Add(step with { Identity = StateMaintenance.SenderOf(machine) });
        }
    }
}
