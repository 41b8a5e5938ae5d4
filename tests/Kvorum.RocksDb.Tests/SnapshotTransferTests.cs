using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.RocksDb.Tests;

/// <summary>The snapshot worker of a leader on RocksDB. The test plays the replica, the applier and the peer.</summary>
public sealed class SnapshotTransferTests : IDisposable
{
    private const int ValueBytes = 100_000;

    private readonly TestDirectory _directory = new();
    private readonly TestClock _time = new();
    private readonly List<Input> _posted = [];
    private readonly SmallDisk? _disk;
    private readonly string _noDiskReason = "";
    private readonly NodeRecovery _files;
    private readonly LogCompactor _compactor;
    private readonly SnapshotWorker _worker;

    public SnapshotTransferTests()
        : this(TestDirectory.Options)
    {
    }

    private SnapshotTransferTests(RocksOptions engine, int? diskBytes = null)
    {
        _disk = diskBytes is { } bytes ? SmallDisk.TryMount(_directory.Path, bytes, out _noDiskReason) : null;
        var options = new NodeOptions
        {
            Name = "n1",
            Node = 1,
            ClusterId = 77,
            Voters = [1, 2, 3],
            DataPath = _directory.Path,
            WalSegmentBytes = 1 << 20,
            OpenEngine = () => RocksEngine.Open(Path.Combine(_directory.Path, "engine"), engine),
        };
        _files = NodeRecovery.Open(options, new FileDisk(), newIncarnation: 5, NullLogger.Instance);
        _compactor = new LogCompactor(1, 0, 0, _time);
        _worker = new SnapshotWorker(
            NodeRecovery.Group, _files, new SnapshotThrottle(_time, long.MaxValue), new LogSpace(0), new NodeMetrics(),
            _posted.Add, _ => Assert.Fail("Nothing was received."), _compactor, _time, NullLogger.Instance)
        {
            KeptBodyBytesMax = 1_000,
            RequestSnapshot = Take,
        };
    }

    private SnapshotDescriptor Newest => _posted.OfType<SnapshotTaken>().Last().Snapshot;

    private long FileBytes => Directory.GetFiles(_files.Directory.SnapshotPath).Sum(path => new FileInfo(path).Length);

    public void Dispose()
    {
        _files.Dispose();
        _disk?.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(ClusterVersion.Migration, false)]
    [InlineData(ClusterVersion.Unattended, true)]
    public void A_body_is_compressed_only_once_every_member_can_read_it(int version, bool isCompressed)
    {
        Apply(new SetClusterVersion(version));
        var snapshot = AskForBody();
        _worker.Turn();

        Assert.NotEqual(snapshot, Newest);
        Assert.Equal(isCompressed, Newest.Length < ValueBytes / 2);
        var peer = new KvMachine(MemoryEngine.Create(), new KvOptions());
        EngineSnapshots.Restore(peer, _files.Snapshots);
        Assert.Equal(_files.Machine.StateHash, peer.StateHash);
        Assert.Equal(1, peer.Engine.KeyCount);
        peer.Engine.Dispose();
    }

    [Fact]
    public void A_body_stays_the_newest_until_the_peer_reads_it_and_is_then_kept_while_writes_continue()
    {
        AskForBody();
        WriteAndTake(); // The log has grown while the body was being written.
        _worker.Turn();
        var body = Newest;
        Assert.InRange(body.Length, (ulong)ValueBytes, 2UL * ValueBytes);

        Assert.False(Read(body, 0).IsEmpty);
        Assert.Equal(_files.Machine.Applied, Newest.LastIncluded.Index);
        WriteAndTake();
        _worker.Turn();
        Assert.InRange(Newest.Length, 1UL, 1_000UL);
        Assert.False(Read(body, 1_000).IsEmpty);

        PassTime();
        Assert.Equal((long)Newest.Length, FileBytes);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_idle_node_removes_a_body_that_no_transfer_needs(bool isRead)
    {
        AskForBody();
        _worker.Turn();
        if (isRead)
        {
            Assert.False(Read(Newest, 0).IsEmpty);
            Take(); // It would have the same name.
            _worker.Turn();
        }

        Assert.InRange(FileBytes, ValueBytes, 2 * ValueBytes);
        PassTime();
        Assert.InRange(FileBytes, 1, 1_000);
    }

    [Fact]
    public void After_a_full_disk_the_next_snapshot_has_no_body_although_a_peer_asks()
    {
        using var node = new SnapshotTransferTests(TestDirectory.Options, diskBytes: 32 << 20);
        Assert.SkipWhen(node._disk is null, node._noDiskReason);
        var offered = node.AskForBody();
        node._disk.Fill();
        node._worker.Turn();
        Assert.True(node._compactor.HasFailed);
        Assert.Equal((offered, (long)offered.Length), (node.Newest, node.FileBytes));

        node._disk.Free();
        Assert.True(node.Read(offered, 0).IsEmpty);
        node._worker.Turn();
        Assert.Equal(offered, node.Newest);
        node.WriteAndTake();
        node._worker.Turn();
        Assert.NotEqual(offered, node.Newest);
        Assert.InRange(node.Newest.Length, 1UL, 1_000UL);

        Assert.True(node.Read(node.Newest, 0).IsEmpty);
        node._worker.Turn();
        Assert.InRange(node.Newest.Length, 2UL * ValueBytes, 3UL * ValueBytes); // Both versions.
    }

    [Theory]
    [InlineData(1L << 20, 20UL << 20)]
    [InlineData(1L << 50, 0UL)] // No disk has room for such buffers.
    public void A_received_snapshot_is_dropped_before_it_takes_the_engines_reserve(long bufferBytes, ulong keptBytes)
    {
        using var node = new SnapshotTransferTests(TestDirectory.Options with { WriteBufferBytes = bufferBytes });
        var id = new EntryId(new Term(1), new LogIndex(9));
        var incoming = new SnapshotDescriptor(id, node._files.State.Membership, 1UL << 30, 0);
        var chunk = new byte[1 << 20];
        for (var offset = 0UL; offset < 20 << 20; offset += (ulong)chunk.Length)
        {
            node._worker.Write(new WriteChunk(new NodeId(2), incoming, offset, chunk));
            node._worker.Turn();
        }

        Assert.Equal(keptBytes, node._files.Snapshots.ReceivedLength(incoming));
    }

    [Fact]
    public void A_start_removes_a_body_that_was_kept_beside_a_newer_snapshot()
    {
        AskForBody();
        _worker.Turn();
        Assert.False(Read(Newest, 0).IsEmpty);
        WriteAndTake();
        _worker.Turn();
        Assert.InRange(FileBytes, ValueBytes, 2 * ValueBytes);

        new SnapshotWorker(
            NodeRecovery.Group, _files, new SnapshotThrottle(_time, 1), new LogSpace(0), new NodeMetrics(), _posted.Add,
            _ => { }, _compactor, _time, NullLogger.Instance).Start();

        Assert.Equal((long)Newest.Length, FileBytes);
    }

    [Theory]
    [InlineData(1UL, 0UL)]
    [InlineData(9UL, 100UL)]
    public void An_unfinished_transfer_is_removed_once_an_own_snapshot_covers_it(ulong index, ulong keptBytes)
    {
        var id = new EntryId(new Term(1), new LogIndex(index));
        var incoming = new SnapshotDescriptor(id, _files.State.Membership, 1_000, 0);
        _files.Snapshots.Receive(incoming, 0, new byte[100]);

        WriteAndTake();
        _worker.Turn();

        Assert.Equal(keptBytes, _files.Snapshots.ReceivedLength(incoming));
    }

    [Fact]
    public void A_large_file_is_kept_for_minutes_unless_its_transfer_has_ended()
    {
        var large = new SnapshotDescriptor(new EntryId(new Term(1), new LogIndex(9)), Membership.Empty, 8UL << 30, 0);
        var hold = new TransferHold(_time);
        hold.OnRead(large);
        _time.Advance(TimeSpan.FromMinutes(9));
        Assert.False(hold.HasExpired);
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.True(hold.HasExpired);

        hold.OnRead(large);
        hold.OnSent(large.LastIncluded);
        _time.Advance(TimeSpan.FromSeconds(30));
        Assert.True(hold.HasExpired);
    }

    /// <returns>The snapshot without a body that the peer was offered.</returns>
    private SnapshotDescriptor AskForBody()
    {
        WriteAndTake();
        _worker.Turn();
        var offered = Newest;
        Assert.True(Read(offered, 0).IsEmpty);
        return offered;
    }

    private void PassTime()
    {
        Assert.False(_worker.HasDeferred);
        _time.Advance(TimeSpan.FromSeconds(30));
        Assert.True(_worker.HasDeferred);
        _worker.Turn();
        _worker.Turn();
    }

    private ReadOnlyMemory<byte> Read(SnapshotDescriptor snapshot, ulong offset)
    {
        _worker.Read(new ReadChunk(new NodeId(2), snapshot, offset, 1_000));
        _worker.Turn();
        return _posted.OfType<ChunkRead>().Last().Data;
    }

    private void WriteAndTake()
    {
        Apply(new Put("key"u8.ToArray(), new Random(1).GetItems("ab"u8, ValueBytes)));
        Take();
    }

    private void Take() => _worker.Take(new EntryId(new Term(1), _files.Machine.Applied), _files.State.Membership);

    private void Apply(Command command)
    {
        var bytes = new byte[CommandCodec.Size(command)];
        CommandCodec.Encode(command, bytes);
        var id = new EntryId(new Term(1), _files.Machine.Applied.Next);
        _files.Machine.Apply(new LogEntry(id, EntryKind.Command, bytes));
        _files.Machine.Publish();
    }
}
