using System.Globalization;

namespace Kvorum.Simulator;

/// <summary>
/// Generates compactions, either near the newest revision or exactly at the revision of a delete, and sometimes repeats
/// them. It also generates reads at revisions before and after the compacted one, both as separate requests and inside
/// transactions that write.
/// </summary>
internal static class CompactionWorkload
{
    private const int NumberFirst = 20_000_000;

    /// <summary>
    /// How many operation ids are reserved for each compaction, together with the operations that are generated along
    /// with it.
    /// </summary>
    private const int NumbersPerTurn = 16;

    private const long CompactionsBegin = 700_000;
    private const long Minute = 60_000_000;

    /// <summary>The bound on how many revisions into the past a client reads or compacts.</summary>
    private const int RevisionsMax = 20;

    public static void Draw(KeyedRandom random, SimSettings settings, List<PlannedOperation> operations)
    {
        if (settings.CompactionsPerMinute == 0)
        {
            return;
        }

        var gap = Minute / settings.CompactionsPerMinute;
        var turn = 0;
        for (var at = CompactionsBegin; at < Workload.End(settings); at += gap)
        {
            turn++;
            var rng = new RandomSequence(random, RandomStreamId.Workload, 0x3000000UL + (ulong)turn);
            new Turn(settings, rng, turn, operations).Draw(at + rng.Between(0, gap - 1));
        }
    }

    private sealed class Turn(SimSettings settings, RandomSequence rng, int turn, List<PlannedOperation> operations)
    {
        private int _next = NumberFirst + (turn * NumbersPerTurn);

        public void Draw(long at)
        {
            var client = Workload.Client(settings, rng, at);
            var kind = rng.Below(8);
            if (kind < 4)
            {
                // Delete a key, then compact at the newest revision that the client has seen. If the key existed, that
                // is exactly the delete's revision.
                Add(client, at, new Step(StepKind.Delete, Workload.Register(settings, rng, at), null, null));
                Compact(client, at, 0);
            }
            else if (kind < 7)
            {
                Compact(client, at, Distance());
            }

            if (rng.Below(4) == 0)
            {
                Compact(client, at, 0);
            }

            for (var reads = rng.Below(4); reads > 0; reads--)
            {
                var reader = rng.Below(2) == 0 ? client : Workload.Client(settings, rng, at);
                Read(reader, at + rng.Between(0, 20_000));
            }
        }

        private void Compact(int client, long at, int distance) =>
            Add(client, at, new Step(StepKind.Compact, "", distance.ToString(CultureInfo.InvariantCulture), null));

        private void Read(int client, long at)
        {
            var key = Workload.Register(settings, rng, at);
            var read = new Step(StepKind.ReadAt, key, Distance().ToString(CultureInfo.InvariantCulture), null);
            if (rng.Below(2) == 0)
            {
                Add(client, at, read);
            }
            else
            {
                var written = Workload.Register(settings, rng, at);
                Add(client, at, read, new Step(StepKind.Write, written, $"v{_next}", null));
            }
        }

        private int Distance() => rng.Below(10) == 0 ? 1 + rng.Below(3) : -rng.Below(RevisionsMax);

        private void Add(int client, long at, params Step[] steps)
        {
            var isRead = steps is [{ Kind: StepKind.ReadAt }];
            var isLocal = isRead && rng.Below(2) == 0;
            operations.Add(new PlannedOperation(_next++, client, at, steps, isLocal, !isRead));
        }
    }
}
