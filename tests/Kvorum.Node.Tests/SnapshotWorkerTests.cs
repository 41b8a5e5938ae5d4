using Kvorum.Raft;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Node.Tests;

public sealed class SnapshotWorkerTests
{
    [Fact]
    public void A_lagging_peer_does_not_wait_for_a_large_snapshot()
    {
        var options = new NodeOptions { Name = "n1", Node = 1, ClusterId = 77, Voters = [1, 2, 3], DataPath = "/n1" };
        using var files = NodeRecovery.Open(
            options with { WalSegmentBytes = 8 << 20 }, new MemoryDisk(), newIncarnation: 5, NullLogger.Instance);
        var first = files.State.LogStart.Index.Value + (ulong)files.State.Entries.Count + 1;
        LogEntry[] entries =
        [
            .. Enumerable.Range(0, 8).Select(i => CrashStory.Command(1, first + (ulong)i, $"{i}", new('x', 500_000))),
        ];
        files.Wal.Append(NodeRecovery.Group, entries);
        files.Wal.Sync();
        foreach (var entry in files.State.Entries.Concat(entries))
        {
            files.Machine.Apply(entry);
        }

        files.Machine.Publish();
        var (posted, time) = (new List<Input>(), TimeProvider.System);
        var worker = new SnapshotWorker(
            NodeRecovery.Group, files, new SnapshotThrottle(time, 1), new LogSpace(0), new NodeMetrics(), posted.Add,
            _ => Assert.Fail("Nothing was received."), new LogCompactor(1, 0, 0, time), time, NullLogger.Instance);

        worker.Take(entries[^1].Id, files.State.Membership);
        worker.Fetch(new FetchEntries(new NodeId(2), entries[0].Index, BytesMax: 1));
        worker.Turn();

        Assert.Collection(
            posted,
            fetched => Assert.Equal(entries[0].Id, Assert.IsType<Fetched>(fetched).Entries.Span[0].Id),
            taken => Assert.IsType<SnapshotTaken>(taken));
    }
}
