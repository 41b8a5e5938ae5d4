using System.Text;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

/// <summary>The rules of admission and their order, on a state machine without a node.</summary>
public sealed class GateDecisionTests
{
    private const int MiB = 1 << 20;

    private static readonly Put Small = PutOf("k", 1);
    private static readonly Put Applied = PutOf("once", 600) with { Session = new(1, 1), Identity = As("bob") };
    private static readonly RangeQuery All = RangeQuery.Prefix("k"u8.ToArray());
    private static readonly Txn Read = new([], [new() { Range = All }], []);

    [Theory]
    [InlineData("room", "put", "Admit", "Admit")]
    [InlineData("room", "large put", "Admit", "Admit")]
    [InlineData("above the quota", "put", "Wait", "Wait")]
    [InlineData("above the quota", "delete", "Admit", "Admit")]
    [InlineData("above the quota", "retry", "Wait", "AdmitRetry")]
    [InlineData("alarm", "put", "SpaceExceeded", "SpaceExceeded")]
    [InlineData("alarm", "first of a session", "Admit", "Admit")]
    [InlineData("alarm", "retry", "Admit", "AdmitRetry")]
    [InlineData("full prefix", "put", "Preview", "QuotaExceeded")]
    [InlineData("full prefix", "overwrite", "Preview", "Admit")]
    [InlineData("full prefix", "retry", "Preview", "AdmitRetry")]
    [InlineData("full prefix", "stranger's put", "Preview", "Admit")]
    [InlineData("no permission", "put", "Admit", "Admit")]
    [InlineData("no permission", "large put", "Preview", "PermissionDenied")]
    [InlineData("no permission", "retry", "Preview", "AdmitRetry")]
    [InlineData("full sessions", "read in a session", "RefuseSession", "RefuseSession")]
    [InlineData("full sessions", "put", "Admit", "Admit")]
    [InlineData("full leases", "grant", "TooManyLeases", "TooManyLeases")]
    [InlineData("full leases", "alice's grant", "Admit", "Admit")]
    [InlineData("full leases", "leased put", "Preview", "SpaceExceeded")]
    [InlineData("full leases", "alice's put on bob's lease", "Preview", "SpaceExceeded")]
    [InlineData("full leases", "root's put on bob's lease", "Preview", "Admit")]
    [InlineData("long keys", "read in a session", "ResponseTooLarge", "ResponseTooLarge")]
    [InlineData("long keys", "delete", "DeleteTooLarge", "DeleteTooLarge")]
    [InlineData("long keys", "put", "Admit", "Admit")]
    public void A_write_is_admitted_waits_or_is_refused(string state, string write, string atOnce, string withPreview)
    {
        using var engine = MemoryEngine.Create();
        var machine = MachineIn(state, engine);
        var command = CommandOf(write);
        command = command with { Identity = command.Identity ?? As("bob") };

        Assert.Equal((atOnce, withPreview), (Decide(hasPreview: false), Decide(hasPreview: true)));

        string Decide(bool hasPreview)
        {
            var gate = new ProposalGate(machine, new ReadableEngine(engine), OptionsFor(state), new TrimRequest());
            var cost = gate.CostOf(command, gate.Estimate(command, known: null));
            var decision = gate.Decide(command, cost, hasPreview ? gate.Preview(command, cost) : null);
            return decision.Action is GateAction.Refuse ? $"{decision.Refusal.Status}" : $"{decision.Action}";
        }
    }

    [Theory]
    [InlineData("room", "put", false)]
    [InlineData("room", "delete", true)]
    [InlineData("room", "read in a session", true)]
    [InlineData("no permission", "read in a session", false)]
    public void A_callers_estimate_is_used_if_the_write_needs_one_and_is_permitted(
        string state, string write, bool isUsed)
    {
        using var engine = MemoryEngine.Create();
        var gate = new ProposalGate(MachineIn(state, engine), new(engine), OptionsFor(state), new TrimRequest());
        var known = new WriteCost(WorkUnits: 7, default);

        Assert.Same(isUsed ? known : null, gate.Estimate(CommandOf(write) with { Identity = As("bob") }, known));
    }

    private static KvMachine MachineIn(string state, IEngine engine)
    {
        var machine = new KvMachine(engine, new KvOptions());
        foreach (var step in Setup().Concat(CommandsFor(state)))
        {
            var payload = new byte[CommandCodec.Size(step)];
            CommandCodec.Encode(step, payload);
            var entry = new LogEntry(new EntryId(new Term(1), machine.Applied.Next), EntryKind.Command, payload);
            Assert.Equal(CommandStatus.Ok, machine.Apply(entry).Status);
            machine.Publish();
        }

        return machine;
    }

    private static Command CommandOf(string write) => write switch
    {
        "put" => Small,
        "large put" => Applied with { Session = new(1, 2) },
        "overwrite" => Applied with { Session = null },
        "retry" => Applied,
        "first of a session" => Small with { Session = new(2, 1) },
        "stranger's put" => Small with { Identity = As("nobody") },
        "delete" => new DeleteRange(All.Key, All.RangeEnd),
        "read in a session" => Read with { Session = new(2, 1) },
        "grant" => new LeaseGrant(2, 600),
        "alice's grant" => new LeaseGrant(2, 600) { Identity = As("alice") },
        "leased put" => Small with { Lease = 1 },
        "alice's put on bob's lease" => Small with { Lease = 1, Identity = As("alice") },
        "root's put on bob's lease" => Small with { Lease = 1, Identity = As("root") },
        _ => throw new ArgumentOutOfRangeException(nameof(write)),
    };

    private static IEnumerable<Command> CommandsFor(string state) => state switch
    {
        "room" or "above the quota" => [],
        "alarm" => By("root", new SetAlarm(new Alarm(1, AlarmKind.SpaceExceeded), IsRaised: true)),
        "full prefix" => By("root", new SetQuota(new PrefixQuota(ReadOnlyMemory<byte>.Empty) { KeysMax = 1 })),
        "no permission" => By("root", new AuthChange(AuthAction.RevokeRole) { User = "bob", Role = "bob" }),
        "full sessions" =>
            By("bob", [PutOf("k", 60_000), .. Many(320, i => Read with { Session = new((uint)i + 9, 1) })]),
        "full leases" => By("bob", [new LeaseGrant(1, 600), .. Many(35, i => LongKey(i) with { Lease = 1 })]),
        "long keys" => By("bob", Many(400, LongKey)),
        _ => throw new ArgumentOutOfRangeException(nameof(state)),
    };

    private static NodeOptions OptionsFor(string state) => new()
    {
        Name = "n1",
        Node = 1,
        ClusterId = 1,
        DataPath = "unused",
        MemoryBytesMax = state is "long keys" ? 32 * MiB : 4 * MiB,
        EngineBytesMax = state is "above the quota" or "alarm" ? 100 : 18 * MiB,
    };

    private static IEnumerable<Command> Setup()
    {
        var all = new KeyPermission(KeyAccess.ReadWrite, new byte[1], new byte[1]);
        yield return new SetClusterVersion(ClusterVersion.Latest);
        foreach (var name in (string[])["root", "alice", "bob"])
        {
            yield return new AuthChange(AuthAction.AddUser) { User = name };
            yield return new AuthChange(AuthAction.AddRole) { Role = name };
            yield return new AuthChange(AuthAction.GrantRole) { User = name, Role = name };
            yield return new AuthChange(AuthAction.GrantPermission) { Role = name, Permission = all };
        }

        yield return new AuthChange(AuthAction.Enable);
        yield return Applied;
    }

    private static IEnumerable<Command> By(string user, params IEnumerable<Command> commands) =>
        commands.Select(command => command with { Identity = As(user) });

    private static IEnumerable<Command> Many(int count, Func<int, Command> create) =>
        Enumerable.Range(0, count).Select(create);

    private static AuthIdentity As(string user) => new(user, ulong.MaxValue);

    private static Put LongKey(int number) => PutOf($"k{number}".PadRight(30_000), 0);

    private static Put PutOf(string key, int valueBytes) => new(Encoding.UTF8.GetBytes(key), new byte[valueBytes]);
}
