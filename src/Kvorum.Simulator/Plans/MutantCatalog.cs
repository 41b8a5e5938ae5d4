namespace Kvorum.Simulator;

/// <summary>A realistic bug that is seeded into the code to verify that the simulator finds it.</summary>
/// <param name="Number">The bug's stable number in docs/internals/simulator.md.</param>
/// <param name="Bug">A description that completes the sentence "A node that …".</param>
/// <param name="Origin">The system or publication that the bug comes from; empty if it has no specific source.</param>
public sealed record Mutant(int Number, string Bug, string Origin)
{
    /// <summary>Bugs numbered up to this value are in the core Raft algorithm.</summary>
    public const int RaftLast = 24;

    /// <summary>
    /// The maximum number of simulation runs, each with its own random seed, that may be needed to find the bug.
    /// </summary>
    public int SeedsMax => Number <= RaftLast ? 2_000 : 20_000;
}

/// <summary>
/// Lists the deliberate bugs that a build with -p:Mutants=true contains. An ordinary build does not include their code.
/// </summary>
public static class MutantCatalog
{
    /// <summary>Whether this build has the seeded bugs in it.</summary>
#if MUTANTS
    public static bool IsBuiltIn => true;
#else
    public static bool IsBuiltIn => false;
#endif

    public static IReadOnlyList<Mutant> All { get; } = [.. UpTo40, .. From41];

    private static Mutant[] UpTo40 =>
    [
        new(1, "commits an entry of an earlier term by counting", "LogCabin #44, PySyncObj #169"),
        new(2, "does not write its vote", "PySyncObj #84"),
        new(3, "starts in term 0 again", "PySyncObj #202"),
        new(4, "grants its vote whatever the candidate's log", ""),
        new(5, "compares the length of logs before their last term", "openraft"),
        new(6, "truncates its log after the entries of every AppendEntries", "openraft"),
        new(7, "takes min(leader commit, own last index) as commit index", "Scylla #9965"),
        new(8, "counts a vote each time it arrives", ""),
        new(9, "counts vote replies of other terms", "Xraft #33"),
        new(10, "takes the match index of a reply from an older term", "PySyncObj #167"),
        new(11, "decreases the commit index", "PySyncObj #166"),
        new(12, "acknowledges entries before they are durable", "NATS, PySyncObj #84"),
        new(13, "counts the leader's own entries before they are durable", "etcd #14370"),
        new(14, "answers a read barrier without a round of heartbeats", ""),
        new(15, "answers read barriers before the term's first commit", "thesis §6.4"),
        new(16, "lets an old heartbeat reply confirm a newer read round", "etcd #20418"),
        new(17, "answers reads from a lease that ignores drift and pauses", ""),
        new(18, "uses a membership when committed, not when appended", "thesis §4.1"),
        new(19, "begins a membership change before the last one is committed", "single-server change bug, 2015"),
        new(20, "counts a joint membership as one set", "openraft"),
        new(21, "counts learners for commitment and votes", ""),
        new(22, "lets a non-voting leader count itself", ""),
        new(23, "resets the election timer on a denied vote, not on entries", ""),
        new(24, "enters the term of a pre-vote, leads without check-quorum", ""),
        new(25, "installs a snapshot older than its log", "Camunda #6092"),
        new(26, "keeps a conflicting tail after installing a snapshot", "hashicorp/raft #704"),
        new(27, "keeps its membership after installing a snapshot", "openraft #1808"),
        new(28, "installs a snapshot while earlier entries are being applied", "openraft"),
        new(29, "treats a previous entry below its log start as a conflict", "openraft"),
        new(30, "writes term and vote after the entries that need them", "PySyncObj #197"),
        new(31, "publishes files by rename without syncing the directory", ""),
        new(32, "continues after a failed sync", ""),
        new(33, "truncates the log at the first bad checksum, wherever it is", ""),
        new(34, "accepts a record without checking its index and file", ""),
        new(35, "lets a node vote whose directory was replaced", ""),
        new(36, "leaves client sessions out of snapshots", "etcd #14571"),
        new(37, "writes a new segment over an old file without clearing it", ""),
        new(38, "drops session responses when it restores a snapshot", ""),
        new(39, "proposes a forwarded batch again when its leader is lost", ""),
        new(40, "depends on hash table iteration order", ""),
    ];

    private static Mutant[] From41 =>
    [
        new(41, "counts a revision for a change that failed", "etcd #13766"),
        new(42, "drops a delete at the revision that is compacted", "etcd #18089, #19179"),
        new(43, "sends a watcher duplicate events", "etcd #15271"),
        new(44, "reports watch progress ahead of pending events", "etcd #15220"),
        new(45, "loses events queued for a slow watcher", "etcd #17529"),
        new(46, "sends a watcher events from before its start revision", "etcd #20221"),
        new(47, "checks a transaction's old revision against published state", "etcd #18667"),
        new(48, "expires a lease despite a renewal or leader change", "etcd #15247"),
        new(49, "resets every lease's time to live at each election", ""),
        new(54, "includes the end key of a range", ""),
        new(55, "compares with the value before the last write", ""),
        new(56, "returns the previous length from an append", ""),
        new(57, "proposes one transaction as several entries", ""),
        new(58, "answers linearizable reads from a follower's own state", "Xraft #39"),
        new(59, "reports that a timed-out write had no effect", ""),
        new(60, "looks a state hash up under another index (a checker)", ""),
        new(61, "votes in a leadership transfer whatever the candidate's log", ""),
        new(62, "mistakes an old snapshot transfer's end for a newer one's", ""),
        new(63, "promotes a learner in one step, without a joint membership", ""),
        new(64, "votes with a damaged log, without repairing it", ""),
        new(65, "keeps its whole log in memory when it starts", ""),
        new(66, "deletes segments at start before their checkpoint is durable", ""),
        new(67, "relies at start on a snapshot whose name is not durable", ""),
        new(68, "seals a segment at start before the next one's name is durable", ""),
        new(69, "retries for ever a log that one ENOSPC made unusable", ""),
        new(70, "gives up a follower's read after two heartbeats", ""),
        new(71, "promotes only a learner that catches up within a heartbeat", "thesis §4.2.1"),
        new(72, "raises the cluster version before every member is fenced", ""),
        new(73, "admits an old build after the upgrade was finalized", ""),
        new(76, "keeps a revoked permission in the users of its role", ""),
        new(77, "trusts its snapshot's permissions before it replays its log", ""),
        new(90, "keeps leading with priority 0", ""),
    ];

    /// <summary>Switches one seeded bug on in this process, or off with 0.</summary>
    /// <exception cref="NotSupportedException">The number is not 0, and the build has no seeded bugs.</exception>
    public static void SwitchOn(int number)
    {
#if MUTANTS
        Raft.RaftMutants.Active = number;
#else
        if (number != 0)
        {
            throw new NotSupportedException($"Mutant {number}: this build was made without -p:Mutants=true.");
        }
#endif
    }
}
