using static Kvorum.Kv.Tests.MigrationCommands;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>A store as the target of a migration.</summary>
public class MigrationTests
{
    /// <summary>State format 7 after a migration has begun.</summary>
    private const string Format7 = "4B5642530700" + "0200000000000000" + "0100000000000000" + "0000000000000000"
        + "2D44BDB52D4E1FB6" + "0400" + "000000000000000000" + "0000000000" + "0000000000" + "0000000000"
        + "01001900000000" + "000100000000000000" + "00000000000000000000000000000000" + "0000"
        + "01" + "01CDE70000000000000600000000000000";

    [Fact]
    public void Keys_history_leases_and_users_arrive_and_every_step_may_come_twice()
    {
        using var test = new TestMachine(engine: MemoryEngine.Create());
        Assert.All(
            Story.SelectMany(step => new[] { step, step }),
            step => Assert.Equal(CommandStatus.Ok, test.Apply(step).Status));

        Assert.Equal((2, 8, 4), test.Row("a") is { } a ? (a.CreateRevision, a.ModRevision, a.Version) : default);
        Assert.Equal(("4", "7", "9"), (test.Get("a", 6), test.Get("c", 8), test.Get("c")));
        Assert.Equal(6, test.Engine.CompactedRevision);
        Assert.Equal([7, 9], test.Machine.LeaseIds());
        Assert.Equal(60, test.Machine.FindLease(7, withKeys: false)?.SecondsLeft);
        Assert.Equal(["new", "new"], test.Machine.Auth.Users.Select(user => user.PasswordHash ?? user.Name));
        Assert.Equal(new CommandResult(CommandStatus.Ok, 10, Count: 1), test.Apply(new LeaseRevoke(7)));
        Assert.Equal(CommandStatus.MigrationRefused, test.Apply(Rows(10, new SourceRow("z", 11, 11, 1))).Status);
    }

    [Fact]
    public void Users_from_an_older_snapshot_do_not_replace_newer_ones()
    {
        using var test = At(MigrationPhase.Compared);
        test.Apply(new ImportAuth(AuthState.Create(isEnabled: false, revision: 4, [], [])));
        Assert.NotNull(test.Machine.Auth.FindUser("root"));
    }

    [Fact]
    public void Imported_keys_with_leases_count_against_the_memory_for_leases() =>
        Assert.Contains(Story.OfType<ImportRows>(), rows => CommandCost.Of(rows, view: null).LeaseBytes > 0);

    [Fact]
    public void Other_writes_are_refused_until_the_end_and_a_retry_then_runs()
    {
        using var test = At(MigrationPhase.Compared);
        var put = new Put(Bytes("k"), default);
        Command[] writes =
        [
            put, put with { Session = new(1, 1) }, new Append(Bytes("k"), default),
            new Txn([], [], [new() { Put = put }]), new Compact(7), new LeaseGrant(1, 1), new LeaseRenew(7),
            new LeaseRevoke(7), new AuthChange(AuthAction.AddRole) { Role = "x" }, new DeleteRange(Bytes("a"), default),
        ];
        Assert.All(writes, write => Assert.Equal(new CommandResult(CommandStatus.Migrating, 8), test.Apply(write)));
        Assert.Equal(LeaseGrant.TtlSecondsMax, test.Machine.FindLease(7, withKeys: false)?.SecondsLeft);

        test.Apply(Phase(MigrationPhase.Finished, 8));
        Assert.Equal(new CommandResult(CommandStatus.Ok, 9), test.Apply(writes[1]));
    }

    [Theory]
    [InlineData("z", 9, 9, 1)] // Revision 8 is missing.
    [InlineData("a", 8, 2, 5)] // A version is missing.
    [InlineData("a", 8, 8, 1)] // Its deletion is missing.
    [InlineData("z", 8, 0, 0)] // Its creation is missing.
    public void A_gap_in_the_changes_keeps_the_store_closed_for_good(string key, long mod, long create, long version)
    {
        using var test = At(MigrationPhase.Following);
        test.Apply(Rows(7, new SourceRow(key, mod, create, version)));

        Assert.Equal(new Migration(SourceId, MigrationPhase.Failed, mod), test.Machine.Migration);
        Assert.Equal(CommandStatus.MigrationRefused, test.Apply(Phase(MigrationPhase.Compared, 7)).Status);
        Assert.Equal(CommandStatus.Migrating, test.Put("k", "v").Status);
    }

    [Fact]
    public void Steps_out_of_order_and_a_used_store_are_refused()
    {
        using TestMachine following = At(MigrationPhase.Following), compared = At(MigrationPhase.Compared);
        using TestMachine old = new(), used = new();
        used.Apply(Story[0]);
        used.Put("k", "v");
        (TestMachine Store, Command Step)[] refused =
        [
            (old, Story[1]), (used, Story[1]), (used, Story[2]), (used, Story[3]), (following, Story[1]),
            (following, Phase(MigrationPhase.Finished, 7)), (following, Rows(8, new SourceRow("z", 9, 9, 1))),
            (compared, Phase(MigrationPhase.Finished, 9)), (compared, Phase(MigrationPhase.Finished, 7)),
            (compared, new SetMigration(new(SourceId + 1, MigrationPhase.Finished, 8))),
        ];
        Assert.All(refused, one => Assert.Equal(CommandStatus.MigrationRefused, one.Store.Apply(one.Step).Status));
    }

    [Fact]
    public void Rows_that_no_store_can_hold_are_malformed()
    {
        ImportRows[] malformed =
        [
            Rows(1, new SourceRow("", 2, 2, 1)), Rows(2, new SourceRow("a", 2, 2, 1)),
            Rows(1, new SourceRow("a", 2, 3, 1)),
            Rows(1, new SourceRow("a", 2, 2, -1)), Rows(1, new("a", 3, 3, 1), new("b", 2, 2, 1)),
        ];
        Assert.All(malformed, rows => Assert.NotNull(CommandValidation.Check(rows)));
        Assert.All(malformed, rows => Assert.False(CommandCodec.TryDecode(Encode(rows), out _)));
    }

    [Fact]
    public void State_format_7_holds_the_migration()
    {
        using TestMachine test = At(MigrationPhase.Copying), copy = new();
        Assert.Equal(Format7, Convert.ToHexString(test.Snapshot()));
        copy.Machine.Restore(Source(Convert.FromHexString(Format7)));
        Assert.Equal(test.Machine.Migration, copy.Machine.Migration);
    }

    private static TestMachine At(MigrationPhase phase)
    {
        var test = new TestMachine(engine: MemoryEngine.Create());
        foreach (var step in Story.TakeWhile(_ => test.Machine.Migration?.Phase != phase))
        {
            test.Apply(step);
        }

        return test;
    }
}
