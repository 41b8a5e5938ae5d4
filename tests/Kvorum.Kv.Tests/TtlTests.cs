using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>Puts with a time to live, and the leases that they grant.</summary>
public class TtlTests
{
    [Fact]
    public void The_command_and_the_lease_id_have_their_specified_bytes()
    {
        Assert.Equal(
            "010180" + "0201000000000000" + "0100" + "01000000" + "61" + "76",
            Convert.ToHexString(Encode(Put("a", 258))));
        Assert.False(CommandCodec.TryDecode(Convert.FromHexString("01018000000000000000000100010000006176"), out _));
        Assert.Equal(0x128197ca_cab00005, OwnLease.IdOf("a"u8, 0x100005)); // SHA-256 begins ca978112 ca1bbdca.
    }

    [Fact]
    public void One_entry_writes_the_key_and_grants_its_lease_which_takes_the_key_when_it_expires()
    {
        using var test = Finalized();

        Assert.Equal(new CommandResult(CommandStatus.Ok, 2), test.Apply(Put("a", 30)));

        var (id, index) = (OwnLease.IdOf("a"u8, test.Machine.Applied.Value), test.Machine.Applied.Value);
        Assert.Equal((id, 30), (test.Row("a")?.Lease, test.Machine.FindLease(id, false)?.TtlSeconds));
        Assert.Equal(1, test.Apply(new LeaseExpire(id, index, test.Term)).Count);
        Assert.Equal((null, 0), (test.Get("a"), test.Machine.LeaseCount));
    }

    [Fact]
    public void The_lease_ends_when_its_key_leaves_it_also_after_a_snapshot()
    {
        using var first = Finalized();
        Array.ForEach(["a", "b", "c", "d"], key => first.Apply(Put(key, 30)));
        using var test = new TestMachine();
        test.Machine.Restore(Source(first.Snapshot()));
        Command[] commands =
        [
            Put("a", 60), new Put(Bytes("b"), default), new DeleteRange(Bytes("c"), default),
            new Put(Bytes("d"), default) { KeepsLease = true },
        ];

        Assert.All(commands, command => Assert.Equal(first.Apply(command), test.Apply(command)));

        Assert.Equal(new[] { test.Row("a")!.Lease, test.Row("d")!.Lease }.Order(), test.Machine.LeaseIds());
        Assert.Equal(first.Machine.StateHash, test.Machine.StateHash);
    }

    [Fact]
    public void The_lease_stays_while_another_key_is_on_it_even_one_put_later_in_the_transaction()
    {
        using var test = Finalized();
        test.Apply(Put("a", 30));
        var id = test.Row("a")!.Lease; // Just written.
        TxnOperation[] move =
        [
            new() { DeleteRange = new DeleteRange(Bytes("a"), default) },
            new() { Put = new Put(Bytes("b"), default) { Lease = id } },
        ];

        test.Apply(new Txn([], move, []));

        Assert.Equal(id, test.Row("b")?.Lease);
        Assert.Equal([id], test.Machine.LeaseIds());
    }

    [Fact]
    public void Before_version_5_no_lease_ends_with_its_key()
    {
        using var test = new TestMachine();
        var id = OwnLease.IdOf("a"u8, 1);
        test.Apply(new LeaseGrant(id, 30));
        test.Apply(new Put(Bytes("a"), default) { Lease = id });

        test.Delete("a");

        Assert.Equal([id], test.Machine.LeaseIds());
    }

    [Fact]
    public void A_retry_grants_nothing_and_a_taken_id_is_skipped()
    {
        using var test = Finalized();
        var taken = OwnLease.IdOf("a"u8, test.Machine.Applied.Value + 2);
        test.Apply(new LeaseGrant(taken, 5));
        var put = Put("a", 30) with { Session = new SessionStamp(7, 1) };

        Assert.Equal(test.Apply(put), test.Apply(put));

        Assert.Equal([taken, taken + 1], test.Machine.LeaseIds());
        Assert.Equal(CommandStatus.SequenceReused, test.Apply(put with { TtlSeconds = 31 }).Status);
    }

    [Fact]
    public void A_refused_put_changes_nothing()
    {
        using var test = Finalized(new KvOptions { LeasesMax = 1 });
        var both = new Txn([], [new() { Put = Put("a", 30) }, new() { Put = Put("b", 30) }], []);

        Assert.Equal(CommandStatus.TooManyLeases, test.Apply(both).Status);
        Assert.Equal(CommandStatus.KeyNotFound, test.Apply(Put("a", 30) with { KeepsValue = true }).Status);
        Assert.Equal((1, 0), (test.Machine.Revision, test.Machine.LeaseCount));
        test.Apply(Put("a", 30));
        Assert.Equal(CommandStatus.TooManyLeases, test.Apply(Put("b", 30)).Status);
        test.Apply(new SetAlarm(new Alarm(1, AlarmKind.SpaceExceeded), true));
        Assert.Equal(CommandStatus.SpaceExceeded, test.Apply(Put("b", 30)).Status);
        Assert.Equal((2, 1), (test.Machine.Revision, test.Machine.LeaseCount));
    }

    [Fact]
    public void It_is_validated_and_its_lease_counts_against_the_quota()
    {
        Put[] wrong = [Put("a", -1), Put("a", LeaseGrant.TtlSecondsMax + 1), Put("a", 1) with { Lease = 1 }];
        Assert.All(wrong, put => Assert.Contains("time to live", CommandValidation.Check(put)));

        using var test = Finalized();
        test.Apply(Put("a", 30));
        Assert.Equal(test.Machine.LeaseBytes, CommandCost.Of(Put("a", 30), view: null).LeaseBytes);
    }

    private static Put Put(string key, long ttlSeconds) => new(Bytes(key), Bytes("v")) { TtlSeconds = ttlSeconds };

    private static TestMachine Finalized(KvOptions? options = null)
    {
        var test = new TestMachine(options);
        test.Apply(new SetClusterVersion(ClusterVersion.Unattended));
        return test;
    }
}
