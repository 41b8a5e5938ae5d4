using Kvorum.Kv;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Node.Tests;

/// <summary>How long leases and sessions live on a whole node, in virtual time.</summary>
public sealed class LifetimeTests
{
    private readonly MemoryDisk _disk = new();
    private readonly HandExecutor _executor = new();
    private readonly TestClock _time = new();
    private readonly NodeOptions _options = new()
    {
        Name = "n1",
        Node = 1,
        ClusterId = 77,
        Voters = [1],
        DataPath = "/n1",
        WalSegmentBytes = 1 << 20,
        MemoryBytesMax = 64 << 20,
    };

    [Theory]
    [InlineData(1_000, false, 62)]
    [InlineData(10, false, 90)]
    [InlineData(10, true, 90)]
    [InlineData(45, true, 125)] // The first 45 s have no checkpoint; the next have their last at 32 s.
    public async Task A_lease_ends_neither_early_nor_never_however_often_its_node_restarts(
        int restartSeconds, bool fromSnapshot, int secondsMax)
    {
        var node = Open();
        Propose(node, new LeaseGrant(1, 60));
        Propose(node, TestCluster.PutOf("k", "v") with { Lease = 1 });
        var seconds = 0;
        do
        {
            if (seconds > 0 && seconds % restartSeconds == 0)
            {
                _ = fromSnapshot ? node.TakeSnapshotAsync(TestContext.Current.CancellationToken) : null;
                _executor.Run();
                await node.DisposeAsync();
                node = Open();
            }

            Advance(seconds: 1);
        }
        while (++seconds <= secondsMax && node.Revision < 3);

        Assert.InRange(seconds, 61, secondsMax);
        await node.DisposeAsync();
    }

    [Theory]
    [InlineData(200, 200)]
    [InlineData(288, 0)]
    public async Task Idle_sessions_expire_early_only_when_their_memory_is_used_up(int sessions, int left)
    {
        await using var node = Open();
        var put = TestCluster.PutOf("k", new string('x', 60_000));
        Propose(node, put);
        var read = new Txn([], [new() { Range = new RangeQuery(put.Key, default) }], []);
        for (var i = 0u; i < sessions; i++)
        {
            Propose(node, read with { Session = new SessionStamp(i, 1) });
        }

        Advance(seconds: 29);
        Assert.Equal(sessions, node.Status.SessionCount);
        Advance(seconds: 10);
        Assert.Equal(left, node.Status.SessionCount);
    }

    private KvorumNode Open() => KvorumNode.Open(
        _options, new MemoryNetwork().PortOf(1), _disk, _executor, _time, 1, 1, NullLoggerFactory.Instance);

    private void Propose(KvorumNode node, Command command)
    {
        if (node.Status.Leader is null)
        {
            Advance(seconds: 3);
        }

        var result = node.ProposeAsync(command, TestCluster.Patience, CancellationToken.None);
        _executor.Run();
        Assert.True(result.IsCompletedSuccessfully);
    }

    private void Advance(int seconds)
    {
        for (var tick = 0; tick < TimeSpan.FromSeconds(seconds) / _options.TickInterval; tick++)
        {
            _time.Advance(_options.TickInterval);
            _executor.WakeTickers();
            _executor.Run();
        }
    }
}
