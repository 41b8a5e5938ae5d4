using System.Collections.Concurrent;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

/// <summary>History gives way before writes stop, and the space alarm ends by itself.</summary>
public sealed class HistoryTrimTests
{
    private const int MiB = 1 << 20;
    private const int Quota = 4 * MiB;

    private static readonly string Value = new('v', 20_000);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task The_tightest_member_drops_only_the_history_that_it_must(int size)
    {
        await using var cluster = await TestCluster.StartAsync(
            size, options => options.Node == 1 ? options with { EngineBytesMax = Quota } : options);
        await OverwriteAsync(cluster[(ulong)size], 3 * Quota, keys: 170);

        await TestCluster.UntilAsync("room", () => cluster[1].Status.DataBytes < Quota);
        await cluster.ConvergedAsync();
        var status = cluster[1].Status;
        Assert.InRange(status.DataBytes, Quota / 8 * 7, Quota);
        Assert.InRange(status.LiveBytes, 170 * Value.Length, 172 * Value.Length);
        Assert.Empty(status.Alarms);
        Assert.InRange(status.EngineBytes, status.DataBytes + 1, 2 * Quota);
    }

    [Fact]
    public async Task A_backlog_of_entries_does_not_overrun_the_memory_for_the_state()
    {
        var probe = new Probe();
        await using var cluster = await TestCluster.StartAsync(
            1, options => options with { MemoryBytesMax = 96 * MiB, EngineBytesMax = 48 * MiB, Observer = probe });
        await OverwriteAsync(cluster[1], 120 * MiB, keys: 1_900, random: new Random(1));
        var revision = cluster[1].Revision;
        await cluster.StopAsync(1);

        probe.PeakBytes = 0;
        cluster.Start(1);
        await TestCluster.UntilAsync("the replay", () => cluster[1].Revision == revision);
        Assert.InRange(probe.PeakBytes, 48 * MiB, cluster.OptionsOf(1).Memory.StateBytes + (2 * MiB));
    }

    [Fact]
    public async Task A_smaller_member_makes_room_for_the_live_data_that_it_catches_up_with_but_not_for_history()
    {
        var sizing = new MemorySizing(allowedBytes: 2 * Quota, ceilingBytes: 1024 * MiB, hasDefaultQuota: true);
        var isLimited = false;
        await using var cluster = await TestCluster.StartAsync(3, options =>
            isLimited && options.Node == 3 ? options with { EngineBytesMax = Quota, Sizing = sizing } : options);
        await cluster.StopAsync(3);
        var leader = await cluster.LeaderAsync();
        await OverwriteAsync(leader, 16 * MiB, keys: 420);

        isLimited = true;
        cluster.Start(3);
        await TestCluster.UntilAsync("the size", () => sizing.IsSettled);
        var size = sizing.Size;
        await OverwriteAsync(cluster[3], 10 * MiB, keys: 500);

        Assert.InRange(size.DefaultQuotaBytes, 13 * MiB, 14 * MiB);
        Assert.Equal(size, sizing.Size);
        await TestCluster.UntilAsync("room", () => cluster[3].Status.DataBytes <= size.DefaultQuotaBytes);
        Assert.Empty(cluster[3].Status.Alarms);
    }

    [Fact]
    public async Task A_client_that_compacts_by_itself_notices_no_trim()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with { EngineBytesMax = Quota });
        await OverwriteAsync(cluster[1], 2 * Quota, keys: 1);

        Assert.InRange(cluster[1].Status.CompactedRevision, 3, long.MaxValue);
        Assert.Equal(CommandStatus.Ok, (await ProposeAsync(cluster[1], new Compact(2))).Status);
        Assert.Equal(CommandStatus.Compacted, (await ProposeAsync(cluster[1], new Compact(2))).Status);
        Assert.Equal(CommandStatus.Ok, (await ProposeAsync(cluster[1], new Compact(cluster[1].Revision))).Status);
    }

    [Fact]
    public async Task Without_a_quota_memory_limits_history()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with { MemoryBytesMax = 8 * MiB });
        await OverwriteAsync(cluster[1], 8 * MiB, keys: 1);
        await TestCluster.UntilAsync("room", () => cluster[1].Status is { DataBytes: > 4 * MiB and < 5 * MiB });
    }

    [Fact]
    public async Task Without_a_quota_some_history_stays_beside_much_live_data()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with { MemoryBytesMax = 8 * MiB });
        await OverwriteAsync(cluster[1], 8 * MiB, keys: 280);
        await TestCluster.UntilAsync(
            "a trim", () => cluster[1].Status is { CompactedRevision: > 0, HistoryBytes: < MiB });
        Assert.InRange(cluster[1].Status.HistoryBytes, MiB / 4, MiB);
    }

    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData(8)]
    [InlineData(40)] // A quarter of the node's files is more than is free.
    public async Task Only_a_lasting_shortage_that_a_trim_can_end_limits_history(int historyMiB)
    {
        const long Plenty = long.MaxValue / 2;
        var (readings, usual) = (new ConcurrentQueue<long>(), Plenty);
        await using var cluster = await TestCluster.StartAsync(1, options => options with
        {
            FreeDiskBytes = () => readings.TryDequeue(out var free) ? free : Volatile.Read(ref usual),
            DiskShortageMin = TimeSpan.FromSeconds(1),
        });
        await OverwriteAsync(cluster[1], historyMiB * MiB, keys: 1);
        Array.ForEach([Plenty, 6 * MiB, Plenty, MiB, MiB, Plenty], readings.Enqueue);
        await TestCluster.UntilAsync("a brief shortage and a full disk", () => readings.IsEmpty);
        Assert.Equal(0, cluster[1].Status.CompactedRevision);

        Volatile.Write(ref usual, 6 * MiB);
        await TestCluster.UntilAsync("a compaction", () => cluster[1].Status.DataBytes < 6 * MiB);
        Assert.InRange(cluster[1].Status.HistoryBytes, 3 * MiB, 6 * MiB);
    }

    [Theory]
    [InlineData(ClusterVersion.Migration, 7 * MiB, CommandStatus.Ok)]
    [InlineData(ClusterVersion.Unattended, 5 * MiB, CommandStatus.SpaceExceeded)]
    public async Task A_quota_is_reduced_only_from_version_5_on(int version, long quota, CommandStatus last)
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with
        {
            MemoryBytesMax = 8 * MiB,
            EngineBytesMax = 7 * MiB,
            ReducesQuota = true,
            SupportedVersion = version,
        });
        for (var key = 0; key < 6; key++)
        {
            await TestCluster.PutAsync(cluster[1], $"{key}", new string('v', MiB));
        }

        Assert.Equal(last, (await TestCluster.PutAsync(cluster[1], "last", Value)).Status);
        Assert.Equal(quota, cluster[1].Status.EngineBytesMax);
    }

    [Fact]
    public async Task History_gives_way_to_a_large_delete()
    {
        await using var cluster = await TestCluster.StartAsync(
            1, options => options with { MemoryBytesMax = 64 * MiB, EngineBytesMax = 40 * MiB });
        await OverwriteAsync(cluster[1], 26 * MiB, keys: 1);
        await Parallel.ForAsync(
            0, 350, async (i, _) => await TestCluster.PutAsync(cluster[1], $"k{i}".PadRight(30_000), ""));

        var delete = new DeleteRange("k"u8.ToArray(), "l"u8.ToArray());
        Assert.Equal(CommandStatus.Ok, (await ProposeAsync(cluster[1], delete)).Status);
        var compacted = await cluster[1].AskApplierAsync(machine => machine.Engine.CompactedRevision, Cancel);
        Assert.InRange(compacted, 1, 1_000);
    }

    [Fact]
    public async Task History_gives_way_to_a_transaction_that_rewrites_many_values()
    {
        await using var cluster = await TestCluster.StartAsync(
            1, options => options with { EngineBytesMax = 16 * MiB });
        for (var i = 0; i < 14; i++)
        {
            await TestCluster.PutAsync(cluster[1], $"{i % 6}", new string('v', MiB));
        }

        var puts = Enumerable.Range(0, 6).Select(key => TestCluster.PutOf($"{key}", "") with { KeepsValue = true });
        var rewrite = new Txn([], [.. puts.Select(put => new TxnOperation { Put = put })], []);
        Assert.Equal(CommandStatus.Ok, (await ProposeAsync(cluster[1], rewrite)).Status);
    }

    [Fact]
    public async Task The_alarm_of_a_disconnected_member_ends()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await cluster.StopAsync(3);
        var leader = await cluster.LeaderAsync();
        await ProposeAsync(leader, new SetAlarm(new(3, AlarmKind.SpaceExceeded), IsRaised: true));
        Assert.Equal(CommandStatus.SpaceExceeded, (await TestCluster.PutAsync(leader, "k", "v")).Status);

        await TestCluster.UntilAsync("the alarm", () => leader.Status.Alarms.Count == 1);
        await TestCluster.UntilAsync("its end", () => leader.Status.Alarms.Count == 0);
        Assert.Equal(CommandStatus.Ok, (await TestCluster.PutAsync(leader, "k", "v")).Status);
    }

    [Theory]
    [InlineData("version")]
    [InlineData("retention")]
    [InlineData("all")]
    public async Task History_that_is_to_be_kept_stops_writes(string reason)
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with
        {
            EngineBytesMax = Quota,
            SupportedVersion = reason == "version" ? ClusterVersion.Migration : ClusterVersion.Latest,
            HistoryAge = reason == "retention" ? TimeSpan.FromHours(1) : null,
            KeepsAllHistory = reason == "all",
        });
        await FillAsync(cluster[1], keys: 1);
        Assert.Equal(0, cluster[1].Status.CompactedRevision);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_retention_keeps_its_history_also_beside_a_byte_quota(bool keepsAll)
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with
        {
            EngineBytesMax = Quota,
            HistoryAge = keepsAll ? null : TimeSpan.FromHours(1),
            KeepsAllHistory = keepsAll,
        });
        await ProposeAsync(cluster[1], new SetQuota(new PrefixQuota(default(ReadOnlyMemory<byte>)) { BytesMax = MiB }));
        await FillAsync(cluster[1], keys: 1);

        Assert.Equal(0, cluster[1].Status.CompactedRevision);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task History_gives_its_memory_to_clients_unless_a_retention_asks_for_it(bool keepsAll)
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with
        {
            MemoryBytesMax = 96 * MiB,
            EngineBytesMax = 48 * MiB,
            KeepsAllHistory = keepsAll,
        });
        var node = cluster[1];
        await OverwriteAsync(node, 40 * MiB, keys: 10);
        await TestCluster.UntilAsync("the status", () => node.Status.Revision == node.Revision);
        var (free, spare) = (node.Status.FreeMemoryBytes, node.Status.SpareMemoryBytes);
        Assert.InRange(spare - free, keepsAll ? 0 : 25 * MiB, keepsAll ? MiB : 40 * MiB);

        node.MemoryArbiter.ClaimedBytes = spare + MiB;
        await TestCluster.UntilAsync("all that was promised", () => node.Status.FreeMemoryBytes >= spare);

        Assert.Equal(keepsAll, node.Status.CompactedRevision == 0);
        Assert.InRange(node.Status.HistoryBytes, 3 * MiB, 41 * MiB);
    }

    [Fact]
    public async Task Bytes_that_were_freed_after_the_measurement_are_not_freed_again()
    {
        var probe = new Probe();
        await using var cluster = await TestCluster.StartAsync(
            1, options => options with { MemoryBytesMax = 96 * MiB, EngineBytesMax = 48 * MiB, Observer = probe });
        var node = cluster[1];
        await OverwriteAsync(node, 16 * MiB, keys: 1);
        var half = node.Revision / 2;
        var view = await node.AskApplierAsync(machine => machine.Engine.OpenView(), Cancel);
        await ProposeAsync(node, new Compact(half)); // The view keeps the compacted rows in memory.

        var freedBytes = await node.AskApplierAsync(FreeRowsAfterMeasurement, Cancel);

        Assert.InRange(freedBytes, 7 * MiB, 9 * MiB);
        await TestCluster.UntilAsync("a trim", () => node.Status.CompactedRevision > half);
        Assert.InRange((node.Revision - node.Status.CompactedRevision) * Value.Length, 3 * MiB, 5 * MiB);

        // Blocks the applier for a whole tick, in which the trimmer measures the data and queues its query.
        long FreeRowsAfterMeasurement(KvMachine machine)
        {
            var measured = machine.BytesUsed;
            node.MemoryArbiter.ClaimedBytes = 96 * MiB; // Leaves 4 MiB of history.
            var ticks = probe.Ticks;
            Assert.True(SpinWait.SpinUntil(() => probe.Ticks > ticks + 2, TestCluster.Patience));
            view.Dispose();
            while (machine.Engine.DoMaintenance())
            {
            }

            return measured - machine.BytesUsed;
        }
    }

    [Fact]
    public void A_trim_frees_only_the_rest_of_the_measured_excess()
    {
        using var engine = MemoryEngine.Create();
        var machine = new KvMachine(engine, new KvOptions());
        for (var i = 0; i < 100; i++)
        {
            Apply(new Put("key"u8.ToArray(), new byte[20_000]));
        }

        var measured = machine.BytesUsed;
        var wanted = HistoryTrimmer.FindCompaction(machine, MiB, measured);
        Assert.InRange(wanted, 50, 60);

        CompactAt(wanted / 2);
        Assert.InRange(HistoryTrimmer.FindCompaction(machine, MiB, measured), wanted - 1, wanted + 1);

        CompactAt(wanted + 2);
        Assert.Equal(0, HistoryTrimmer.FindCompaction(machine, MiB, measured));

        void CompactAt(long revision)
        {
            Apply(new Compact(revision));
            while (engine.DoMaintenance())
            {
            }
        }

        void Apply(Command command)
        {
            var payload = new byte[CommandCodec.Size(command)];
            CommandCodec.Encode(command, payload);
            machine.Apply(new LogEntry(new EntryId(new Term(1), machine.Applied.Next), EntryKind.Command, payload));
            machine.Publish();
        }
    }

    [Fact]
    public async Task Deleting_every_other_key_ends_the_alarm()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with { EngineBytesMax = Quota });
        await FillAsync(cluster[1], keys: 1_000);
        await TestCluster.UntilAsync("the alarm in the status", () => cluster[1].Status.Alarms.Count == 1);
        await ProposeAsync(cluster[1], new DeleteRange("0"u8.ToArray(), "1"u8.ToArray()));

        await TestCluster.UntilAsync("no alarm", () => cluster[1].Status.Alarms.Count == 0);
        await OverwriteAsync(cluster[1], Quota, keys: 1);
    }

    /// <summary>Alarms end in their order, so the end of the last shows that the others were judged.</summary>
    [Fact]
    public async Task The_alarm_of_a_full_node_and_a_corruption_alarm_do_not_end_by_themselves()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with { EngineBytesMax = Quota });
        await FillAsync(cluster[1], keys: 1_000);
        await TestCluster.UntilAsync("the alarm in the status", () => cluster[1].Status.Alarms.Count == 1);
        Alarm[] kept = [new(1, AlarmKind.SpaceExceeded), new(8, AlarmKind.Corrupt)];
        var raised = cluster[1].WaitForAsync(status => status.Alarms.Count == 3); // Polling could miss it.
        await ProposeAsync(cluster[1], new SetAlarm(kept[1], IsRaised: true));
        await ProposeAsync(cluster[1], new SetAlarm(new(9, AlarmKind.SpaceExceeded), IsRaised: true));

        await raised.WaitAsync(TestCluster.Patience, Cancel);
        await TestCluster.UntilAsync("its end", () => cluster[1].Status.Alarms.Count < 3);
        Assert.Equal(kept, cluster[1].Status.Alarms);
    }

    [Fact]
    public async Task The_alarm_of_a_former_member_ends_and_those_of_an_operator_and_of_etcd_stay()
    {
        await using var cluster = await TestCluster.StartAsync(
            3, options => options with { KeepsSpaceAlarm = options.Node == 1 });
        if (await cluster.LeaderAsync() != cluster[2])
        {
            await cluster[1].TransferLeadershipAsync(2, TestCluster.Patience, Cancel);
        }

        Alarm[] kept = [new(0, AlarmKind.SpaceExceeded), new(1, AlarmKind.SpaceExceeded)];
        foreach (var alarm in kept.Concat([new(3, AlarmKind.SpaceExceeded), new(9, AlarmKind.SpaceExceeded)]))
        {
            await ProposeAsync(cluster[2], new SetAlarm(alarm, IsRaised: true));
        }

        await TestCluster.UntilAsync("two alarms to end", () => cluster[2].Status.Alarms.SequenceEqual(kept));
    }

    [Fact]
    public void The_age_of_a_revision_is_known_to_a_hundredth_of_a_long_history()
    {
        var times = new RevisionTimes(sampleTicks: 1);
        for (var tick = 1; tick <= 50_000; tick++)
        {
            times.Add(tick, revision: 100 + tick, oldest: 1);
            Assert.InRange(times.Samples, 1, RevisionTimes.SamplesMax);
        }

        Assert.Null(times.TickOf(100, 50_000));
        Assert.InRange(times.TickOf(10_100, 50_000) ?? 0, 10_000, 10_500);
        Assert.Equal(50_090, times.RevisionAt(49_990));
    }

    private static Task<CommandResult> ProposeAsync(KvorumNode node, Command command) =>
        node.ProposeAsync(command, TestCluster.Patience, Cancel);

    private static Task OverwriteAsync(KvorumNode node, int bytes, int keys, Random? random = null) =>
        Parallel.ForEachAsync(
            Enumerable.Range(0, bytes / Value.Length).Select(i => random?.Next(keys) ?? (i % keys)),
            new ParallelOptions { MaxDegreeOfParallelism = 16 },
            async (key, _) =>
                Assert.Equal(CommandStatus.Ok, (await TestCluster.PutAsync(node, $"{key}", Value)).Status));

    private static async Task FillAsync(KvorumNode node, int keys)
    {
        for (var i = 0; (await PutAsync(i % keys)).Status is CommandStatus.Ok; i++)
        {
            Assert.InRange(i, 0, Quota / Value.Length);
        }

        Assert.Single(await node.AlarmsAsync(TestCluster.Patience, Cancel));

        Task<CommandResult> PutAsync(int key) => TestCluster.PutAsync(node, $"{key % 2}/{key}", Value);
    }

    private sealed class Probe : ReplicaObserver
    {
        private IEngine? _engine;
        private int _ticks;

        public long PeakBytes { get; set; }

        public int Ticks => Volatile.Read(ref _ticks);

        public override void Started(RaftNode raft, KvMachine machine, RecoveredState recovered) =>
            _engine = machine.Engine;

        public override void Applied(
            ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash) =>
            PeakBytes = Math.Max(PeakBytes, _engine!.BytesUsed);

        public override void Synced(WriteId last)
        {
        }

        public override void Stepped(RaftNode raft, Input input, Effects effects) =>
            Interlocked.Add(ref _ticks, input is Tick ? 1 : 0);

        public override void Restored(SnapshotDescriptor snapshot, ulong stateHash)
        {
        }
    }
}
