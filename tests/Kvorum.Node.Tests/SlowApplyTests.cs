using Kvorum.Kv;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Node.Tests;

/// <summary>Leases of 5 s on one node whose applier the test holds, on a test clock.</summary>
public sealed class SlowApplyTests : ITransport, IDisposable
{
    private const int Ttl = 5;

    private static readonly NodeOptions Options = new()
    {
        Name = "n1",
        Node = 1,
        ClusterId = 77,
        Voters = [1],
        DataPath = "/n1",
        WalSegmentBytes = 64 * 1024,
    };

    private readonly HandExecutor _executor = new();
    private readonly TestClock _time = new();
    private readonly KvorumNode _node;
    private AuthIdentity? _sender;

    public SlowApplyTests()
    {
        _node = KvorumNode.Open(Options, this, new MemoryDisk(), _executor, _time, 1, 1, NullLoggerFactory.Instance);
        Pass(seconds: 3);
        Run(new LeaseGrant(1, Ttl));
    }

    [Fact]
    public void Writes_that_are_applied_in_time_do_not_delay_the_end_of_an_abandoned_lease()
    {
        for (var i = 0; i < 13; i++)
        {
            Stall(seconds: 0.5);
            Resume();
            Assert.True(i >= 2 * Ttl || Exists(1));
        }

        Assert.False(Exists(1));
    }

    [Fact]
    public void An_abandoned_lease_ends_a_time_to_live_after_a_stall()
    {
        Stall(seconds: 20);
        Resume();
        Pass(Ttl);
        Assert.True(Exists(1));
        Pass(seconds: 1.1);
        Assert.False(Exists(1));
    }

    [Theory]
    [InlineData(1.5, 12)]
    [InlineData(20, 4)]
    public void An_abandoned_lease_ends_on_a_node_that_is_always_busy(double seconds, int stallsMax)
    {
        for (var i = 0; i < stallsMax && Exists(1); i++)
        {
            Stall(seconds);
            Resume(); // No tick passes before the next stall.
        }

        Assert.False(Exists(1));
    }

    [Fact]
    public void A_holder_that_waits_for_another_response_can_renew_after_the_stall()
    {
        Stall(seconds: 20);
        Resume();
        Pass(seconds: Ttl / 3.0);
        Assert.Equal(Ttl, Run(new LeaseRenew(1)).Count);
    }

    [Fact]
    public void Renewals_are_answered_during_a_stall_and_the_lease_outlasts_it()
    {
        Stall(seconds: 0);
        for (var i = 0; i < 30; i++)
        {
            Assert.True(IsAnsweredEarly(new LeaseRenew(1)));
            Pass(seconds: 1);
        }

        Resume();
        Pass(Ttl);
        Assert.True(Exists(1));
    }

    [Theory]
    [InlineData(true, "key", 1)]
    [InlineData(true, "transaction on a key", 1)]
    [InlineData(false, "range", 1)]
    [InlineData(true, "range", 2)]
    [InlineData(true, "transaction on a range", 2)]
    [InlineData(true, "lease", 2)]
    public void A_batch_ends_early_only_between_a_renewal_and_a_large_delete(bool renews, string deleted, long batches)
    {
        var key = new DeleteRange("a"u8.ToArray(), default);
        var range = key with { RangeEnd = "z"u8.ToArray() };
        var before = _node.Metrics.Apply.Counts.ToArray().Sum();
        Stall(seconds: 0);
        _ = Propose(renews ? new LeaseRenew(1) : key);
        _ = Propose(TestCluster.PutOf("between", "v"));
        _ = Propose(deleted switch
        {
            "key" => key,
            "range" => range,
            "transaction on a key" => new Txn([], [new() { DeleteRange = key }], []),
            "transaction on a range" => new Txn([], [new() { DeleteRange = range }], []),
            _ => new LeaseRevoke(1),
        });

        Resume();

        Assert.Equal(batches, _node.Metrics.Apply.Counts.ToArray().Sum() - before);
    }

    [Fact]
    public void Only_changes_of_access_and_unknown_commands_hold_back_every_renewal()
    {
        const CommandKind Unknown = (CommandKind)200;
        Assert.Equal(
            [CommandKind.AuthChange, CommandKind.SetMigration, CommandKind.ImportAuth, Unknown],
            Enum.GetValues<CommandKind>().Append(Unknown).Where(EarlyRenewals.AffectsAllLeases));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public void A_renewal_behind_a_revocation_is_not_acknowledged(int secondsBetween)
    {
        Run(new LeaseGrant(2, Ttl));
        Stall(seconds: 0);
        _ = Propose(new LeaseRevoke(1));
        Pass(secondsBetween);
        Assert.True(IsAnsweredEarly(new LeaseRenew(2)));
        AssertWaitsFor(CommandStatus.LeaseNotFound, new LeaseRenew(1));
    }

    [Fact]
    public void A_renewal_behind_an_expiry_is_not_acknowledged()
    {
        Pass(Ttl + 0.8);
        Stall(seconds: 2);
        AssertWaitsFor(CommandStatus.LeaseNotFound, new LeaseRenew(1));
    }

    [Fact]
    public void A_renewal_of_a_lease_that_is_gone_is_not_acknowledged()
    {
        Run(new LeaseRevoke(1));
        Stall(seconds: 0);
        AssertWaitsFor(CommandStatus.LeaseNotFound, new LeaseRenew(1));
    }

    [Fact]
    public void A_renewal_behind_the_delete_of_a_key_with_a_time_to_live_is_not_acknowledged()
    {
        Run(TestCluster.PutOf("k", "v") with { TtlSeconds = Ttl });
        var id = Ask(machine => machine.LeaseIds()).Single(id => id != 1);
        Run(new LeaseRenew(id));
        Stall(seconds: 0);
        _ = Propose(new DeleteRange("a"u8.ToArray(), "z"u8.ToArray()));
        AssertWaitsFor(CommandStatus.LeaseNotFound, new LeaseRenew(id));
    }

    [Fact]
    public void A_user_is_answered_early_beside_its_own_keys_and_another_user_is_not()
    {
        LogIn();
        Stall(seconds: 0);
        _ = Propose(TestCluster.PutOf("a2", "v") with { Lease = 1 });
        Assert.True(IsAnsweredEarly(new LeaseRenew(1)));
        _sender = new AuthIdentity("bob", _node.Auth.Revision);
        AssertWaitsFor(CommandStatus.PermissionDenied, new LeaseRenew(1));
    }

    [Theory]
    [InlineData("key", false)]
    [InlineData("key", true)]
    [InlineData("transaction", false)]
    [InlineData("transaction", true)]
    [InlineData("role", false)]
    [InlineData("role", true)]
    public void A_user_who_has_lost_the_permission_is_not_acknowledged(string cause, bool isApplied)
    {
        LogIn();
        var put = TestCluster.PutOf("z", "v") with { Lease = 1 };
        Command change = cause switch
        {
            "key" => put,
            "transaction" => new Txn([], [new() { Txn = new Txn([], [new() { Put = put }], []) }], []),
            _ => new AuthChange(AuthAction.RevokeRole) { User = "ann", Role = "a" },
        };
        _executor.Held = isApplied ? null : "n1 apply";
        _ = Propose(change with { Identity = AuthIdentity.Trusted });
        Stall(seconds: 1);
        AssertWaitsFor(CommandStatus.PermissionDenied, new LeaseRenew(1));
    }

    public void Dispose()
    {
        Resume();
        Assert.True(_node.StopAsync(TimeSpan.Zero).IsCompletedSuccessfully);
    }

    void ITransport.Send(ulong peer, ReadOnlySpan<byte> frame) => Assert.Fail("There are no peers.");

    void ITransport.Reset(ulong peer) => Assert.Fail("There are no peers.");

    void ITransport.Start(PeerGate gate) => Assert.NotNull(gate);

    void ITransport.SetPeers(IReadOnlyList<MemberAddress> peers) => Assert.NotNull(peers);

    ValueTask ITransport.StopAsync() => ValueTask.CompletedTask;

    /// <summary>From now on Ann sends the commands. She may write the lease's key, and Bob may not.</summary>
    private void LogIn()
    {
        _sender = AuthIdentity.Trusted;
        var permission = new KeyPermission(KeyAccess.Write, "a"u8.ToArray(), "b"u8.ToArray());
        Array.ForEach(["root", "ann", "bob"], user => Run(new AuthChange(AuthAction.AddUser) { User = user }));
        Run(new AuthChange(AuthAction.GrantRole) { User = "root", Role = "root" });
        Run(new AuthChange(AuthAction.AddRole) { Role = "a" });
        Run(new AuthChange(AuthAction.GrantPermission) { Role = "a", Permission = permission });
        Run(new AuthChange(AuthAction.GrantRole) { User = "ann", Role = "a" });
        Run(new AuthChange(AuthAction.Enable));
        _sender = new AuthIdentity("ann", _node.Auth.Revision);
        Run(new LeaseRenew(1));
        Run(TestCluster.PutOf("a1", "v") with { Lease = 1 });
    }

    private void Stall(double seconds)
    {
        _executor.Held = "n1 apply";
        _ = Propose(TestCluster.PutOf("a slow write", "v"));
        Pass(seconds);
    }

    private void Resume()
    {
        _executor.Held = null;
        _executor.Run();
    }

    private void Pass(double seconds)
    {
        for (var left = TimeSpan.FromSeconds(seconds); left > TimeSpan.Zero; left -= Options.TickInterval)
        {
            _time.Advance(Options.TickInterval);
            _executor.WakeTickers();
            _executor.Run();
        }
    }

    private bool IsAnsweredEarly(LeaseRenew renewal)
    {
        var answer = Propose(renewal);
        Pass(seconds: 0.5);
        return answer() is { Status: CommandStatus.Ok, Count: Ttl };
    }

    private void AssertWaitsFor(CommandStatus status, LeaseRenew renewal)
    {
        var answer = Propose(renewal);
        Pass(seconds: 2);
        Assert.Null(answer());
        Resume();
        Assert.Equal(status, answer()?.Status);
    }

    private CommandResult Run(Command command)
    {
        var result = Assert.NotNull(Propose(command)());
        Assert.Equal(CommandStatus.Ok, result.Status);
        return result;
    }

    /// <returns>Gives the result, or null while there is none.</returns>
    private Func<CommandResult?> Propose(Command command)
    {
        var task = _node.ProposeAsync(
            command with { Identity = command.Identity ?? _sender }, TimeSpan.FromMinutes(5), CancellationToken.None);
        _executor.Run();
        return () => task.IsCompleted ? task.GetAwaiter().GetResult() : null;
    }

    private bool Exists(long lease) => Ask(machine => machine.LeaseIds()).Contains(lease);

    private T Ask<T>(Func<KvMachine, T> question)
    {
        var answer = _node.AskApplierAsync(question, CancellationToken.None);
        _executor.Run();
        Assert.True(answer.IsCompleted);
        return answer.GetAwaiter().GetResult();
    }
}
