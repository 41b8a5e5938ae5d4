namespace Kvorum.Harness.Report;

/// <summary>One experiment of the lab report: its question and the code that runs it.</summary>
/// <param name="Number">The experiment's number, from 1 to 11. It must stay stable, because users refer to it.</param>
internal sealed record Experiment(int Number, string Title, string Question, Func<Trial, Task> RunAsync)
{
    public static IReadOnlyList<Experiment> All { get; } =
    [
        new(1, "All nodes agree on one leader",
            "Does the cluster have exactly one leader, and do all nodes agree on it?",
            CalmExperiments.OneLeaderAsync),
        new(2, "A write makes the log one entry longer",
            "What do a put and an append change on each node?",
            CalmExperiments.WritesRaiseTheLogAsync),
        new(3, "A read changes nothing",
            "Do reads leave a trace in the log of any node?",
            CalmExperiments.ReadsChangeNothingAsync),
        new(4, "A write on one node is visible on all others",
            "Can a read on another node miss an acknowledged write?",
            CalmExperiments.ReadsAreNeverOlderAsync),
        new(5, "The leader stops",
            "Do the others elect a new leader, and do writes continue?",
            LeaderExperiments.LeaderStopsAsync),
        new(6, "The old leader returns",
            "Does a returning leader disrupt the new one, and does it catch up?",
            LeaderExperiments.OldLeaderReturnsAsync),
        new(7, "The majority stops",
            "How does a minority behave alone, and is the data intact when the others return?",
            LeaderExperiments.MajorityStopsAsync),
        new(8, "A partition with the leader in the minority",
            "Both sides receive writes. Which remain after the partition heals?",
            PartitionExperiments.LeaderInMinorityAsync),
        new(9, "A partition with the leader in the majority",
            "Does the minority depose a healthy leader when it reconnects?",
            PartitionExperiments.LeaderInMajorityAsync),
        new(10, "An entry that was never committed",
            "An isolated leader keeps appending to its log. What happens to those entries?",
            PartitionExperiments.UncommittedEntryAsync),
        new(11, "All nodes are killed during writes",
            "Is every acknowledged write on disk, and does a write that was sent twice take effect once?",
            CrashExperiment.AllAreKilledAsync),
    ];
}
