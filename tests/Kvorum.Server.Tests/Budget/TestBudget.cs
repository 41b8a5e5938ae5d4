using Kvorum.Kv;
using Kvorum.Server.Load;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Tests.Budget;

/// <summary>A budget without a server, on a clock that the test moves.</summary>
internal sealed class TestBudget
{
    public const long MiB = 1 << 20;

    private readonly AuthState _auth;

    public TestBudget(bool hasAuth = true, long bytesMax = 16 * MiB, ILogger? logger = null)
    {
        _auth = hasAuth ? WithUsers() : AuthState.Empty;
        Budget = new MemoryBudget(
            bytesMax, null, TimeSpan.FromSeconds(1), new TenantLedger(() => _auth, Time),
            new Shortages(logger ?? NullLogger.Instance, Time), Time);
    }

    public TestClock Time { get; } = new() { HoldsTimers = true };

    public MemoryBudget Budget { get; }

    public Tenant Anonymous => Budget.Tenants.Anonymous;

    /// <summary>Root, alice, bob, or u0 to u19.</summary>
    public Tenant this[string user] => Budget.Tenants.Of(_auth.FindUser(user) ?? throw new ArgumentException(user));

    public Task ReserveAsync(MemoryUse use, long bytes, long waitingBytes, Tenant tenant, CancellationToken cancel) =>
        Budget.ReserveAsync(use, bytes, waitingBytes, tenant, Budget.WaitMax, cancel);

    /// <returns>The bytes that it could reserve.</returns>
    public long Fill(MemoryUse use, Tenant tenant, long stepBytes = 8 * 1024)
    {
        var bytes = 0L;
        while (Budget.TryReserve(use, stepBytes, tenant))
        {
            bytes += stepBytes;
        }

        return bytes;
    }

    private static AuthState WithUsers()
    {
        var machine = new KvMachine(MemoryEngine.Create(), new KvOptions());
        string[] users = ["root", "alice", "bob", .. Enumerable.Range(0, 20).Select(i => $"u{i}")];
        Command[] commands =
        [
            new SetClusterVersion(ClusterVersion.Authentication),
            .. users.Select(user => new AuthChange(AuthAction.AddUser) { User = user }),
            new AuthChange(AuthAction.GrantRole) { User = "root", Role = "root" },
            new AuthChange(AuthAction.Enable),
        ];
        foreach (var command in commands)
        {
            var bytes = new byte[CommandCodec.Size(command)];
            CommandCodec.Encode(command, bytes);
            var entry = new Raft.LogEntry(new(new(1), machine.Applied.Next), Raft.EntryKind.Command, bytes);
            Assert.Equal(CommandStatus.Ok, machine.Apply(entry).Status);
            machine.Publish();
        }

        return machine.Auth;
    }
}
