using System.Globalization;

namespace Kvorum.Simulator;

/// <summary>
/// Generates lease operations. Clients attach keys to a lease, renew it regularly or just as it expires, stop renewing
/// it, revoke it, and query it and its keys. The attached keys either belong to the main workload or are shared by a
/// few leases.
/// </summary>
internal static class LeaseWorkload
{
    private const int NumberFirst = 1_000_000;

    /// <summary>
    /// The size of the range of operation ids (<c>PlannedOperation.Number</c>) that is reserved for each lease.
    /// </summary>
    private const int NumbersPerLease = 32;

    /// <summary>The number of consecutive leases that share one key, which no other workload writes.</summary>
    private const int LeasesPerKey = 4;

    private const long LeasesBegin = 500_000;
    private const long Second = 1_000_000;

    /// <summary>The delay in microseconds before each write that follows a grant.</summary>
    private const long WriteGap = 1_000;

    private static readonly int[] Seconds = [1, 1, 2, 2, 5, 10];

    public static void Draw(KeyedRandom random, SimSettings settings, List<PlannedOperation> operations)
    {
        if (settings.LeasesPerMinute == 0)
        {
            return;
        }

        var gap = 60 * Second / settings.LeasesPerMinute;
        var lease = 0;
        for (var at = LeasesBegin; at < settings.SafetyPhase; at += gap)
        {
            lease++;
            var rng = new RandomSequence(random, RandomStreamId.Workload, 0x2000000UL + (ulong)lease);
            new Life(settings, rng, lease, operations).Draw(at + rng.Between(0, gap - 1));
        }

        DrawTtlWrites(new RandomSequence(random, RandomStreamId.Workload, 0x2000000UL), settings, operations);
    }

    /// <summary>
    /// Generates writes with a TTL. Half go to keys that other operations overwrite and delete, and half to a few
    /// separate keys that are left to expire.
    /// </summary>
    private static void DrawTtlWrites(RandomSequence rng, SimSettings settings, List<PlannedOperation> operations)
    {
        var count = settings.TtlWritesPerMinute * settings.SafetyPhase / (60 * Second);
        for (var number = NumberFirst - (int)count; number < NumberFirst; number++)
        {
            var at = rng.Between(0, settings.SafetyPhase - 1);
            var key = rng.Below(2) == 0 ? $"k.ttl{rng.Below(4)}" : Workload.Register(settings, rng, at);
            var write = new Step(StepKind.Write, key, $"v{number}", null) { TtlSeconds = rng.Pick(Seconds) };
            var client = Workload.Client(settings, rng, at);
            operations.Add(new PlannedOperation(number, client, at, [write], false, true));
        }
    }

    /// <summary>Generates the operations of one lease, from its grant to its expiry or revocation.</summary>
    private sealed class Life(SimSettings settings, RandomSequence rng, int lease, List<PlannedOperation> operations)
    {
        private readonly string _id = lease.ToString(CultureInfo.InvariantCulture);
        private readonly string _key = $"k.lease{lease / LeasesPerKey}";
        private int _next = NumberFirst + (lease * NumbersPerLease);
        private int _client;

        private long Election => (long)settings.ElectionTicks * settings.TickMicroseconds;

        public void Draw(long at)
        {
            var seconds = rng.Pick(Seconds);
            _client = Workload.Client(settings, rng, at);
            Add(at, new Step(StepKind.Grant, _id, seconds.ToString(CultureInfo.InvariantCulture), null));
            for (var keys = 1 + rng.Below(3); keys > 0; keys--)
            {
                at += WriteGap;
                Write(at);
            }

            var end = rng.Below(4) switch
            {
                0 => at,
                1 => RenewNearExpiry(at, seconds),
                _ => RenewRegularly(at, seconds),
            };
            for (var reads = rng.Below(4); reads > 0; reads--)
            {
                var over = end + (seconds * Second) + Election;
                Add(rng.Between(over - Second, over + Second), new Step(StepKind.Read, _key, null, null));
            }

            if (rng.Below(3) == 0)
            {
                Add(rng.Between(at, end + (seconds * Second)), new Step(StepKind.TimeToLive, _id, null, null));
            }

            if (rng.Below(4) == 0)
            {
                Add(end + rng.Between(0, seconds * Second), new Step(StepKind.Revoke, _id, null, null));
            }
        }

        /// <summary>
        /// Renews the lease three times per TTL, as real clients do, and then stops. Returns the last renewal's time.
        /// </summary>
        private long RenewRegularly(long at, int seconds)
        {
            for (var rounds = 1 + rng.Below(8); rounds > 0; rounds--)
            {
                at += seconds * Second / 3;
                Add(at, new Step(StepKind.KeepAlive, _id, null, null));
            }

            return at;
        }

        /// <summary>
        /// Plans renewals that race with the lease's expiry. The leader proposes the expiry one election timeout after
        /// the TTL has elapsed. Each renewal is shifted by a random offset, to allow for the time needed to commit and
        /// apply it.
        /// </summary>
        private long RenewNearExpiry(long at, int seconds)
        {
            for (var rounds = 1 + rng.Below(3); rounds > 0; rounds--)
            {
                at += (seconds * Second) + Election;
                var late = rng.Between(-settings.TickMicroseconds, rng.Pick([5_000, 40_000, 300_000]));
                Add(at + late, new Step(StepKind.KeepAlive, _id, null, null));
            }

            return at;
        }

        /// <summary>
        /// Writes a key with the lease, either unconditionally or only if the key is absent, as a lock does.
        /// </summary>
        private void Write(long at)
        {
            var key = rng.Below(2) == 0 ? _key : Workload.Register(settings, rng, at);
            var write = new Step(StepKind.Write, key, $"v{_next}", null) { Lease = lease };
            if (rng.Below(4) == 0)
            {
                Add(at, new Step(StepKind.CompareValue, key, null, null), write);
            }
            else
            {
                Add(at, write);
            }
        }

        private void Add(long at, params Step[] steps)
        {
            if (at < Workload.End(settings))
            {
                var client = rng.Below(8) == 0 ? Workload.Client(settings, rng, at) : _client;
                var hasSession = steps[0].Kind is not (StepKind.TimeToLive or StepKind.Read)
                    && (steps[0].Kind is not StepKind.KeepAlive || lease % 4 == 0);
                operations.Add(new PlannedOperation(_next++, client, at, steps, false, hasSession));
            }
        }
    }
}
