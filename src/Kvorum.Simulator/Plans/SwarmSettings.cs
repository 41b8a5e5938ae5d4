namespace Kvorum.Simulator;

/// <summary>Draws a run's settings for swarm testing: each feature or fault may be disabled, rare or extreme.</summary>
internal static class SwarmSettings
{
    /// <summary>
    /// For each kind of fault: the percentage of runs that enable it, its highest rate and its longest mean duration.
    /// Only faults that the cluster recovers from unaided get high rates.
    /// </summary>
    private static readonly (FaultKind Kind, int OnPercent, int PerMinuteMax, long DurationMax)[] Kinds =
    [
        (FaultKind.Partition, 50, 30, 8_000_000),
        (FaultKind.OneWay, 35, 20, 8_000_000),
        (FaultKind.Bridge, 20, 10, 8_000_000),
        (FaultKind.MajoritiesRing, 15, 6, 8_000_000),
        (FaultKind.Flap, 20, 10, 5_000_000),
        (FaultKind.SlowLink, 30, 20, 5_000_000),
        (FaultKind.HalfOpen, 20, 10, 8_000_000),
        (FaultKind.CorruptFrame, 25, 20, 5_000_000),
        (FaultKind.ClientCut, 20, 10, 3_000_000),
        (FaultKind.Crash, 60, 30, 5_000_000),
        (FaultKind.CrashAtDiskOperation, 50, 40, 3_000_000),
        (FaultKind.CrashAfterSend, 35, 30, 2_000_000),
        (FaultKind.Pause, 35, 20, 5_000_000),
        (FaultKind.RestartLoop, 15, 6, 3_000_000),
        (FaultKind.PowerLoss, 30, 10, 1_000_000),
        (FaultKind.GracefulStop, 25, 10, 2_000_000),
        (FaultKind.SlowDisk, 30, 15, 4_000_000),
        (FaultKind.SyncError, 20, 6, 500_000),
        (FaultKind.ReadError, 10, 6, 500_000),
        (FaultKind.DiskFull, 20, 6, 3_000_000),
        (FaultKind.BitRot, 20, 6, 0),
        (FaultKind.MisdirectedWrite, 6, 3, 0),
        (FaultKind.LostWrite, 6, 3, 0),
        (FaultKind.WipedDirectory, 8, 3, 0),
        (FaultKind.OldBackup, 8, 3, 5_000_000),
        (FaultKind.TornTail, 6, 3, 0),
        (FaultKind.ClockDrift, 15, 10, 10_000_000),
        (FaultKind.ClockJump, 15, 10, 0),
        (FaultKind.TakeSnapshot, 25, 20, 0),
        (FaultKind.StaleWrite, 15, 6, 0),
        (FaultKind.UpdateMember, 25, 20, 0),
        (FaultKind.OldLeaderReturns, 30, 10, 4_000_000),
    ];

    private static readonly (FaultKind Kind, int OnPercent, int PerMinuteMax, long DurationMax)[] DiskKinds =
    [
        (FaultKind.NoSpace, 20, 20, 4_000_000),
        (FaultKind.KillThenPowerLoss, 30, 60, 4_000_000),
    ];

    private static readonly (FaultKind Kind, int OnPercent, int PerMinuteMax, bool IsChange)[] MemberKinds =
    [
        (FaultKind.AddMember, 80, 15, true),
        (FaultKind.RemoveMember, 80, 12, true),
        (FaultKind.ReplaceMember, 60, 10, true),
        (FaultKind.TransferLeadership, 30, 20, false),
        (FaultKind.MoveMember, 20, 8, false),
    ];

    public static SimSettings Draw(ulong seed)
    {
        var rng = new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 0);
        var isCalm = rng.Below(20) == 0;
        var settings = Network(rng, Cluster(rng), isCalm);
        settings = WithLongerTimeout(settings) with { IsBeyondTolerance = LossPlan.IsBeyondTolerance(seed) };
        settings = isCalm ? settings : settings with
        {
            Faults = Faults(rng, Kinds),
            ApplyDelayMean = rng.Pick([0, 0, 0, 0, 20_000, 300_000]),
        };
        settings = Members(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 1), settings, isCalm);
        settings = isCalm ? settings : Disks(new(new KeyedRandom(seed), RandomStreamId.Settings, 30), settings);
        settings = Sessions(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 2), settings);
        settings = Memory(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 20), settings);
        settings = Distance(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 36), settings);
        settings = BusyJoin(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 37), settings);
        settings = Watchers(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 3), settings);
        settings = Upgrades(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 38), settings, isCalm);
        settings = Auth(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 39), settings);
        settings = Placement(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 60), settings);
        var notices = new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 40);
        settings = settings with { DefersCommitNotices = notices.Below(4) != 0 };
        settings = Quota(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 61), settings);
        settings = Tenants(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 62), settings);
        settings = Leases(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 4), settings);
        return SlowApplies(new RandomSequence(new KeyedRandom(seed), RandomStreamId.Settings, 63), settings);
    }

    /// <summary>
    /// In some of the runs that use leases, makes nodes stall while applying entries. Runs with little memory are
    /// skipped: there a stall would fill the backlog of unapplied entries, and leases would expire later than
    /// <c>LeaseExpiryInvariant</c> (L1) allows.
    /// </summary>
    private static SimSettings SlowApplies(RandomSequence rng, SimSettings settings) =>
        settings.LeasesPerMinute == 0 || settings.Faults.Count == 0 || rng.Below(2) == 0
        || settings.MemoryBytesMax != new SimSettings().MemoryBytesMax
            ? settings
            : settings with { Faults = [.. settings.Faults, new(FaultKind.SlowApply, 6, 4_000_000)] };

    private static SimSettings Placement(RandomSequence rng, SimSettings settings) =>
        rng.Below(4) != 0 || settings.IsBeyondTolerance ? settings : settings with
        {
            LeaderPriorities = rng.Below(3) == 0
                ? 0
                : Enumerable.Range(0, 9).Aggregate(0, (digits, _) => (10 * digits) + rng.Pick([0, 1, 1, 2, 3])),
            SlowMember = rng.Below(settings.Voters + 1),
            SlowPart = rng.Below(3),
        };

    /// <summary>
    /// Gives some runs a storage quota so small that the key history, or even the current data, soon fills it. Runs
    /// that include old builds get no quota.
    /// </summary>
    private static SimSettings Quota(RandomSequence rng, SimSettings settings) =>
        rng.Below(5) != 0 || settings.IsBeyondTolerance || settings.NewBuilds != SimSettings.NodeSlotsMax
            ? settings
            : settings with { QuotaBytes = rng.Pick([1_500, 2_500, 6_000, 20_000]) };

    /// <summary>
    /// Enables quota changes in half of the runs with authentication, and in an eighth of the others.
    /// </summary>
    private static SimSettings Tenants(RandomSequence rng, SimSettings settings) =>
        rng.Below(settings.AuthChangesPerMinute > 0 ? 2 : 8) != 0 || settings.IsBeyondTolerance
            ? settings
            : settings with { QuotaChangesPerMinute = rng.Pick([20, 60, 300]) };

    private static SimSettings Auth(RandomSequence rng, SimSettings settings) =>
        rng.Below(6) != 0 || settings.IsBeyondTolerance
            ? settings
            : settings with { AuthChangesPerMinute = rng.Pick([120, 600]) };

    /// <summary>Mixes old and new builds in about a third of the runs. The others use only the latest build.</summary>
    private static SimSettings Upgrades(RandomSequence rng, SimSettings settings, bool isCalm) =>
        rng.Below(3) != 0 || isCalm || settings.IsBeyondTolerance
            ? settings with { NewBuilds = SimSettings.NodeSlotsMax }
            : settings with
            {
                NewBuilds = rng.Pick([0, 0, settings.Voters - 1, settings.Voters]),
                Faults =
                [
                    .. settings.Faults,
                    new(FaultKind.UpgradeNode, rng.Pick([20, 60]), 200_000),
                    new(FaultKind.RollBackNode, rng.Pick([2, 10]), 200_000),
                    new(FaultKind.FinalizeUpgrade, rng.Pick([2, 30, 30]), 200_000),
                ],
            };

    private static SimSettings Leases(RandomSequence rng, SimSettings settings) => settings.IsBeyondTolerance
        ? settings
        : settings with
        {
            LeasesPerMinute = rng.Pick([0, 0, 0, 15, 60]),
            CompactionsPerMinute = rng.Pick([0, 0, 0, 10, 60]),
            LeaseCheckpoint = rng.Pick([300_000_000L, 500_000, 2_000_000]),
            Faults = settings.Faults.Count > 0 && rng.Below(8) == 0
                ? [.. settings.Faults, new(FaultKind.Starve, 4, 4_000_000)]
                : settings.Faults,
            TtlWritesPerMinute = settings.NewBuilds == SimSettings.NodeSlotsMax ? rng.Pick([0, 60]) : 0,
        };

    /// <summary>
    /// Gives some runs so little memory that most of the log is only on disk. Skips runs with slow links or disks,
    /// where the small replication windows that result could not sustain the load.
    /// </summary>
    private static SimSettings Memory(RandomSequence rng, SimSettings settings) =>
        rng.Below(4) != 0 || settings.DelayMean > 2_000 || settings.SyncMean > 3_000 ? settings : settings with
        {
            MemoryBytesMax = rng.Pick([256L * 1024, 1024 * 1024]),
            ValueBytes = rng.Pick([0, 1_500]),
            ApplyDelayMean = Math.Min(20_000, settings.ApplyDelayMean),
            SnapshotChunkBytesMax = Math.Max(16 * 1024, settings.SnapshotChunkBytesMax),
            SnapshotLogBytes = Math.Max(32 * 1024, settings.SnapshotLogBytes),
        };

    /// <summary>
    /// Places the nodes of some runs at distant sites, with round trips of up to 300 ms. Kvorum supports such latencies
    /// with its default timeouts and replication windows, so in these runs any randomly chosen short timeout or tiny
    /// window is raised.
    /// </summary>
    private static SimSettings Distance(RandomSequence rng, SimSettings settings) =>
        rng.Below(6) != 0 || settings.MemoryBytesMax != new SimSettings().MemoryBytesMax ? settings : settings with
        {
            SiteDelay = rng.Pick([20_000, 55_000, 75_000, 110_000, 150_000, 150_000]),
            Sites = rng.Pick([2, 3, SimSettings.NodeSlotsMax]),
            ElectionTicks = Math.Max(settings.ElectionTicks, 1_000_000 / settings.TickMicroseconds),
            RequestTimeout = 5_000_000,
            AppendEntriesMax = Math.Max(64, settings.AppendEntriesMax),
            InflightMessagesMax = Math.Max(64, settings.InflightMessagesMax),
            SnapshotChunkBytesMax = Math.Max(4 * 1024, settings.SnapshotChunkBytesMax),
            SnapshotChunksInflightMax = Math.Max(8, settings.SnapshotChunksInflightMax),
        };

    /// <summary>
    /// Adds disk faults. Half of the runs with <c>KillThenPowerLoss</c> faults also start new log segments and truncate
    /// the log often, so that processes are killed during those operations.
    /// </summary>
    private static SimSettings Disks(RandomSequence rng, SimSettings settings)
    {
        var rates = Faults(rng, DiskKinds);
        settings = settings with { Faults = [.. settings.Faults, .. rates] };
        return rates.Exists(rate => rate.Kind is FaultKind.KillThenPowerLoss) && rng.Below(2) == 0
            ? settings with { WalSegmentBytes = 4 * 1024, SnapshotLogBytes = 1024, TrailingEntries = 0 }
            : settings;
    }

    /// <summary>
    /// Makes some high-latency runs add members under constant load. Other faults are off, as they would pause writes.
    /// </summary>
    private static SimSettings BusyJoin(RandomSequence rng, SimSettings settings) =>
        rng.Below(5) != 0 || settings.SiteDelay == 0 || settings.IsBeyondTolerance ? settings : settings with
        {
            Faults = [new FaultRate(FaultKind.AddMember, 12, 0)],
            SafetyPhase = 10_000_000,
            Clients = 16,
            Keys = 32,
            OperationsPerSecond = 60,
            DropPerMillion = 0,
            HeavyTailPerMillion = 0,
        };

    private static SimSettings Watchers(RandomSequence rng, SimSettings settings) => settings.IsBeyondTolerance
        ? settings
        : settings with { Watchers = rng.Pick([0, 0, 0, 1, 4]) };

    /// <summary>
    /// Lets client sessions expire in some runs. If a duplicate of a session's first command arrived after the session
    /// expired, it could legitimately take effect again. To rule that out, runs with delayed duplicates or paused nodes
    /// are skipped, and the sessions' idle timeout exceeds all delays and timeouts combined.
    /// </summary>
    private static SimSettings Sessions(RandomSequence rng, SimSettings settings)
    {
        var mayExpire = rng.Below(3) != 0 && settings.LateDuplicatePerMillion == 0
            && settings.Faults.All(rate => rate.Kind is not FaultKind.Pause);
        return mayExpire ? settings with { SessionIdle = rng.Pick([20_000_000L, 30_000_000]) } : settings;
    }

    private static SimSettings Cluster(RandomSequence rng)
    {
        // Use either the default heartbeat interval and election timeout (100 ms and 1 s), or very different ones. Most
        // choices use a longer tick than the default, because frequent ticks only slow the simulation down.
        var (tick, heartbeat, election) = rng.Pick<(int Tick, int Heartbeat, int Election)>(
        [
            (10_000, 10, 100), (20_000, 5, 50), (10_000, 3, 27), (25_000, 4, 21), (50_000, 2, 20), (50_000, 2, 40),
        ]);
        return new SimSettings
        {
            Voters = rng.Pick([3, 3, 3, 3, 6, 5, 5, 1, 2, 4, 7]),
            TickMicroseconds = tick,
            HeartbeatTicks = heartbeat,
            ElectionTicks = election,
            AppendEntriesMax = rng.Pick([1024, 1024, 64, 8, 2, 1]),
            InflightMessagesMax = rng.Pick([256, 256, 64, 8, 1]),
            WalSegmentBytes = rng.Pick([64L * 1024, 64 * 1024, 4 * 1024, 1024 * 1024]),
            SnapshotLogBytes = rng.Pick([32L * 1024, 4 * 1024, 1024, 256 * 1024, 16L * 1024 * 1024]),
            SnapshotChunkBytesMax = rng.Pick([4 * 1024, 100, 1024, 256 * 1024]),
            TrailingEntries = rng.Pick([20, 0, 0, 3, 200, 10_000]),
            Clients = 1 + rng.Below(8),
            Keys = rng.Pick([2, 4, 8, 8, 32]),
            OperationsPerSecond = rng.Pick([5, 20, 20, 20, 60]),
            RequestTimeout = rng.Pick([2_000_000L, 2_000_000, 500_000, 5_000_000]),
            SafetyPhase = rng.Pick([10_000_000L, 20_000_000, 30_000_000, 30_000_000, 60_000_000]),
            SyncMean = rng.Pick([300, 300, 50, 3_000, 12_000]),
            SlowSyncPerMillion = rng.Pick([0, 1_000, 20_000]),
            CrashKeeps = rng.Pick([0, 1, 2, 3, 3, 3]),
            ClockDriftPerMillion = rng.Pick([0, 0, 100, 50_000, 300_000]),
            SnapshotChunksInflightMax = rng.Pick([8, 8, 1, 2, 64]),
        };
    }

    /// <summary>
    /// Raises the client timeout in runs that combine a small replication window with slow links or disks, because long
    /// waits are expected there.
    /// </summary>
    private static SimSettings WithLongerTimeout(SimSettings settings)
    {
        var isNarrow = settings.AppendEntriesMax * settings.InflightMessagesMax < 64;
        var trip = (2 * settings.DelayMean) + settings.SyncMean;
        return isNarrow && trip > 10_000
            ? settings with { RequestTimeout = Math.Max(settings.RequestTimeout, 5_000_000) }
            : settings;
    }

    private static SimSettings Network(RandomSequence rng, SimSettings settings, bool isCalm)
    {
        settings = settings with
        {
            DelayMin = rng.Pick([20, 100, 100, 1_000]),
            DelayMean = rng.Pick([100, 500, 500, 2_000, 10_000]),
        };
        if (settings.DelayMean >= 2_000)
        {
            // Enforce a minimum snapshot chunk size. Sending a snapshot in tiny chunks over a slow network, perhaps one
            // chunk at a time, would take longer than a phase of the run.
            const int ChunkBytes = 4 * 1024;
            settings = settings with { SnapshotChunkBytesMax = Math.Max(ChunkBytes, settings.SnapshotChunkBytesMax) };
        }

        return isCalm ? settings : settings with
        {
            DropPerMillion = rng.Pick([0, 0, 1_000, 20_000, 100_000]),
            DuplicatePerMillion = rng.Pick([0, 1_000, 50_000]),
            LateDuplicatePerMillion = rng.Pick([0, 1_000, 10_000]),
            ReorderPerMillion = rng.Pick([0, 1_000, 100_000]),
            HeavyTailPerMillion = rng.Pick([0, 1_000, 20_000]),
        };
    }

    /// <summary>Adds initial learners, membership changes and leadership transfers.</summary>
    private static SimSettings Members(RandomSequence rng, SimSettings settings, bool isCalm)
    {
        if (settings.IsBeyondTolerance)
        {
            return settings; // Skip runs that lose more data than the cluster tolerates; they test only that data loss.
        }

        settings = settings with { Learners = rng.Pick([0, 0, 0, 1, 2, 3]) };
        var changesMembers = rng.Below(3) == 0;
        var rates = new List<FaultRate>(settings.Faults);
        foreach (var (kind, onPercent, perMinuteMax, isChange) in MemberKinds)
        {
            var isOn = rng.Below(100) < onPercent && (changesMembers || !isChange);
            var perMinute = Math.Max(1, perMinuteMax / rng.Pick([1, 3]));
            if (isOn && !isCalm)
            {
                rates.Add(new FaultRate(kind, perMinute, 0));
            }
        }

        return settings with { Faults = rates };
    }

    private static List<FaultRate> Faults(RandomSequence rng, (FaultKind, int, int, long)[] kinds)
    {
        var rates = new List<FaultRate>();
        foreach (var (kind, onPercent, perMinuteMax, durationMax) in kinds)
        {
            var isOn = rng.Below(100) < onPercent;
            var perMinute = Math.Max(1, perMinuteMax / rng.Pick([1, 3, 10]));
            var duration = durationMax / rng.Pick([1, 4, 20]);
            if (isOn)
            {
                rates.Add(new FaultRate(kind, perMinute, duration));
            }
        }

        return rates;
    }
}
