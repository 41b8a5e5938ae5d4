using System.Buffers.Binary;
using System.Text;
using Kvorum.Kv;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Tests.Rest;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

public sealed class SnapshotFileTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-snapshot-");
    private readonly MachineKvorum _kvorum = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _kvorum.Dispose();
        _directory.Delete(recursive: true);
    }

    [Theory]
    [InlineData(RowSorter.BatchBytes)]
    [InlineData(10_000)]
    [InlineData(1)]
    public async Task Rows_are_ordered_by_revision_whatever_the_size_of_a_sorted_batch(int batchBytes)
    {
        var chance = new Random(11);
        for (var i = 0; i < 2_000; i++)
        {
            var key = Encoding.ASCII.GetBytes($"k{chance.Next(300)}");
            await ProposeAsync(chance.Next(4) == 0
                ? new DeleteRange(key, default)
                : new Put(key, new byte[chance.Next(chance.Next(20) == 0 ? 20_000 : 100)]));
        }

        await ProposeAsync(new Compact(700));
        using var capture = await _kvorum.CaptureAsync(Cancel);
        var stored = new Collector();
        capture.State.ScanAll(ref stored);
        var file = await ReadAsync(batchBytes);

        var rows = file.Buckets["key"];
        Assert.Equal(stored.Rows.OrderBy(row => row.Revision), rows.Select(row => (RevisionOf(row.Key), ValueOf(row))));
        Assert.Equal(_kvorum.Revision, RevisionOf(rows[^1].Key).Main);
        Assert.Contains(rows, row => row.Key.Length == 18);
        Assert.Equal(
            ["confState", "consistent_index", "finishedCompactRev", "scheduledCompactRev", "term"],
            file.Buckets["meta"].Select(row => Encoding.ASCII.GetString(row.Key)));
        Assert.Equal(new Revision(700, 0), RevisionOf(file.Buckets["meta"][2].Value));
        Assert.Equal(2_001, BinaryPrimitives.ReadInt64BigEndian(file.Buckets["meta"][1].Value));
        Assert.Equal(3, BinaryPrimitives.ReadInt64BigEndian(file.Buckets["meta"][4].Value));
        Assert.Equal(
            """{"voters":[1,2,3],"auto_leave":false}""", Encoding.ASCII.GetString(file.Buckets["meta"][0].Value));
    }

    [Theory]
    [InlineData(1_000_000, 1)]
    [InlineData(100_000, 100)]
    public async Task Lists_are_saved_whole_and_without_history_if_it_is_too_large(long expansionBytesMax, int oldest)
    {
        var item = new string('x', 100);
        await ProposeAsync(new SetClusterVersion(ClusterVersion.IncrementalAppend));
        await ProposeAsync(new Put("k"u8.ToArray(), default));
        for (var i = 0; i < 100; i++)
        {
            await ProposeAsync(new Append("list"u8.ToArray(), Encoding.ASCII.GetBytes(item)));
        }

        await ProposeAsync(new DeleteRange("k"u8.ToArray(), default));
        var file = await ReadAsync(RowSorter.BatchBytes, expansionBytesMax);

        var rows = file.Buckets["key"];
        Assert.Equal((2, 103), (RevisionOf(rows[0].Key).Main, RevisionOf(rows[^1].Key).Main));
        Assert.Equal(
            Enumerable.Range(oldest, 101 - oldest).Select(count => StringList.Encode(Enumerable.Repeat(item, count))),
            rows.Skip(1).SkipLast(1).Select(row => ValueOf(row).Value.ToByteArray()));
        var compacted = file.Buckets["meta"].Where(row => row.Key.AsSpan().EndsWith("CompactRev"u8));
        Assert.Equal(oldest == 1 ? [] : [103, 103], compacted.Select(row => RevisionOf(row.Value).Main));
    }

    [Fact]
    public async Task An_empty_store_has_all_buckets()
    {
        var file = await ReadAsync(RowSorter.BatchBytes);
        Assert.Equal(
            [
                "alarm", "auth", "authRoles", "authUsers", "cluster", "key", "lease", "members", "members_removed",
                "meta",
            ],
            file.Buckets.Keys);
        Assert.Equal(3, file.Buckets.Values.Sum(rows => rows.Count)); // confState, consistent_index, term.
    }

    [Fact]
    public async Task Leases_are_ordered_by_the_bytes_of_their_ids()
    {
        foreach (var id in new long[] { -1, 5, long.MinValue, long.MaxValue, 1 })
        {
            await ProposeAsync(new LeaseGrant(id, 600));
        }

        await ProposeAsync(new Put("k"u8.ToArray(), default) { Lease = -1 });
        var file = await ReadAsync(RowSorter.BatchBytes);
        var leases = file.Buckets["lease"];
        Assert.Equal(
            [1, 5, long.MaxValue, long.MinValue, -1],
            leases.Select(row => BinaryPrimitives.ReadInt64BigEndian(row.Key)));
        Assert.Equal(new byte[] { 0x08, 5, 0x10, 0xD8, 0x04 }, leases[1].Value);
        Assert.Equal(-1, V3.KeyValue.Parser.ParseFrom(Assert.Single(file.Buckets["key"]).Value).Lease);
    }

    [Fact]
    public async Task Nothing_is_captured_any_more_when_the_caller_has_gone()
    {
        await ProposeAsync(new Put("k"u8.ToArray(), default));
        var capture = await _kvorum.CaptureAsync(Cancel);
        using var scratch = new ScratchFile(_directory.FullName, reservedBytes: 1);
        Assert.Throws<OperationCanceledException>(
            () => SnapshotFile.Create(capture, [], scratch, new CancellationToken(canceled: true)));
        Assert.Throws<ObjectDisposedException>(() => Scan(capture.State));
        Assert.Throws<ObjectDisposedException>(() => scratch.Append("x"u8));
    }

    private static void Scan(KvCapture state)
    {
        var rows = new Collector();
        state.ScanAll(ref rows);
    }

    private static Revision RevisionOf(ReadOnlySpan<byte> key)
    {
        Assert.Equal((byte)'_', key[8]);
        Assert.True(key.Length == 17 || (key.Length == 18 && key[17] == 't'));
        var sub = BinaryPrimitives.ReadInt64BigEndian(key[9..]);
        return new Revision(BinaryPrimitives.ReadInt64BigEndian(key), (int)sub);
    }

    private static V3.KeyValue ValueOf((byte[] Key, byte[] Value) row) => V3.KeyValue.Parser.ParseFrom(row.Value);

    private async Task ProposeAsync(Command command) =>
        Assert.Equal(CommandStatus.Ok, (await _kvorum.ProposeAsync(command, default, Cancel)).Status);

    private async Task<BoltFile> ReadAsync(int batchBytes, long expansionBytesMax = long.MaxValue)
    {
        var capture = await _kvorum.CaptureAsync(Cancel);
        var scratch = new ScratchFile(_directory.FullName, reservedBytes: 1);
        using var snapshot = SnapshotFile.Create(
            capture, _kvorum.Status.Members, scratch, Cancel, batchBytes, expansionBytesMax);
        using var file = new MemoryStream();
        foreach (var part in snapshot.Read())
        {
            file.Write(part.Span);
        }

        Assert.Equal(snapshot.Bytes, file.Length);
        return BoltFile.Read(file.ToArray());
    }

    /// <summary>What etcd would store of each row.</summary>
    private sealed class Collector : IRowVisitor
    {
        public List<(Revision Revision, V3.KeyValue Value)> Rows { get; } = [];

        public bool Visit(in Row row)
        {
            var header = row.Header;
            var value = new V3.KeyValue { Key = Google.Protobuf.ByteString.CopyFrom(row.Key) };
            if (!header.IsTombstone)
            {
                value.Value = Google.Protobuf.ByteString.CopyFrom(row.Value);
                value.CreateRevision = header.CreateRevision;
                value.ModRevision = header.Mod.Main;
                value.Version = header.Version;
                value.Lease = header.Lease;
            }

            Rows.Add((header.Mod, value));
            return true;
        }
    }
}
