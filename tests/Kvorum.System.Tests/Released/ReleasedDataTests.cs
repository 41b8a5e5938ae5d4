using System.Text;
using System.Text.Json;
using Kvorum.Commands.Archive;
using Kvorum.Commands.Serve;
using Kvorum.Commands.Up;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.RocksDb;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Documents;
using Kvorum.Server.Opening;
using Kvorum.Server.Settings;
using Kvorum.SystemTests.Running;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.SystemTests.Released;

/// <summary>Data of a released build opens with the same content. That build gave every expected value.</summary>
public sealed class ReleasedDataTests : IAsyncDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly List<(KvorumNode Node, InProcessTransport Transport)> _running = [];

    /// <summary>The release, the engine, the hash of the keys and their history, and the lease.</summary>
    public static TheoryData<string, string, uint, long> Stores { get; } = new()
    {
        { "0.1", "memory", 846675516u, 0x0c61a0a86fa1b86c },
        { "0.1", "rocksdb", 1534352291u, 0x3d80533f96d90fab },
        { "0.2", "memory", 2152218656u, 0x0afd90df3896fd83 },
        { "0.2", "rocksdb", 2049006476u, 0x7a6f17bbd7847fe5 },
        { "0.3", "memory", 3834241287u, 0x70a7c5fcc39ab283 },
        { "0.3", "rocksdb", 1712458381u, 0x7106e447276376c3 },
        { "0.4", "memory", 1787174903u, 0x6a981272d273bddb },
        { "0.4", "rocksdb", 1171956684u, 0x742e013d3b5c601a },
        { "0.5", "memory", 105143839u, 0x11a1a25e5de64f9a },
        { "0.5", "rocksdb", 326605006u, 0x3c0d6b0dd8e2037f },
        { "0.6", "memory", 1655941433u, 0x4701182942b7c948 },
        { "0.6", "rocksdb", 3238198624u, 0x5adde019e1039540 },
        { "0.7", "memory", 3691918321u, 0x050e14f7b0179873 },
        { "0.7", "rocksdb", 737078967u, 0x4be24ea8fa1b6727 },
        { "0.8", "memory", 3219397509u, 0x5f39114f9400e636 },
        { "0.8", "rocksdb", 291834698u, 0x7e2214b824c0f8e8 },
        { "0.9", "memory", 593439055u, 0x27e9f7041eb78f31 },
        { "0.9", "rocksdb", 3155108518u, 0x660e824fe396dc02 },
    };

    public static TheoryData<string, string, uint, long> Archives =>
        [.. Stores.Where(row => row.Data.Item1 is not ("0.1" or "0.2"))];

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_running.Select(running => running.Node.StopAsync(TimeSpan.Zero)));
        _directory.Dispose();
    }

    [Fact]
    public void Every_release_has_stored_data() =>
        Assert.Equal(ReleasedBuild.All, Stores.Select(row => row.Data.Item1).Distinct());

    [Theory]
    [MemberData(nameof(Stores))]
    public async Task A_released_cluster_starts_with_its_keys_lease_and_history(
        string release, string engine, uint hash, long lease)
    {
        var data = Extract(release, engine);
        KvorumNode[] nodes = [Open("n1", engine), Open("n2", engine), Open("n3", engine)];
        for (var i = 0; i < nodes.Length; i++)
        {
            _running[i].Transport.Connect(_running[(i + 1) % nodes.Length].Transport);
        }

        foreach (var node in nodes)
        {
            await AssertContentAsync(node, data, hash, lease);
            Assert.True(node.Status.MayVote, node.Status.NoVoteReason);
        }

        // On RocksDB, n1 and n2 hold the hash that the released build computed, and n3 replays its log.
        var command = new Put("new"u8.ToArray(), default) { Identity = AuthIdentity.Trusted };
        var put = await nodes[2].ProposeAsync(command, Wait.Usual, default);
        Assert.Equal(data.Revision + 1, put.Revision);
        await Wait.UntilAsync("equal state hashes", Wait.Usual, () =>
            nodes.Select(node => node.Status).DistinctBy(s => (s.StateHashIndex, s.StateHash)).Count() == 1);
    }

    /// <summary>Without peers nothing is appended and nothing repaired: the hash is that of the files alone.</summary>
    [Theory]
    [InlineData("0.1", "memory", "n1", 6304ul, 0x815fe4f7877896a9ul)]
    [InlineData("0.1", "memory", "n2", 6304ul, 0x815fe4f7877896a9ul)]
    [InlineData("0.1", "memory", "n3", 6304ul, 0x815fe4f7877896a9ul)]
    [InlineData("0.1", "rocksdb", "n1", 9017ul, 0xa68e7d568206335eul)]
    [InlineData("0.1", "rocksdb", "n2", 9017ul, 0xa68e7d568206335eul)]
    [InlineData("0.1", "rocksdb", "n3", 6198ul, 0x3be90479d872df8aul)]
    [InlineData("0.2", "rocksdb", "n1", 944ul, 0x8761f453f74290e1ul)]
    [InlineData("0.2", "rocksdb", "n2", 944ul, 0x8761f453f74290e1ul)]
    public async Task A_released_node_alone_recovers_the_released_state_hash(
        string release, string engine, string name, ulong index, ulong hash)
    {
        Extract(release, engine);
        var node = Open(name, engine);
        await Wait.UntilAsync("recovery", Wait.Usual, () => node.Status.StateHashIndex >= index);
        Assert.Equal((index, hash), (node.Status.StateHashIndex, node.Status.StateHash));
        Assert.Null(node.Status.Damage);
    }

    [Theory]
    [MemberData(nameof(Stores))]
    public async Task A_released_backup_restores_its_keys_lease_and_history(
        string release, string engine, uint hash, long lease)
    {
        var data = Extract(release, engine);
        EtcdImport.Run(Options("restored", engine), _directory.At("snapshot.db"));
        await AssertContentAsync(Open("restored", engine), data, hash, lease);
    }

    [Theory]
    [MemberData(nameof(Archives))]
    public async Task A_released_archive_restores_its_end_and_an_earlier_revision_only_with_its_key(
        string release, string engine, uint hash, long lease)
    {
        var data = Extract(release, engine);
        var key = _directory.At("archive.key");

        Assert.Contains("encrypted", Assert.Throws<ArchiveException>(() => Restore("keyless", new(), null)).Message);
        await AssertContentAsync(Restore("latest", new(), key), data, hash, lease);
        await AssertKeysAsync(Restore("earlier", new(700), key), "at700.json");

        KvorumNode Restore(string name, PointInTime moment, string? keyPath)
        {
            using var archive = ArchiveSource.Open(_directory.At("archive"), keyPath, timeline: null);
            using (var export = ArchiveExport.Create(archive, moment, Options(name, engine), default))
            {
                EtcdImport.Run(Options(name, engine), export.FilePath, new(), export.Target);
            }

            return Open(name, engine);
        }
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public void A_released_local_cluster_keeps_its_size_ports_and_token()
    {
        var directory = Repository.At("tests/Kvorum.System.Tests/Released/8ebd899");
        Assert.Equal(
            new ClusterFile(3, 18100, "up-6ee91504aed04e70"),
            ClusterFile.LoadOrCreate(new UpSettings(directory, null, null, IsLab: false, "table")));
    }

    /// <summary>strace kills the conversion at its first such system call, then at its second, and so on.</summary>
    [Theory]
    [Trait("Campaign", "long")]
    [InlineData("memory", "rocksdb", "/^rename", 6304ul, 0x815fe4f7877896a9ul)]
    [InlineData("memory", "rocksdb", "fsync", 6304ul, 0x815fe4f7877896a9ul)]
    [InlineData("rocksdb", "memory", "/^rename", 9017ul, 0xa68e7d568206335eul)]
    [InlineData("rocksdb", "memory", "fsync", 9017ul, 0xa68e7d568206335eul)]
    public async Task A_killed_engine_conversion_resumes(string from, string to, string call, ulong index, ulong hash)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/strace"), "Install strace.");
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        for (var step = 1; ; step++)
        {
            var root = Directory.CreateDirectory(_directory.At($"{step}")).FullName;
            ReleasedData.First.Extract(from, root);
            Directory.Move($"{root}/n1", _directory.At($"killed-{step}"));
            string[] convert = ["engine", "convert", "--data-dir", _directory.At($"killed-{step}"), "--to", to];
            using var killed = KvorumProcess.Start(
                "strace",
                ["-fe", $"trace={call}", $"--inject={call}:signal=KILL:when={step}", KvorumProcess.Binary, .. convert],
                new Dictionary<string, string>());
            if (await killed.WaitForExitAsync(Wait.Usual) != 128 + 9)
            {
                Assert.True(killed.ExitCode == 0 && step > 1, killed.Errors);
                return;
            }

            using var again = await KvorumProcess.RunAsync(convert);
            Assert.True(again.ExitCode == 0 || again.Errors.Contains("already uses"), again.Errors);
            var node = Open($"killed-{step}", to);
            await Wait.UntilAsync("recovery", Wait.Usual, () => node.Status.StateHashIndex >= index);
            Assert.Equal((index, hash), (node.Status.StateHashIndex, node.Status.StateHash));
        }
    }

    private ReleasedData Extract(string release, string engine)
    {
        Assert.SkipWhen(engine == "rocksdb" && RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        var data = ReleasedData.Of(release);
        data.Extract(engine, _directory.Path);
        return data;
    }

    private ServerOptions Options(string name, string engine) => new ServeSettings
    {
        Server = new ServeSettings().Server.WithNode(node =>
            node with { WalSegmentBytes = 1 << 20 }) with
        { Name = name },
        DataDir = _directory.At(name),
        Engine = SettingText.OneOf<EngineKind>(engine),
    }.Complete([]).ToServerOptions();

    private KvorumNode Open(string name, string engine)
    {
        var note = MemberMetadata.Load(_directory.At(name));
        Assert.NotNull(note);
        var transport = new InProcessTransport(note.Node);
        var options = NodeSettings.Of(Options(name, engine), note);
        var node = KvorumNode.Open(options, transport, TimeProvider.System, NullLoggerFactory.Instance);
        _running.Add((node, transport));
        return node;
    }

    /// <returns>The number of keys.</returns>
    private async Task<int> AssertKeysAsync(KvorumNode node, string listingFile)
    {
        await Wait.UntilAsync("a leader", Wait.Usual, () => node.Status.Leader is not null);
        var everything = new RangeQuery(new byte[1], new byte[1]);
        var found = await node.ReadAsync(everything, Consistency.Linearizable, Wait.Usual, default);
        var listing = CommandFixture.Parse(await File.ReadAllTextAsync(_directory.At(listingFile)));
        Assert.Equal(listing.GetProperty("kvs").EnumerateArray().Select(TextOf), found.Rows.Select(TextOf));
        return found.Rows.Count;
    }

    private async Task AssertContentAsync(KvorumNode node, ReleasedData data, uint hash, long lease)
    {
        Assert.Equal(data.KeyCount, await AssertKeysAsync(node, "all-keys.json"));
        Assert.Equal(data.Quotas, node.Quotas.Prefixes.Select(TextOf).Concat(node.Quotas.Users.Select(TextOf)));

        var hashed = await node.HashAsync(new HashQuery(0), default);
        Assert.Equal(
            (hash, data.Revision, data.CompactedRevision),
            (hashed.Hash, hashed.Revision, hashed.CompactedRevision));

        Assert.Equal([lease], await node.LeasesAsync(Wait.Usual, default));
        var held = await node.FindLeaseAsync(lease, withKeys: true, Wait.Usual, default);
        Assert.Equal(Encoding.UTF8.GetBytes(data.LeasedKey), Assert.Single(held?.Keys ?? []));

        Assert.Equal(data.Users.Length > 0, node.Auth.IsEnabled);
        Assert.Equal(data.Users, node.Auth.Users.Select(user => user.Name));
        Assert.All(node.Auth.Users, user =>
        {
            Assert.True(BCrypt.Net.BCrypt.Verify($"{user.Name}-password", user.PasswordHash));
            Assert.True(user.Permits(KeyAccess.Read, "app/last"u8, default));
            Assert.Equal(user.Name == "root", user.Permits(KeyAccess.Read, "list"u8, default));
        });
    }

    private static string TextOf(PrefixUse use) => $"{Encoding.UTF8.GetString(use.Quota.Prefix.Span)}: "
        + $"{use.Bytes} of {use.Quota.BytesMax} bytes, {use.Keys} of {use.Quota.KeysMax} keys";

    private static string TextOf(UserQuota quota) => $"{quota.User}: {quota.LeasesMax} leases";

    private static string TextOf(KeyValue row) =>
        $"{Convert.ToBase64String(row.Key)} {Convert.ToBase64String(row.Value)} {row.CreateRevision} "
        + $"{row.ModRevision} {row.Version} {row.Lease}";

    private static string TextOf(JsonElement row) => string.Join(
        ' ',
        ((string[])["key", "value", "create_revision", "mod_revision", "version", "lease"])
            .Select(name => row.TryGetProperty(name, out var field) ? field.ToString() : "0"));
}
