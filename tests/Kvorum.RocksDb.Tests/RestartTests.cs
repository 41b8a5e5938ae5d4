using System.Text;
using Kvorum.Kv;
using Kvorum.Kv.Tests;
using Kvorum.Raft;

namespace Kvorum.RocksDb.Tests;

/// <summary>What a state machine finds again in its engine after a restart.</summary>
public sealed class RestartTests : IDisposable
{
    /// <summary>So that sessions give way, and answers leave their session's window.</summary>
    private static readonly KvOptions Limits = new() { SessionsMax = 20, AnswersPerSessionMax = 3 };

    private readonly TestDirectory _directory = new();
    private ulong _index;

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_closed_engine_comes_back_as_of_its_last_publish()
    {
        using (var script = new EngineScript(OpenEngine()))
        {
            script.Put("a", "1");
            script.Put("a", "2");
            script.Put("b", "3");
            script.Delete("b");
            script.Publish();
            script.Put("never", "published");
        }

        using var again = new EngineScript(OpenEngine());
        Assert.Equal((1UL, 5L, 1L), (again.Engine.Applied.Value, again.Engine.Revision, again.Engine.KeyCount));
        Assert.Equal("a@2=1 a@3=2 b@4=3 b@5-", again.ShowAll());
        again.Compact(again.Revision);
        Assert.Equal("a@3=2 b@5-", again.ShowAll());
    }

    [Fact]
    public void A_snapshot_that_was_not_loaded_to_its_end_leaves_the_state_before()
    {
        using (var script = new EngineScript(OpenEngine()))
        {
            script.Put("a", "1");
            script.Publish();
            script.Engine.Clear();
            script.Engine.Load(new Row("x"u8, "y"u8, new RowHeader(new Revision(9, 0), 9, 1, 0, false)));
            script.Engine.Load(new Row("y"u8, "y"u8, new RowHeader(new Revision(8, 0), 8, 1, 0, false)));
        }

        using var again = new EngineScript(OpenEngine());
        Assert.Equal("a@2=1", again.ShowAll());
        again.Engine.Clear();
        again.Engine.Load(new Row("z"u8, "1"u8, new RowHeader(new Revision(9, 0), 9, 1, 0, false)));
        again.Engine.Publish(new LogIndex(7), 9);
        using var view = again.Engine.OpenView();
        Assert.Equal("z@9=1", EngineScript.ShowAll(view));
    }

    [Fact]
    public void A_large_snapshot_goes_straight_to_the_last_level_and_an_interrupted_one_leaves_no_row()
    {
        var value = new byte[1 << 20];
        new Random(1).NextBytes(value);
        var path = Path.Combine(_directory.Path, "engine");
        using (var engine = RocksEngine.Open(path, TestDirectory.Options))
        {
            Load(engine, count: 70);
        }

        var database = new Database(path, TestDirectory.Options);
        var levels = Enumerable.Range(0, 7).Select(i => database.TextProperty($"rocksdb.num-files-at-level{i}"));
        Assert.Equal("0000001", string.Concat(levels));
        database.Release();

        using (var engine = RocksEngine.Open(path, TestDirectory.Options))
        {
            Assert.Empty(Directory.GetFiles(path, "*.load"));
            Assert.Equal(0, engine.KeyCount);
            Load(engine, count: 2);
            engine.Publish(new LogIndex(7), 9);
        }

        using var again = RocksEngine.Open(path, TestDirectory.Options);
        using var view = again.OpenView();
        Assert.Equal(2, RangeQuery.Prefix(default).Execute(view).Rows.Count);
        Assert.True(view.TryGet([1], 9, out var row) && row.Value.SequenceEqual(value));

        void Load(IEngine engine, int count)
        {
            engine.Clear();
            for (var i = 0; i < count; i++)
            {
                engine.Load(new Row([(byte)i], value, new RowHeader(new Revision(9, i), 9, 1, 0, false)));
            }
        }
    }

    [Fact]
    public void Sessions_leases_alarms_members_and_the_hash_come_back_with_the_rows()
    {
        var inMemory = new KvMachine(MemoryEngine.Create(), Limits);
        var onDisk = new KvMachine(OpenEngine(), Limits);
        for (var round = 0; round < 12; round++)
        {
            var first = _index;
            foreach (var machine in new[] { inMemory, onDisk })
            {
                _index = first;
                Play(machine, round);
            }

            onDisk.Engine.Dispose();
            onDisk = new KvMachine(OpenEngine(), Limits);
            Assert.Equal(
                (inMemory.Applied, inMemory.Revision, inMemory.StateHash, inMemory.SessionCount, inMemory.LeaseCount),
                (onDisk.Applied, onDisk.Revision, onDisk.StateHash, onDisk.SessionCount, onDisk.LeaseCount));
            Assert.Equal(inMemory.Alarms, onDisk.Alarms);
            Assert.Equal((new EntryId(new Term(3), new LogIndex(_index)), (byte)round), (
                onDisk.Kept!.Value.Entry, onDisk.Kept.Value.Members.Span[0]));
            Assert.Equal(SnapshotOf(inMemory), SnapshotOf(onDisk));
        }

        onDisk.Engine.Dispose();
    }

    [Fact]
    public void A_snapshot_of_one_engine_is_restored_by_the_other()
    {
        var inMemory = new KvMachine(MemoryEngine.Create(), Limits);
        for (var round = 0; round < 5; round++)
        {
            Play(inMemory, round);
        }

        var snapshot = SnapshotOf(inMemory);
        var onDisk = new KvMachine(OpenEngine(), Limits);
        _index = 0;
        Apply(onDisk, new Put("gone"u8.ToArray(), "soon"u8.ToArray()), 0);
        onDisk.Publish();
        onDisk.Restore(new MemoryStream(snapshot).Read, new Term(3), "members"u8);
        onDisk.Engine.Dispose();
        onDisk = new KvMachine(OpenEngine(), Limits);
        Assert.Equal(inMemory.StateHash, onDisk.StateHash);
        Assert.Equal("members"u8, onDisk.Kept!.Value.Members.Span);
        Assert.Equal(snapshot, SnapshotOf(onDisk));
        onDisk.Engine.Dispose();
    }

    [Fact]
    public void An_engine_of_another_node_is_refused_by_name()
    {
        var path = Path.Combine(_directory.Path, "engine");
        RocksEngine.Open(path, TestDirectory.Options, new EngineIdentity(0xc1, 0xa)).Dispose();
        RocksEngine.Open(path, TestDirectory.Options, new EngineIdentity(0xc1, 0xa)).Dispose();
        var error = Assert.Throws<IOException>(
            () => RocksEngine.Open(path, TestDirectory.Options, new EngineIdentity(0xc1, 0xb)));
        Assert.Contains("of node b in cluster c1, found that of node a", error.Message, StringComparison.Ordinal);
        RocksEngine.Open(path, TestDirectory.Options, new EngineIdentity(0xc1, 0xa)).Dispose();
    }

    private IEngine OpenEngine() => RocksEngine.Open(Path.Combine(_directory.Path, "engine"), TestDirectory.Options);

    private void Play(KvMachine machine, int round)
    {
        var chance = new Random(round);
        machine.Apply(new LogEntry(
            new EntryId(new Term(3), new LogIndex(++_index)), EntryKind.Membership, new[] { (byte)round, (byte)7 }));
        Apply(machine, new LeaseGrant(round + 1, 60), 0);
        for (var command = 0; command < 60; command++)
        {
            var key = Encoding.ASCII.GetBytes($"key/{chance.Next(40)}");
            Command next = chance.Next(10) switch
            {
                < 6 => new Put(key, Encoding.ASCII.GetBytes($"{round}/{command}"))
                {
                    Lease = chance.Next(3) == 0 ? round + 1 : 0,
                },
                < 8 => new DeleteRange(key, default),
                8 => new LeaseRenew(chance.Next(1, round + 2)),
                _ => new SetAlarm(new Alarm((ulong)chance.Next(1, 4), AlarmKind.SpaceExceeded), IsRaised: false),
            };
            Apply(machine, next, chance.Next(4));
        }

        Apply(machine, new SetAlarm(new Alarm(9, AlarmKind.SpaceExceeded), IsRaised: round % 2 == 1), 0);
        if (round % 3 == 2)
        {
            Apply(machine, new ExpireSessions(_index - 30), 0);
            Apply(machine, new LeaseRevoke(round), 0);
            Apply(machine, new Compact(machine.Revision - 5), 0);
        }

        machine.Publish();
    }

    private void Apply(KvMachine machine, Command command, int client) => machine.Apply(Entry(command, client));

    private LogEntry Entry(Command command, int client)
    {
        _index++;
        if (client > 0)
        {
            // Sessions of up to eight commands; of those whose first one is not theirs, none runs.
            command = command with { Session = new SessionStamp(_index / 8, (_index % 8) + 1) };
        }

        var bytes = new byte[CommandCodec.Size(command)];
        CommandCodec.Encode(command, bytes);
        return new LogEntry(new EntryId(new Term(3), new LogIndex(_index)), EntryKind.Command, bytes);
    }

    private static byte[] SnapshotOf(KvMachine machine)
    {
        using var capture = machine.Capture();
        using var bytes = new MemoryStream();
        capture.WriteTo(bytes.Write);
        return bytes.ToArray();
    }
}
