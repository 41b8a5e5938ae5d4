using System.Security.Cryptography;
using Kvorum.Kv;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Rest;
using static Kvorum.Server.Tests.Etcd.EtcdClient;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

/// <summary>Importing a snapshot reproduces its keys, revisions and leases. These tests need no etcd.</summary>
public sealed partial class EtcdImportTests : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-import-");
    private readonly MachineKvorum _kvorum = new();
    private readonly TestCluster _cluster = new(nodes: 3);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string Snapshot => Path.Combine(_directory.FullName, "snapshot.db");

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _kvorum.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task Nodes_that_begin_with_a_snapshot_wait_for_each_other_and_keep_it()
    {
        await ProposeAsync(new LeaseGrant(5, 600));
        await ProposeAsync(new Put("a"u8.ToArray(), "1"u8.ToArray()));
        await ProposeAsync(new Put("a"u8.ToArray(), "2"u8.ToArray()) { Lease = 5 });
        await SaveAsync();
        for (var node = 1; node <= 3; node++)
        {
            Assert.Equal(
                new EtcdImportResult(3, KeyCount: 1, LeaseCount: 1, DetachedKeys: 0, UserCount: 0),
                EtcdImport.Run(_cluster.Options(node), Snapshot));
        }

        // Two may be ones that lost what the third one has.
        var first = await _cluster.StartAsync(_cluster.Options(1));
        await _cluster.StartAsync(_cluster.Options(2));
        await _cluster.GetUntilAsync(
            1, "/readyz", (_, body) => body.Contains("is waiting for n3", StringComparison.Ordinal));
        var third = ServerIdentity.NodeId(_cluster.Options(3).InitialClusterToken, "n3");
        Assert.Equal([third], first.Node.Status.AwaitedVoters);
        await _cluster.StartAsync(_cluster.Options(3));
        await CheckAsync();

        // The same after a restart of all, with the snapshot and a log behind it.
        foreach (var server in _cluster.Servers)
        {
            await server.StopAsync();
        }

        await _cluster.StartAllAsync();
        await CheckAsync();

        async Task CheckAsync()
        {
            for (var node = 1; node <= 3; node++)
            {
                using var etcd = new EtcdClient(_cluster.Url(node, "/"));
                var row = Assert.Single((await etcd.GetAsync("a")).Kvs);
                Assert.Equal(("2", 2, 3, 2, 5), (
                    Text(row.Value), row.CreateRevision, row.ModRevision, row.Version, row.Lease));
                Assert.Equal("1", Text(Assert.Single((await etcd.GetAsync("a", revision: 2)).Kvs).Value));
                Assert.Equal("a", Text(Assert.Single((await etcd.TimeToLiveAsync(5, keys: true)).Keys)));
            }
        }
    }

    [Fact]
    public async Task Nodes_that_import_different_snapshots_belong_to_different_clusters()
    {
        var clusters = new HashSet<ulong>();
        for (var node = 1; node <= 2; node++)
        {
            await ProposeAsync(new Put("a"u8.ToArray(), default));
            await SaveAsync();
            EtcdImport.Run(_cluster.Options(node), Snapshot);
            var server = await _cluster.StartAsync(_cluster.Options(node));
            clusters.Add(server.Node.Status.ClusterId);
        }

        Assert.Equal(2, clusters.Count);
    }

    [Fact]
    public async Task An_import_refuses_a_directory_with_data_and_leaves_it_unchanged()
    {
        await SaveAsync();
        var options = _cluster.Options(1);
        EtcdImport.Run(options, Snapshot);
        var identity = await File.ReadAllBytesAsync(Path.Combine(options.DataPath, "identity"), Cancel);
        Assert.Throws<IOException>(() => EtcdImport.Run(options, Snapshot));
        Assert.Equal(identity, await File.ReadAllBytesAsync(Path.Combine(options.DataPath, "identity"), Cancel));
    }

    [Fact]
    public async Task Who_finds_the_directory_taken_meanwhile_leaves_it_to_the_other()
    {
        await SaveAsync();
        var options = _cluster.Options(1);
        for (var i = 0; i < 10; i++)
        {
            using var start = new Barrier(2);
            var made = await Task.WhenAll(Enumerable.Range(0, 2).Select(_ => Task.Run(
                () =>
                {
                    start.SignalAndWait(Cancel);
                    try
                    {
                        EtcdImport.Run(options, Snapshot);
                        return 1;
                    }
                    catch (IOException)
                    {
                        return 0;
                    }
                },
                Cancel)));
            Assert.Equal(1, made.Sum());
            Assert.NotNull(MemberMetadata.Load(options.DataPath));
            Assert.True(File.Exists(Path.Combine(options.DataPath, "identity")));
            Directory.Delete(options.DataPath, recursive: true);
        }
    }

    /// <summary>As a crash in the middle of an import leaves it.</summary>
    [Fact]
    public async Task Half_an_import_is_not_taken_for_a_new_node()
    {
        await SaveAsync();
        var options = _cluster.Options(1);
        EtcdImport.Run(options, Snapshot);
        File.Delete(Path.Combine(options.DataPath, MemberMetadata.FileName));
        var failure = await Assert.ThrowsAnyAsync<IOException>(() => _cluster.StartAsync(options));
        Assert.Contains("expected cluster", failure.Message, StringComparison.Ordinal);
    }

    /// <summary>Wherever a copy broke off, it is refused as one, and never taken for a smaller store.</summary>
    [Fact]
    public async Task A_file_that_was_cut_off_is_refused_with_its_end()
    {
        await ProposeAsync(new Put("k"u8.ToArray(), new byte[100_000]));
        await SaveAsync();
        var file = await File.ReadAllBytesAsync(Snapshot, Cancel);
        foreach (var length in (int[])[file.Length - 1, file.Length - 33, 50_000, 12_320, 5_000, 100])
        {
            await File.WriteAllBytesAsync(Snapshot, file[..length], Cancel);
            var refusal = Assert.Throws<InvalidDataException>(() => EtcdImport.Run(_cluster.Options(1), Snapshot));
            Assert.Contains("is truncated", refusal.Message, StringComparison.Ordinal);
        }

        await File.WriteAllBytesAsync(Snapshot, file[..50_000], Cancel);
        var copied = Assert.Throws<InvalidDataException>(
            () => EtcdImport.Run(_cluster.Options(1), Snapshot, new EtcdImportOptions { MayLackHash = true }));
        Assert.Contains("found its end at offset 50000", copied.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Raised_revisions_are_those_of_another_cluster_and_leave_no_history()
    {
        await ProposeAsync(new Put("a"u8.ToArray(), "1"u8.ToArray()));
        await ProposeAsync(new Put("a"u8.ToArray(), "2"u8.ToArray()));
        await SaveAsync();
        var options = _cluster.Options(1);
        var alone = options with { InitialCluster = [options.InitialCluster[0]] };
        var raised = new EtcdImportOptions { RevisionIncrease = 100, IsCompacted = true };
        Assert.Equal(103, EtcdImport.Run(alone, Snapshot, raised).Revision);
        var note = MemberMetadata.Load(options.DataPath);
        Assert.NotEqual(
            ServerIdentity.ClusterId(alone.InitialClusterToken, alone.InitialCluster, note?.Snapshot?.Split('+')[0]),
            note?.ClusterId);

        await _cluster.StartAsync(alone);
        using var etcd = new EtcdClient(_cluster.Url(1, "/"));
        var row = Assert.Single((await etcd.GetAsync("a")).Kvs);
        Assert.Equal(("2", 3L), (Text(row.Value), row.ModRevision));
        Assert.Equal("2", Text(Assert.Single((await etcd.GetAsync("a", revision: 103)).Kvs).Value));
        var old = await Assert.ThrowsAnyAsync<Exception>(() => etcd.GetAsync("a", revision: 102));
        Assert.Contains("compacted", old.Message, StringComparison.Ordinal);
        Assert.Equal(104, (await etcd.PutAsync("a", "3")).Header.Revision);
        Assert.Throws<ArgumentException>(
            () => EtcdImport.Run(options, Snapshot, new EtcdImportOptions { RevisionIncrease = 1 }));
    }

    [Fact]
    public async Task A_watch_from_the_compacted_revision_gets_its_deletes_after_a_restore()
    {
        await ProposeAsync(new Put("a"u8.ToArray(), "1"u8.ToArray()));
        await ProposeAsync(new Put("b"u8.ToArray(), "1"u8.ToArray()));
        await ProposeAsync(new DeleteRange("a"u8.ToArray(), "c"u8.ToArray()));
        await ProposeAsync(new Put("a"u8.ToArray(), "2"u8.ToArray()));
        await ProposeAsync(new Compact(4));
        await SaveAsync();
        var alone = _cluster.Options(1) with { InitialCluster = [_cluster.Options(1).InitialCluster[0]] };
        using (var content = new SnapshotContent(Snapshot, mayLackHash: false))
        {
            Assert.Equal([4, 4, 5], content.Rows().Select(row => row.At.Main)); // Without what was deleted.
        }

        Assert.Equal(1, EtcdImport.Run(alone, Snapshot).KeyCount);
        await _cluster.StartAsync(alone);
        using var etcd = new EtcdClient(_cluster.Url(1, "/"));
        Assert.Equal(1, (await etcd.GetAsync("a", "c")).Count);
        using var watch = await etcd.WatchAsync();
        await watch.WriteAsync(new Kvorum.Protocol.Etcd.WatchRequest
        {
            CreateRequest = new() { Key = Bytes("a"), RangeEnd = Bytes("c"), StartRevision = 4, PrevKv = true },
        });
        var events = new List<string>();
        while (!events.Contains("a 5"))
        {
            events.AddRange((await watch.NextAsync()).Events.Select(one => $"{Text(one.Kv.Key)} {one.Kv.ModRevision}"));
        }

        Assert.Equal(["a 4", "b 4", "a 5"], events);
    }

    [Fact]
    public void An_import_detaches_a_key_whose_lease_does_not_exist()
    {
        var rows = new BucketRow[2];
        for (var i = 0; i < rows.Length; i++)
        {
            var value = new Kvorum.Protocol.Etcd.KeyValue
            {
                Key = Bytes("k"),
                CreateRevision = 2,
                ModRevision = 2 + i,
                Version = 1 + i,
                Lease = 77,
            };
            var key = new byte[EtcdRow.RevisionBytes];
            EtcdRow.WriteRevision(key, new Revision(2 + i, 0), isTombstone: false);
            rows[i] = new BucketRow(key, Google.Protobuf.MessageExtensions.ToByteArray(value));
        }

        Write(rows);
        using var content = new SnapshotContent(Snapshot, mayLackHash: true);
        using var loaded = content.Load();
        Assert.Equal((1, 1), (loaded.KeyCount, loaded.DetachedKeys));
        var leases = new Leases();
        loaded.State.ScanAll(ref leases);
        Assert.Equal([77, 0], leases.Found); // History stays as it was.
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_damaged_file_is_refused_wherever_the_damage_is()
    {
        for (var i = 0; i < 200; i++)
        {
            await ProposeAsync(new Put(BitConverter.GetBytes(i), new byte[i]));
        }

        await SaveAsync();
        var file = await File.ReadAllBytesAsync(Snapshot, Cancel);
        var chance = new Random(5);
        var options = _cluster.Options(1);
        for (var i = 0; i < 300; i++)
        {
            var place = chance.Next(file.Length);
            var before = file[place];
            file[place] ^= (byte)(1 << chance.Next(8));
            await File.WriteAllBytesAsync(Snapshot, file, Cancel);
            var damage = Assert.Throws<InvalidDataException>(() => EtcdImport.Run(options, Snapshot));
            AssertNames(place, damage.Message, file.Length);
            Assert.False(Directory.Exists(options.DataPath));

            // Without its hash not all damage can be seen; what is read is refused or whole, and never more than that.
            await File.WriteAllBytesAsync(Snapshot, file[..^SHA256.HashSizeInBytes], Cancel);
            try
            {
                using var content = new SnapshotContent(Snapshot, mayLackHash: true);
                using var loaded = content.Load();
            }
            catch (InvalidDataException)
            {
                // As it should be.
            }

            file[place] = before;
        }
    }

    /// <summary>Every page has a checksum, but the first three, and the hash at the end of the file.</summary>
    private static void AssertNames(int place, string message, int fileBytes)
    {
        var between = System.Text.RegularExpressions.Regex.Match(message, "between offset ([0-9]+) and ([0-9]+):");
        var isInHead = place < BlockChecksums.HeadPages * BoltFormat.PageBytes;
        if (isInHead || place >= fileBytes - SHA256.HashSizeInBytes)
        {
            Assert.True(between.Success || message.Contains("before offset 12288", StringComparison.Ordinal), message);
            return;
        }

        Assert.True(between.Success, message);
        Assert.InRange(place, int.Parse(between.Groups[1].Value, null), int.Parse(between.Groups[2].Value, null) - 1);
    }

    private async Task ProposeAsync(Command command) =>
        Assert.Equal(CommandStatus.Ok, (await _kvorum.ProposeAsync(command, default, Cancel)).Status);

    /// <summary>As a client keeps it: the file and its hash.</summary>
    private async Task SaveAsync(Node.NodeCapture? capture = null)
    {
        capture ??= await _kvorum.CaptureAsync(Cancel);
        var scratch = new ScratchFile(_directory.FullName, reservedBytes: 1);
        using var snapshot = SnapshotFile.Create(capture, _kvorum.Status.Members, scratch, Cancel);
        using var bytes = new MemoryStream();
        foreach (var part in snapshot.Read())
        {
            bytes.Write(part.Span);
        }

        bytes.Write(SHA256.HashData(bytes.ToArray()));
        await File.WriteAllBytesAsync(Snapshot, bytes.ToArray(), Cancel);
    }

    private void Write(BucketRow[] rows, string bucket = "key")
    {
        var extent = default(BoltExtent);
        for (var turn = 0; turn < 2; turn++)
        {
            var writer = new BoltWriter(extent);
            foreach (var row in rows)
            {
                writer.Put(row.Key.Span, row.Value.Span);
            }

            writer.EndBucket(System.Text.Encoding.ASCII.GetBytes(bucket));
            extent = writer.End();
            File.WriteAllBytes(Snapshot, writer.Output.WrittenSpan.ToArray());
        }
    }

    private sealed class Leases : IRowVisitor
    {
        public List<long> Found { get; } = [];

        public bool Visit(in Row row)
        {
            Found.Add(row.Header.Lease);
            return true;
        }
    }
}
