using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>Alarms are part of the state: what is refused while one stands is decided by the log.</summary>
public class AlarmTests
{
    private static readonly Alarm Full = new(7, AlarmKind.SpaceExceeded);
    private static readonly Alarm Corrupt = new(0, AlarmKind.Corrupt);
    private static readonly TxnOperation PutInTxn = new() { Put = new Put(Bytes("a"), Bytes("2")) };
    private static readonly TxnOperation ReadInTxn = new() { Range = RangeQuery.Prefix(default) };

    [Fact]
    public void The_space_alarm_refuses_every_command_that_grows_the_state()
    {
        using var test = Filled();
        Raise(test, Full);
        var revision = test.Machine.Revision;
        foreach (var command in new Command[]
        {
            new Put(Bytes("a"), Bytes("2")),
            new Append(Bytes("list"), Bytes("x")),
            new LeaseGrant(9, 10),
            new Txn([], [PutInTxn], []),
            new Txn([], [], [PutInTxn]), // Whichever branch runs, as in etcd.
            new Txn([], [new TxnOperation { Txn = new Txn([], [], [PutInTxn]) }], []),
        })
        {
            Assert.Equal(new CommandResult(CommandStatus.SpaceExceeded, revision), test.Apply(command));
        }

        foreach (var command in new Command[]
        {
            new LeaseRenew(1),
            new LeaseRevoke(1),
            new Txn([], [ReadInTxn], [ReadInTxn]),
            new DeleteRange(Bytes("a"), default),
            new Compact(revision),
        })
        {
            Assert.Equal(CommandStatus.Ok, test.Apply(command).Status);
        }

        Assert.Null(test.Get("a"));
    }

    [Fact]
    public void The_corruption_alarm_refuses_commands_but_leases_still_renew_and_expire()
    {
        using var test = Filled();
        Raise(test, Corrupt);
        Assert.True(test.Machine.IsCorrupt);
        foreach (var command in new Command[]
        {
            new Put(Bytes("a"), Bytes("2")),
            new Append(Bytes("list"), Bytes("x")),
            new DeleteRange(Bytes("a"), default),
            new Txn([], [ReadInTxn], []),
            new Compact(2),
            new LeaseGrant(9, 10),
            new LeaseRevoke(1),
        })
        {
            Assert.Equal(CommandStatus.ClusterCorrupt, test.Apply(command).Status);
        }

        Assert.Equal(CommandStatus.Ok, test.Apply(new LeaseRenew(1)).Status);
        Assert.Equal(
            CommandStatus.Ok, test.Apply(new LeaseExpire(1, test.Machine.Applied.Value, test.Term)).Status);
        Assert.Equal(1, test.Apply(new SetAlarm(Corrupt, IsRaised: false)).Count);
        Assert.False(test.Machine.IsCorrupt);
        Assert.Equal(CommandStatus.Ok, test.Put("a", "2").Status);
    }

    [Fact]
    public void Clearing_the_last_alarm_of_a_kind_lifts_its_restrictions()
    {
        using var test = Filled();
        Raise(test, Full);
        Raise(test, Full with { Node = 3 });
        Raise(test, Full); // Again: nothing new.
        Assert.Equal([Full with { Node = 3 }, Full], test.Machine.Alarms);
        Assert.Equal(1, test.Apply(new SetAlarm(Full, IsRaised: false)).Count);
        Assert.Equal(0, test.Apply(new SetAlarm(Full, IsRaised: false)).Count);
        Assert.Equal(CommandStatus.SpaceExceeded, test.Put("a", "2").Status);
        test.Apply(new SetAlarm(Full with { Node = 3 }, IsRaised: false));
        Assert.Equal(CommandStatus.Ok, test.Put("a", "2").Status);
    }

    [Fact]
    public void What_an_alarm_refused_runs_when_it_is_sent_again_after_the_alarm()
    {
        using var test = Filled();
        var (first, second) = (new SessionStamp(5, 1), new SessionStamp(5, 2));
        Raise(test, Full);
        Assert.Equal(CommandStatus.SpaceExceeded, test.Put("a", "2", first).Status);
        Assert.Equal(CommandStatus.SpaceExceeded, test.Put("b", "2", second).Status); // The session is there.
        test.Apply(new SetAlarm(Full, IsRaised: false));
        var written = test.Put("a", "2", first);
        Assert.Equal(CommandStatus.Ok, written.Status);
        Raise(test, Full);
        Assert.Equal(written, test.Put("a", "2", first)); // Answered before the alarm: the same answer.
    }

    [Fact]
    public void Alarms_are_in_snapshots_and_in_the_hash()
    {
        using var test = Filled();
        var before = test.Machine.StateHash;
        Raise(test, Full);
        Raise(test, Corrupt);
        Assert.NotEqual(before, test.Machine.StateHash);
        using var copy = new TestMachine();
        copy.Machine.Restore(Source(test.Snapshot()));
        Assert.Equal([Corrupt, Full], copy.Machine.Alarms);
        Assert.True(copy.Machine.IsCorrupt);
        var lift = new SetAlarm(Corrupt, IsRaised: false);
        Assert.Equal(test.Apply(lift), copy.Apply(lift));
        Assert.Equal(test.Machine.StateHash, copy.Machine.StateHash);
        Assert.Equal(test.Snapshot(), copy.Snapshot());
    }

    [Fact]
    public void There_are_only_so_many_alarms()
    {
        using var test = Filled();
        for (var node = 1UL; node <= AlarmTable.AlarmsMax; node++)
        {
            Raise(test, Full with { Node = node });
        }

        Assert.Equal(CommandStatus.TooManyAlarms, test.Apply(new SetAlarm(Corrupt, IsRaised: true)).Status);
        Assert.False(test.Machine.IsCorrupt);
    }

    private static TestMachine Filled()
    {
        var test = new TestMachine();
        test.Put("a", "1");
        test.Apply(new LeaseGrant(1, 10));
        return test;
    }

    private static void Raise(TestMachine test, Alarm alarm)
    {
        var revision = test.Machine.Revision;
        Assert.Equal(
            new CommandResult(CommandStatus.Ok, revision, 1), test.Apply(new SetAlarm(alarm, IsRaised: true)));
    }
}
