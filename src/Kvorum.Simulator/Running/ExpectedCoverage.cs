namespace Kvorum.Simulator;

/// <summary>
/// The coverage counters that must be non-zero after a sweep (a batch of simulations with different seeds) for a pass
/// to be meaningful. A counter that stays at zero shows that an injected fault has stopped having an effect, or that
/// the random generator never chooses some setting.
/// </summary>
/// <remarks>
/// A counter is listed if it was incremented at least 10 times in each of four sweeps of 400 seeds. Other events, such
/// as a lost log tail or a snapshot deleted during its transfer, are too rare to require.
/// </remarks>
public static class ExpectedCoverage
{
    /// <summary>
    /// The minimum number of seeds for which coverage is checked. With fewer seeds, some counters may stay at zero by
    /// chance.
    /// </summary>
    public const long SeedsMin = 1_000;

    public static IReadOnlyList<string> All { get; } =
    [
        "append.batch", "append.of.committed", "append.refused", "append.reply.late", "apply.batch", "apply.from.disk",
        "auth.allowed", "auth.denied", "auth.replayed",
        "campaign.started", "candidate.died", "candidate.gave.up", "client.left.in.doubt", "client.refused",
        "client.waited.long", "commit.of.several",
        "compacted.again", "compacted.at.delete", "compare.failed", "connection.of.leader.lost",
        "connection.to.leader.lost", "follower.truncates.conflict", "forward.refused", "leader.died",
        "leader.elected", "leader.lost.quorum", "leader.stepped.down", "leaders.two.at.once",
        "lease.asked.for", "lease.end.refused", "lease.expired.after.renewals", "lease.expired.with.keys",
        "lease.renewed.early", "lease.renewed.too.late", "lease.revoked.with.keys", "log.reset",
        "members.change.asked.during.partition", "members.change.by.snapshot", "members.change.refused",
        "members.change.rolled.back", "members.change.while.busy", "members.joint", "members.leader.without.a.vote",
        "members.learner.promoted", "members.learners", "members.moved.before.the.cluster.knew",
        "members.moved.where.the.cluster.knew", "members.one.voter.left",
        "members.removed.node.starts.with.its.old.membership", "members.removed.node.was.told",
        "members.two.operators.at.once", "members.used.id.refused",
        "members.voter.demoted", "members.voter.replaced", "message.of.older.term", "node.lost.power",
        "prevote.hurried", "prevote.refused", "prevote.started", "propose.forwarded", "propose.refused",
        "quota.refused.bytes", "quota.refused.keys", "quota.restored",
        "read.at.leader", "read.local", "read.of.the.future", "read.of.the.past",
        "read.of.what.is.compacted", "read.refused", "restart.empty.log", "restart.with.cut.log",
        "restart.with.log", "restart.with.snapshot", "restart.with.vote", "restart.without.vote", "session.expired",
        "session.unknown", "snapshot.chunk.from.start", "snapshot.in.chunks", "snapshot.installed",
        "snapshot.restored", "snapshot.taken", "snapshot.transferred", "snapshot.with.list.deltas", "standing.lost",
        "space.alarm.cleared", "space.alarm.raised", "space.history.trimmed",
        "transaction.at.compacted.revision", "transaction.of.several",
        "transfer.asked", "upgrade.bootstrapped", "upgrade.finalized", "vote.for.transfer", "vote.refused",
        "watch.compacted", "watch.of.the.future", "watch.read.from.history", "watch.resumed", "watch.told",
        "write.refused.by.quota", "write.refused.for.space", "write.waited.for.room",
    ];

    /// <summary>
    /// The expected counters that a sweep missed; empty if it had fewer than <see cref="SeedsMin"/> seeds.
    /// </summary>
    public static IReadOnlyList<string> MissedBy(SweepTotals totals)
    {
        ArgumentNullException.ThrowIfNull(totals);
        return totals.Seeds < SeedsMin ? [] : [.. All.Where(counter => !totals.CoverageCounts.ContainsKey(counter))];
    }
}
