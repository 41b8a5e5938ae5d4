using System.Formats.Tar;
using System.IO.Compression;
using Kvorum.Commands.Serve;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting;
using Kvorum.Server.Settings;
using Kvorum.SystemTests.Released;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.SystemTests.Input;

/// <summary>Restore takes the sources and targets that operators have, and leaves nothing behind.</summary>
[Trait("Campaign", "sample")]
public sealed class RestoreTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public RestoreTests() => ReleasedData.First.Extract("memory", _directory.Path);

    private string Snapshot => _directory.At("snapshot.db");

    private string Volume => _directory.At("volume");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void Every_packaging_of_a_snapshot_gives_the_same_cluster()
    {
        var etcd = EtcdDirectory();
        ZipFile.CreateFromDirectory(etcd, _directory.At("zip"));
        TarFile.CreateFromDirectory(etcd, _directory.At("tar"), includeBaseDirectory: true);
        string[] sources =
            [Snapshot, Gzip(Snapshot), etcd, $"{etcd}/member", _directory.At("zip"), Gzip(_directory.At("tar"))];
        var clusters = sources.Select((source, i) =>
        {
            var import = new EtcdImportOptions { MayLackHash = i > 3 };
            Assert.Equal(
                ReleasedData.First.KeyCount, EtcdImport.Run(Options($"{Volume}/{i}"), source, import).KeyCount);
            return MemberMetadata.Load($"{Volume}/{i}")?.ClusterId;
        });
        Assert.NotNull(Assert.Single(clusters.Distinct()));
    }

    [Fact]
    public void A_backup_inside_the_target_is_kept()
    {
        var backup = Path.Combine(Directory.CreateDirectory($"{Volume}/snap").FullName, "backup.snap");
        File.Copy(Snapshot, backup);
        var refused = Assert.Throws<IOException>(() => EtcdImport.Run(Options(Volume), backup, new()));
        Assert.Contains("move the backup", refused.Message, StringComparison.Ordinal);

        File.Move(backup, backup += ".tmp");
        Assert.Equal(ReleasedData.First.KeyCount, EtcdImport.Run(Options(Volume), backup, new()).KeyCount);
        Assert.True(File.Exists(backup));
    }

    [Fact]
    public void An_unusable_source_is_named_and_no_directory_remains()
    {
        var etcd = EtcdDirectory();
        Refuse($"{etcd}/member/snap/db", "--skip-hash-check");
        Refuse(_directory.At("n1"), "a data directory of Kvorum");
        Refuse(Directory.GetFiles(_directory.At("n1/snap"))[0], "a Raft snapshot");
        Refuse(_directory.At("all-keys.json"), "found JSON. Use a file written by 'snapshot save', or 'kvorum load'");
        Refuse(Write([]), "an empty file");
        Refuse(Write([0x28, 0xB5, 0x2F, 0xFD]), "zstd -dc");
        Refuse(Write(File.ReadAllBytes(Gzip(Snapshot))[..10_000]), "truncated");
        Refuse(Write([.. File.ReadAllBytes(Snapshot), .. "Snapshot saved\n"u8]), "other output was appended");
        File.Copy(Snapshot, $"{etcd}/other.db");
        ZipFile.CreateFromDirectory(etcd, _directory.At("zip"));
        Refuse(_directory.At("zip"), "expected one snapshot in the archive");
        using (File.Open($"{etcd}/member/snap/db", FileMode.Open, FileAccess.Write, FileShare.None))
        {
            Refuse(etcd, "a running etcd");
        }

        void Refuse(string source, string expected)
        {
            Assert.Contains(expected, Record.Exception(() => EtcdImport.Run(Options($"{Volume}/a"), source))?.Message);
            Assert.False(Directory.Exists(Volume));
        }
    }

    /// <summary>A node that began with etcd's restore keeps that database, and never updates it.</summary>
    [Fact]
    public void The_database_that_a_node_began_with_is_refused_in_every_form()
    {
        var node = EtcdDirectory();
        Array.ForEach(["member.json", "identity"], name => File.Copy(_directory.At($"n1/{name}"), $"{node}/{name}"));
        Assert.All(FormsOf("beside"), source => Assert.Null(RefusalOf(source))); // It ran beside etcd's own data.

        File.WriteAllText($"{node}/etcd-restore", "");
        Assert.All(FormsOf("converted"), source => Assert.Contains("a data directory of Kvorum", RefusalOf(source)));

        File.WriteAllText($"{Directory.CreateDirectory($"{node}/member/wal").FullName}/1.wal", "etcd has run again");
        Assert.Null(RefusalOf($"{node}/member/snap/db"));

        Directory.Delete($"{node}/member", recursive: true);
        File.Copy(Snapshot, $"{node}/restored-from.db");
        TarFile.CreateFromDirectory(node, _directory.At("inside.tar"), includeBaseDirectory: true);
        Assert.Contains("a data directory of Kvorum", RefusalOf(_directory.At("inside.tar")));
        Assert.Null(RefusalOf($"{node}/restored-from.db"));

        // A backup beside the node's directory is what the archive was made for.
        Directory.Move(node, $"{Directory.CreateDirectory(_directory.At("all")).FullName}/node");
        File.Move(_directory.At("all/node/restored-from.db"), _directory.At("all/node-backup.db"));
        File.WriteAllText(_directory.At("all/member.json"), "the output of 'member list'");
        TarFile.CreateFromDirectory(_directory.At("all"), _directory.At("all.tar"), includeBaseDirectory: false);
        Assert.Null(RefusalOf(_directory.At("all.tar")));

        string[] FormsOf(string name)
        {
            var at = _directory.At(name);
            ZipFile.CreateFromDirectory(node, $"{at}.zip");
            TarFile.CreateFromDirectory(node, $"{at}.tar", includeBaseDirectory: true);
            File.CreateSymbolicLink($"{at}.db", $"{node}/member/snap/db");
            Directory.CreateSymbolicLink(at, $"{node}/member");
            return
            [
                node, $"{node}/member", $"{node}/member/snap/", $"{node}/member/snap/db", at, $"{at}.db", $"{at}.zip",
                $"{at}.tar", Gzip($"{at}.tar"),
            ];
        }

        static string? RefusalOf(string source) =>
            Record.Exception(() => EtcdSnapshot.Inspect(source, mayLackHash: true))?.Message;
    }

    [Fact]
    public void A_linked_volume_may_hold_lost_and_found_a_log_mount_and_the_backup_but_nothing_else()
    {
        var link = Directory.CreateSymbolicLink(_directory.At("link"), Volume).FullName;
        var source = $"{link}/backup.db";
        Assert.Contains("symbolic link", Assert.Throws<ArgumentException>(Restore).Message);
        Directory.CreateDirectory($"{Volume}/lost+found");
        Directory.CreateDirectory($"{Volume}/wal/lost+found");
        File.Move(Snapshot, source);
        File.WriteAllText($"{Volume}/lock", "another program's");
        Assert.Contains("found 'lock'", Assert.Throws<IOException>(Restore).Message);
        File.Move($"{Volume}/lock", $"{Volume}/.keep");
        Restore();
        Assert.NotNull(MemberMetadata.Load(Volume));
        Assert.False(File.Exists($"{Volume}/{RestoreTarget.MarkerName}"));

        void Restore() => EtcdImport.Run(Options(link), source);
    }

    [Theory]
    [InlineData(4 << 10)]
    [InlineData(1 << 20)]
    public void A_mount_point_that_fills_up_is_left_as_it_was(int bytes)
    {
        using var disk = SmallDisk.TryMount(Volume, bytes, out var reason);
        Assert.SkipWhen(disk is null, reason);
        var kept = Directory.CreateDirectory($"{Volume}/lost+found").FullName;
        foreach (var source in (string[])[Snapshot, Gzip(Snapshot)])
        {
            var failure = Assert.ThrowsAny<IOException>(() => EtcdImport.Run(Options(Volume), source));
            Assert.Contains("No space left", failure.Message);
            Assert.Equal([kept], Directory.GetFileSystemEntries(Volume));
        }
    }

    [Theory]
    [InlineData(KvorumProcess.SigHup)]
    [InlineData(KvorumProcess.SigInt)]
    [InlineData(KvorumProcess.SigTerm)]
    public async Task A_signal_ends_a_restore_and_nothing_remains(int signal)
    {
        Assert.SkipWhen(KvorumProcess.IsIgnored(signal), "Child processes inherit that this signal is ignored.");
        using var restore = await StartFromSilentPipeAsync();
        restore.Signal(signal);
        Assert.Equal(1, await restore.WaitForExitAsync(Wait.Usual));
        Assert.Contains("nothing was restored", restore.Errors);
        Assert.False(Directory.Exists(Volume));
    }

    [Fact]
    public async Task A_killed_restore_is_never_served_and_the_next_one_replaces_it()
    {
        using var restore = await StartFromSilentPipeAsync();
        restore.Kill();

        // What a kill at a later step leaves in addition.
        File.Move(_directory.At("n1/identity"), $"{Volume}/identity");
        Directory.Move(_directory.At("n1/snap"), $"{Volume}/snap");
        Assert.Throws<IOException>(() => RestoreTarget.RefuseIncomplete(Volume));
        Assert.ThrowsAny<IOException>(() => EtcdImport.Run(Options(Volume), _directory.At("mistyped.db")));

        var refusal = await Assert.ThrowsAsync<IOException>(
            () => KvorumServer.StartAsync(Options(Volume), NullLoggerFactory.Instance, default));
        Assert.Contains("incomplete restore", refusal.Message);
        EtcdImport.Run(Options(Volume), Snapshot);
        Assert.Single(Directory.GetFiles($"{Volume}/snap"));
        await using var server = await KvorumServer.StartAsync(Options(Volume), NullLoggerFactory.Instance, default);
        await Wait.UntilAsync(
            "the keys", Wait.Usual, () => server.Node.Status.KeyCount == ReleasedData.First.KeyCount);
    }

    private static ServerOptions Options(string path) => ServeSettingsReader.Read(
        new Dictionary<string, string>
        {
            ["listen-client-urls"] = "http://127.0.0.1:0",
            ["listen-peer-urls"] = "http://127.0.0.1:0",
        },
        new Dictionary<string, string>(), []).ToServerOptions().WithNode(node =>
            node with { WalSegmentBytes = 1 << 20 }) with
    { DataPath = path };

    private static string Gzip(string path)
    {
        using var packed = new GZipStream(File.Create($"{path}.gz"), CompressionLevel.Fastest);
        packed.Write(File.ReadAllBytes(path));
        return $"{path}.gz";
    }

    private string Write(byte[] bytes)
    {
        File.WriteAllBytes(_directory.At("file"), bytes);
        return _directory.At("file");
    }

    private string EtcdDirectory()
    {
        Directory.CreateDirectory(_directory.At("etcd/member/snap"));
        File.WriteAllBytes(_directory.At("etcd/member/snap/db"), File.ReadAllBytes(Snapshot)[..^32]);
        File.WriteAllText(_directory.At("etcd/notes.txt"), "no snapshot");
        return _directory.At("etcd");
    }

    private async Task<KvorumProcess> StartFromSilentPipeAsync()
    {
        var restore = KvorumProcess.Start("snapshot", "restore", "-", "--data-dir", Volume);
        await Wait.UntilAsync("the marker", Wait.Usual, () => File.Exists($"{Volume}/{RestoreTarget.MarkerName}"));
        return restore;
    }
}
