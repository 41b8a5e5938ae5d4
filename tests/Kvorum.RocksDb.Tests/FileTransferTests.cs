using System.Buffers.Binary;
using Kvorum.Kv;
using Kvorum.Kv.Tests;
using Kvorum.Node;
using Kvorum.Node.Tests;
using Kvorum.Raft;
using Kvorum.Storage;
using Kvorum.Storage.Tests;

namespace Kvorum.RocksDb.Tests;

/// <summary>One engine takes the files of another.</summary>
public sealed class FileTransferTests : IDisposable
{
    /// <summary>In the stream: after the format, the first file's kind, number and length.</summary>
    private const int FirstFile = 8, FirstData = FirstFile + 24;

    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void Replicas_that_take_turns_on_each_others_files_stay_equal_to_one_that_applies_everything()
    {
        var (commands, random) = (new CommandGenerator(3), new Random(3));
        using var twin = AuthCommands.Protected(MemoryEngine.Create());
        twin.Do(
            new SetClusterVersion(ClusterVersion.Latest),
            new SetQuota(new PrefixQuota(commands.Key().AsMemory(..^1)) { KeysMax = 1_000 }));
        TestMachine[] replicas = [Open(1), Open(2)];
        var leases = new SortedSet<long>();
        for (var turn = 0; turn < 6; turn++)
        {
            var (sender, receiver) = (replicas[turn % 2], replicas[1 - (turn % 2)]);
            twin.Do([.. twin.Machine.Alarms.Select(alarm => new SetAlarm(alarm, false))]);
            twin.Do(
                AuthCommands.Change(AuthAction.AddRole, role: $"role{turn}"),
                new Put("large"u8.ToArray(), random.GetItems("ab"u8, 5_000)));
            for (var i = 0; i < 150; i++)
            {
                twin.Apply(commands.Next(twin.Machine.Revision) with { Identity = AuthIdentity.Trusted });
            }

            foreach (var entry in twin.Log.Skip((int)sender.Machine.Applied.Value))
            {
                sender.Machine.Apply(entry);
                sender.Machine.Publish();
                _ = random.Next(40) == 0 && sender.Engine.DoMaintenance(); // A compaction is under way.
            }

            if (turn == 3)
            {
                sender.Machine.Restore(TestMachine.Source(twin.Snapshot())); // Another generation, without an index.
            }

            receiver.Machine.FollowLeases(change => Follow(leases, change));
            Receive(receiver, Send(sender));
            Assert.True(receiver.Machine.TrySwitchToFiles());

            Assert.Equal(twin.Machine.LeaseIds(), leases);
            Assert.Equal(twin.Machine.Quotas.Prefixes.Single().Keys, receiver.Machine.Quotas.Prefixes.Single().Keys);
            Assert.Equal(sender.Snapshot(), receiver.Snapshot());
            Assert.Equal(twin.Machine.StateHash, receiver.Machine.StateHash);
            Assert.Empty(Directory.GetDirectories(PathOf(1)).Concat(Directory.GetDirectories(PathOf(2))));
        }

        var last = replicas[1].Snapshot();
        Array.ForEach(replicas, replica => replica.Dispose());
        using var restarted = Open(1);
        Assert.Equal(last, restarted.Snapshot());
        Assert.Contains("Was the directory copied?", Assert.Throws<IOException>(
            () => RocksEngine.Open(PathOf(2), TestDirectory.Options, new EngineIdentity(77, 1))).Message);

        static void Follow(SortedSet<long> leases, LeaseChange change)
        {
            leases.RemoveWhere(id => change == default);
            leases.UnionWith(change == default ? [] : [change.Id]);
        }
    }

    [Fact]
    public async Task Files_that_are_taken_amid_writes_hold_the_state_of_one_entry()
    {
        using TestMachine sender = Open(1), receiver = Open(2);
        using var stop = new CancellationTokenSource();
        List<ulong> hashes = [0];
        var writing = Task.Run(
            () =>
            {
                for (; !stop.IsCancellationRequested && hashes.Count < 20_000; sender.Machine.Publish())
                {
                    sender.Put($"key {hashes.Count}", "value");
                    hashes.Add(sender.Machine.StateHash);
                }
            },
            TestContext.Current.CancellationToken);
        await Wait.UntilAsync("some writes", Wait.Usual, () => sender.Engine.KeyCount > 100);
        var files = Send(sender);
        await stop.CancelAsync();
        await writing;

        Receive(receiver, files);
        Assert.True(receiver.Machine.TrySwitchToFiles());
        var applied = (int)receiver.Machine.Applied.Value;
        Assert.Equal(hashes[applied], receiver.Machine.StateHash);
        Assert.Equal(applied, receiver.Query(new RangeQuery("k"u8.ToArray(), "l"u8.ToArray())).Count);
    }

    [Theory]
    [InlineData("another format", "their format is")]
    [InlineData("a flipped bit", "Check the disks of both nodes.")]
    [InlineData("a missing table", "")]
    [InlineData("a repeated table", "unsorted")]
    [InlineData("an unknown kind", "unknown kind")]
    [InlineData("a negative length", "invalid length")]
    [InlineData("a huge length", "truncated")]
    [InlineData("a missing end", "truncated")]
    [InlineData("a longer end", "follow the manifest")]
    [InlineData("another cluster", "another cluster's")]
    public void Wrong_files_are_refused_and_leave_nothing(string fault, string reason)
    {
        using TestMachine sender = With("new", Open(1, cluster: fault == "another cluster" ? 78UL : 77)),
            receiver = With("old", Open(2));
        var files = Send(sender);
        var second = FirstData + (int)BinaryPrimitives.ReadInt64LittleEndian(files.AsSpan(FirstData - 8));
        files = fault switch
        {
            "another format" => Flip(6, 1),
            "a flipped bit" => Flip(FirstData + 10, 1),
            "a missing table" => [.. files[..FirstFile], .. files[second..]],
            "a repeated table" => [.. files[..second], .. files[FirstFile..]],
            "an unknown kind" => Flip(FirstFile, 4),
            "a negative length" => Flip(FirstData - 1, 0x80),
            "a huge length" => Flip(FirstData - 1, 0x40),
            "a missing end" => files[..^1],
            "a longer end" => [.. files, 0],
            _ => files,
        };

        var error = Assert.ThrowsAny<Exception>(() => Receive(receiver, files));

        Assert.True(FileReceiver.IsHarmless(error), error.ToString());
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("directory away", error.Message, StringComparison.Ordinal);
        Assert.Empty(Directory.GetDirectories(PathOf(2)));
        Assert.False(File.Exists(Path.Combine(PathOf(2), CorruptionMarker.Name)));
        Assert.Equal("old", receiver.Get("key"));

        byte[] Flip(int place, byte bits) => [.. files[..place], (byte)(files[place] ^ bits), .. files[(place + 1)..]];
    }

    [Fact]
    public void Received_files_that_vanish_are_refused_without_advice_to_move_the_nodes_own()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows does not delete open files.");
        using TestMachine sender = With("new", Open(1)), receiver = With("old", Open(2));
        var files = TestMachine.Source(Send(sender), chunk: 10_000);

        var error = Assert.Throws<IOException>(() => ((IFileEngine)receiver.Engine).ReceiveFiles(
            files, _ => Directory.Delete(Directory.GetDirectories(PathOf(2)).Single(), recursive: true)));

        Assert.Contains("No such file", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("directory away", error.Message, StringComparison.Ordinal);
        Assert.Equal("old", receiver.Get("key"));
    }

    [Fact]
    public void Files_that_have_lost_a_key_are_refused()
    {
        using (var lossy = With("new", new TestMachine(engine: RocksEngine.Open(PathOf(1), TestDirectory.Options))))
        {
            using var batch = new Batch();
            batch.Delete(Keys.Plain(EngineState.Empty.Generation, Table.Newest, "key"u8));
            ((RocksEngine)lossy.Engine).Newest.Database.Write(batch);
        }

        using TestMachine sender = Open(1), receiver = Open(2);

        var error = Assert.Throws<EngineCorruptException>(() => Receive(receiver, Send(sender)));

        Assert.Contains("they hold 0 keys, not 1", error.Message, StringComparison.Ordinal);
    }

    /// <summary>The sender checks no block, so damage arrives with valid checksums of the stream.</summary>
    [Fact]
    public void Damage_anywhere_in_a_table_of_the_last_level_is_refused_or_harmless()
    {
        string[] keys = [.. Enumerable.Range(0, 200).Select(i => $"key {i}")];
        using (var merged = new TestMachine(engine: RocksEngine.Open(PathOf(1), TestDirectory.Options)))
        {
            Array.ForEach(keys, key => merged.Put(key, key));
            merged.Machine.Publish();
            ((RocksEngine)merged.Engine).Newest.Database.MergeAll();
        }

        using TestMachine sender = Open(1), receiver = Open(2);
        var files = Send(sender);
        var (length, refusals) = (BinaryPrimitives.ReadInt32LittleEndian(files.AsSpan(FirstData - 8)), 0);

        // The step is below the size of the filter, which has more than a byte per key.
        for (var place = FirstData; place < FirstData + length; place += keys.Length)
        {
            byte[] damaged = [.. files[..place], (byte)~files[place], .. files[(place + 1)..]];
            if (Record.Exception(() => Receive(receiver, damaged)) is { } error)
            {
                Assert.True(FileReceiver.IsHarmless(error), error.ToString());
                refusals++;
                continue;
            }

            Assert.True(receiver.Machine.TrySwitchToFiles());
            Assert.Equal(keys, keys.Select(key => receiver.Get(key)));
            Assert.Equal(sender.Snapshot(), receiver.Snapshot());
        }

        Assert.InRange(refusals, 10, length);
    }

    [Fact]
    public void A_crash_at_any_step_leaves_the_old_or_the_new_state_for_a_start_and_for_a_salvage()
    {
        var images = new List<string>();
        using (TestMachine sender = With("new", Open(1)), receiver = With("old", Open(2, new HookedDisk(_ => Copy()))))
        {
            receiver.Engine.Flush();
            Receive(receiver, Send(sender));
            Assert.True(receiver.Machine.TrySwitchToFiles());
        }

        var states = images.ConvertAll(image =>
        {
            var salvage = Directory.CreateDirectory($"{image}-salvage").FullName;
            var kept = RocksDirectory.FilesOf(image).Where(file => Path.GetFileName(file) != CorruptionMarker.Name);
            kept.ToList().ForEach(file => File.Copy(file, Path.Combine(salvage, Path.GetFileName(file))));
            using var salvaged = new TestMachine(engine: RocksEngine.Open(salvage, TestDirectory.Options));
            using var started = new TestMachine(
                engine: RocksDirectory.Open(image, TestDirectory.Options, new EngineIdentity(77, 2)));
            Assert.Equal(started.Snapshot(), salvaged.Snapshot());
            Assert.Empty(Directory.GetDirectories(image));
            return started.Get("key");
        });

        Assert.Matches("^(old ){5,}(new ?){5,}$", string.Join(' ', states));

        void Copy()
        {
            images.Add(PathOf(100 + (ulong)images.Count));
            foreach (var file in Directory.GetFiles(PathOf(2), "*", SearchOption.AllDirectories))
            {
                var copy = new FileInfo(Path.Combine(images[^1], Path.GetRelativePath(PathOf(2), file)));
                copy.Directory?.Create();
                File.WriteAllBytes(copy.FullName, copy.Name == "LOCK" ? [] : Read(file));
            }
        }

        static byte[] Read(string path)
        {
            using var file = new ReadOnlyDisk().Open(path, create: false);
            var bytes = new byte[file.Length];
            file.Read(bytes, 0);
            return bytes;
        }
    }

    [Fact]
    public void A_full_disk_at_any_write_of_a_reception_leaves_the_old_state_in_use()
    {
        var (writes, failsAt) = (0, 0);
        var disk = new HookedDisk(step =>
            HookedDisk.FailIf(step.StartsWith("write", StringComparison.Ordinal) && ++writes == failsAt));
        using TestMachine sender = With("new", Open(1)), receiver = With("old", Open(2, disk));
        var files = Send(sender);
        for (failsAt = 1; Record.Exception(() => Receive(receiver, files)) is { } error; failsAt++)
        {
            writes = 0;
            Assert.True(DiskErrors.IsFull(Assert.IsType<IOException>(error)));
            Assert.Empty(Directory.GetDirectories(PathOf(2)));
            Assert.Equal("old", receiver.Get("key"));
        }

        Assert.InRange(failsAt, 5, 10);
        Assert.True(receiver.Machine.TrySwitchToFiles());
        Assert.Equal("new", receiver.Get("key"));
    }

    [Theory]
    [InlineData("no room", "MiB free")]
    [InlineData("another entry", "Expected files up to entry")]
    [InlineData("a spoiled chunk", "checksum")]
    public void A_node_refuses_a_snapshot_of_files_once_and_for_all(string fault, string reason)
    {
        using TestMachine sender = With("new", Open(1)), receiver = With("old", Open(2));
        using var log = new LineLogger();
        SnapshotStore from = new(new CrashDisk(), "/snap", default), to = new(new CrashDisk(), "/snap", default);
        var last = new EntryId(new Term(fault == "another entry" ? 2UL : 1), sender.Machine.Applied);
        using var writer = from.CreateForFiles(last, Membership.Empty);
        writer.Write(Send(sender));
        var snapshot = writer.Publish();
        var raw = from.ReadRaw(snapshot, 0, int.MaxValue);
        raw[^30] ^= fault == "a spoiled chunk" ? (byte)1 : (byte)0;
        snapshot = fault == "no room" ? snapshot with { Length = 1UL << 60 } : snapshot;
        var write = new WriteChunk(new NodeId(1), snapshot, 0, raw);
        var files = new FileReceiver(receiver.Machine, to, log);

        var response = files.OnStored(write, to.Receive(write.Snapshot, 0, raw));

        Assert.Equal((FileReceiver.Refusal, response), (response?.NextOffset, files.ResponseTo(write)));
        Assert.Contains(reason, Assert.Single(log.Lines), StringComparison.Ordinal);
        Assert.Equal((0UL, "old"), (to.ReceivedLength(write.Snapshot), receiver.Get("key")));
        Assert.Empty(Directory.GetDirectories(PathOf(2)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Lack_of_memory_is_a_refusal_and_a_fatal_failure_makes_the_next_start_ask_for_rows(bool isMemory)
    {
        Exception failure = isMemory ? new InsufficientMemoryException() : new InvariantException("A bug.");
        using (TestMachine sender = With("new", Open(1)), receiver = Open(2))
        {
            var source = TestMachine.Source(Send(sender));
            var error = Record.Exception(() => ((IFileEngine)receiver.Engine).ReceiveFiles(source, _ => throw failure));
            Assert.Same(failure, error);
        }

        Assert.Equal(isMemory, FileReceiver.IsHarmless(failure));
        using var restarted = Open(2);
        Assert.Equal(isMemory, ((IFileEngine)restarted.Engine).FileFormat != 0);
    }

    [Fact]
    public void Files_that_were_refused_for_a_long_read_no_longer_wait_for_the_applier()
    {
        using TestMachine sender = With("new", Open(1)), receiver = With("old", Open(2));
        using var log = new LineLogger();
        using var view = receiver.Engine.OpenView();
        var (files, write) = Verify(sender, receiver, log);
        List<Input> posted = [];

        Assert.False(files.TryInstall(posted.Add));

        Assert.Equal<Input?>(files.ResponseTo(write), Assert.Single(posted));
        files.Refuse(write.From, write.Snapshot with { Length = 1 }, "Another snapshot is refused.");
        Assert.Null(files.ResponseTo(write));
    }

    [Theory]
    [InlineData("incoming")]
    [InlineData("outgoing")]
    [InlineData("outgoing.tmp")]
    public void Leftovers_are_deleted_before_the_database_is_opened(string name)
    {
        var leftover = Directory.CreateDirectory(Path.Combine(PathOf(1), name)).FullName;
        File.WriteAllText(Path.Combine(leftover, "000001.sst"), "It fills the disk.");
        CorruptionMarker.Write(PathOf(1), "The database cannot be opened.");

        Assert.Throws<EngineCorruptException>(() => Open(1));

        Assert.False(Directory.Exists(leftover));
    }

    [Fact]
    public void An_open_view_keeps_its_state_and_prevents_the_switch()
    {
        using TestMachine sender = With("new", Open(1)), receiver = With("old", Open(2));
        using var view = receiver.Engine.OpenView();
        With("later", receiver);
        Receive(receiver, Send(sender));

        Assert.False(receiver.Machine.TrySwitchToFiles());

        Assert.Equal(("old", "later"), (ValueIn(view), receiver.Get("key")));
        Assert.Empty(Directory.GetDirectories(PathOf(2)));
    }

    [Fact]
    public async Task A_reader_waits_until_the_new_state_is_loaded()
    {
        using TestMachine sender = With("new", Open(1)), receiver = With("old", Open(2));
        Receive(receiver, Send(sender));
        var read = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        var reader = new Thread(() =>
        {
            using var view = receiver.Engine.OpenView();
            read.SetResult(ValueIn(view));
        });

        Assert.True(((IFileEngine)receiver.Engine).TrySwitchToFiles(() =>
        {
            reader.Start();
            SpinWait.SpinUntil(() => !reader.IsAlive || reader.ThreadState.HasFlag(ThreadState.WaitSleepJoin));
            Assert.False(read.Task.IsCompleted);
        }));

        Assert.Equal("new", await read.Task);
        reader.Join();
    }

    [Fact]
    public void A_failed_checkpoint_does_not_advise_a_restart()
    {
        using var sender = With("new", Open(1));
        File.WriteAllText(Path.Combine(PathOf(1), "outgoing"), "in the way");

        var failure = Assert.Throws<IOException>(() => Send(sender));

        Assert.StartsWith("RocksDB cannot create a checkpoint: ", failure.Message);
    }

    [Fact]
    public void After_a_crash_in_a_reception_the_engine_takes_no_files_until_it_has_loaded_rows()
    {
        using var sender = With("new", Open(1));
        var files = Send(sender);
        using (var crashed = Open(2))
        {
            Receive(crashed, files);
        }

        using var receiver = Open(2);
        Assert.Equal(0UL, ((IFileEngine)receiver.Engine).FileFormat);
        var refusal = Assert.Throws<EngineCorruptException>(() => Receive(receiver, files));
        Assert.Contains("an earlier transfer was interrupted", refusal.Message);

        receiver.Machine.Restore(TestMachine.Source(sender.Snapshot()));
        Assert.Equal(((IFileEngine)sender.Engine).FileFormat, ((IFileEngine)receiver.Engine).FileFormat);
    }

    [Fact]
    public void The_format_names_the_layout_and_the_newest_version_that_the_library_has_saved()
    {
        Assert.Equal(0UL, FileFormat.Of(_directory.Path));
        File.WriteAllText(Path.Combine(_directory.Path, "OPTIONS-999999"), "[Version]\n  rocksdb_version=7.8.3\n");
        File.WriteAllText(Path.Combine(_directory.Path, "OPTIONS-1000000"), "[Version]\n  rocksdb_version=11.2.1\n");
        File.WriteAllText(Path.Combine(_directory.Path, "OPTIONS-1000001.dbtmp"), "");

        Assert.Equal(0x0002_000B_0002_0001UL, FileFormat.Of(_directory.Path));
    }

    private static TestMachine With(string value, TestMachine test)
    {
        test.Put("key", value);
        test.Machine.Publish();
        return test;
    }

    private static string ValueIn(IEngineView view) =>
        view.TryGet("key"u8, view.Revision, out var row) ? TestMachine.Text(row.Value) : "";

    private static byte[] Send(TestMachine sender)
    {
        using var stream = new MemoryStream();
        ((IFileEngine)sender.Engine).SendFiles(_ => stream.Write);
        return stream.ToArray();
    }

    private static void Receive(TestMachine receiver, byte[] files) =>
        ((IFileEngine)receiver.Engine).ReceiveFiles(TestMachine.Source(files, chunk: 10_000), _ => { });

    /// <summary>Delivers the sender's files in one chunk, which a node verifies and does not install yet.</summary>
    private static (FileReceiver Files, WriteChunk Write) Verify(
        TestMachine sender, TestMachine receiver, LineLogger log)
    {
        SnapshotStore from = new(new CrashDisk(), "/snap", default), to = new(new CrashDisk(), "/snap", default);
        using var writer = from.CreateForFiles(KvMachine.KeptBy(sender.Engine).Entry, Membership.Empty);
        writer.Write(Send(sender));
        var snapshot = writer.Publish();
        var raw = from.ReadRaw(snapshot, 0, int.MaxValue);
        var write = new WriteChunk(new NodeId(1), snapshot, 0, raw);
        var files = new FileReceiver(receiver.Machine, to, log);
        Assert.Null(files.OnStored(write, to.Receive(snapshot, 0, raw)));
        return (files, write);
    }

    private string PathOf(ulong node) => Path.Combine(_directory.Path, $"{node}");

    private TestMachine Open(ulong node, IDisk? disk = null, ulong cluster = 77) => new(engine: new ReplaceableEngine(
        disk ?? new FileDisk(), PathOf(node), TestDirectory.Options, new EngineIdentity(cluster, node)));
}
