using Kvorum.Cli;
using Kvorum.Client;
using Kvorum.Commands.Archive;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using static Kvorum.Commands.Tests.Archive.ArchivedNode;

namespace Kvorum.Commands.Tests.Archive;

public sealed class ArchiveRestoreTests : IAsyncDisposable
{
    private readonly ArchivedNode _node = new();

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_revision_has_the_users_leases_and_authentication_of_its_end(bool isLast)
    {
        await _node.StartAsync();
        var revision = await _node.PutAsync("key", "secret");
        await _node.Client.GrantFixedLeaseAsync(TimeSpan.FromHours(1), cancellationToken: Cancel);
        await _node.Client.DeleteAsync("missing", cancellationToken: Cancel);
        await _node.Client.Auth.AddUserAsync("root", "pw", cancellationToken: Cancel);
        await _node.Client.Auth.GrantRoleAsync("root", "root", cancellationToken: Cancel);
        await _node.Client.Auth.EnableAsync(cancellationToken: Cancel);
        if (!isLast)
        {
            using var root = new KvorumClient(_node.Client.Options with { User = "root", Password = "pw" });
            await root.DeleteAsync("key", cancellationToken: Cancel);
            await root.Auth.AddRoleAsync("later", cancellationToken: Cancel);
        }

        await _node.LogArchivedAsync();
        await _node.StopAsync();

        using var export = Export(new PointInTime(revision));
        Assert.True(EtcdSnapshot.Inspect(export.FilePath) is
        { Revision: 2, KeyCount: 1, LeaseCount: 1, UserCount: 1, IsAuthEnabled: true });
    }

    /// <summary>Entries that are applied together share a mark, which does not say which raised the revision.</summary>
    [Fact]
    public void A_list_of_scheduled_backups_names_a_restart_without_the_data()
    {
        static ScheduledBackup At(string node, int second, int revision) =>
            new(new FileInfo($"{node}-0123456789abcdef-20300101T00000{second}Z-r{revision}.db"), second, revision);

        var notes = ScheduledBackup.Restarts([At("kv-0", 1, 11), At("kv-1", 2, 10), At("kv-0", 3, 2)]);

        Assert.StartsWith("The revision falls from 11 in kv-0-", Assert.Single(notes), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Every_revision_of_concurrent_writes_has_the_leases_granted_before_the_next()
    {
        await _node.StartAsync();
        var node = _node.Server.Context.Gate.RunningNode;
        Kv.Command[] commands =
        [
            .. Enumerable.Range(1, 12).SelectMany(id => (Kv.Command[])
            [
                new Kv.Put("key"u8.ToArray(), default), new Kv.DeleteRange("missing"u8.ToArray(), default),
                new Kv.LeaseGrant(id, 3_600),
            ]),
        ];
        var results = await Task.WhenAll(commands.Select(command => node.ProposeAsync(command, Wait.Usual, Cancel)));
        await _node.LogArchivedAsync();
        await _node.StopAsync();

        foreach (var revision in Enumerable.Range(2, 12))
        {
            using var scratch = ReplayEngine.Temporary(isOnDisk: false);
            var (replay, moment) =
                (new ArchiveReplay(_node.Source(), scratch.Engine, Cancel), new PointInTime(revision));
            replay.Restore(_node.Source().Locate(moment, ArchiveSource.Find, Cancel), moment);
            using var capture = replay.State.Capture();
            var granted = commands.Zip(results)
                .Count(one => one.First is Kv.LeaseGrant && one.Second.Revision <= revision);
            Assert.Equal((revision, granted), (capture.State.Revision, capture.State.Leases.Count));
        }
    }

    [Fact]
    public async Task A_second_restore_on_a_new_disk_passes_the_first_whose_timeline_is_the_default()
    {
        await _node.StartAsync();
        await _node.PutAsync("key", "2");
        await _node.PutAsync("key", "3");
        await _node.StopAsync();
        var first = _node.Survey()[0].Timeline.Name;

        var used = await RestoreAsync("first") + 1;
        Assert.InRange(used, 5, 1L << 53);
        Assert.Equal("first", _node.Restore(new PointInTime()));
        Assert.InRange(await RestoreAsync("second", "--at=2", $"--timeline={first}"), used + 1, 1L << 53);
        Assert.Equal(used, MemberMetadata.Load(_node.Folder.At("second/n1"))?.UsedRevision);
        Assert.Equal("first", _node.Restore(new PointInTime(used)));
    }

    [Fact]
    public async Task A_directory_of_scheduled_backups_is_listed_and_verified()
    {
        var directory = _node.Folder.At("backups");
        await _node.StartAsync(_node.Options().With(new BackupOptions { Path = directory }));
        await Wait.UntilAsync("a backup", Wait.Usual, () => ScheduledBackup.In(directory).Count > 0);
        await _node.StopAsync();
        var backup = Assert.Single(ScheduledBackup.In(directory));
        Assert.Equal((1, 0, 0), (backup.Revision, await RunAsync("list"), await RunAsync("verify")));

        var bytes = await File.ReadAllBytesAsync(backup.File.FullName, Cancel);
        bytes[^40] ^= 1;
        await File.WriteAllBytesAsync(backup.File.FullName, bytes, Cancel);
        Assert.Equal((0, 1), (await RunAsync("list"), await RunAsync("verify")));
        Assert.Contains(backup.File.Name, backup.Verify(Cancel));

        Task<int> RunAsync(string verb) => InvokeAsync("backup", verb, directory, "--output=json");
    }

    [Theory]
    [InlineData(100 << 10, ReadAhead.FilesMax)]
    [InlineData(4 << 20, ReadAhead.BytesMax / (4 << 20))]
    public void Files_are_read_ahead_up_to_a_count_and_a_size(int bytes, int ahead)
    {
        var listed = 0;
        var files = Enumerable.Range(0, 100).Select(_ =>
            new ArchiveFile("log", ArchiveFileKind.Log, (ulong)listed, (ulong)++listed, 1, 1) { Bytes = bytes });

        var open = ReadAhead.Of(_node, files, Cancel).First().Open;

        Assert.Equal(ahead + 1, listed);
        Assert.Throws<FileNotFoundException>(open);
    }

    private static Task<int> InvokeAsync(params string[] arguments) =>
        CommandLine.Root().Parse(arguments).InvokeAsync(new() { EnableDefaultExceptionHandler = false }, Cancel);

    private ArchiveExport Export(PointInTime moment) => ArchiveExport.Create(
        _node.Source(), moment, _node.Options() with { DataPath = _node.Folder.At("restored") }, Cancel);

    /// <summary>Restores under a new parent directory, and lets that cluster archive a write.</summary>
    /// <returns>The revision at which it began.</returns>
    private async Task<long> RestoreAsync(string name, params string[] arguments)
    {
        var options = _node.Options() with { DataPath = _node.Folder.At($"{name}/n1") };
        Assert.Equal(0, await InvokeAsync(
        [
            "snapshot", "restore", _node.Root, "--name=n1", $"--data-dir={options.DataPath}",
            $"--listen-peer-urls={options.ListenPeerUrls[0]}", "--wal-segment-bytes=1MiB", .. arguments,
        ]));
        await _node.StartAsync(options);
        using var client = new KvorumClient(_node.Server.ClientUrls[0].ToString());
        var revision = await client.PutAsync("key", name, cancellationToken: Cancel);
        await _node.ArchivedAsync(revision);
        await _node.StopAsync();
        return revision - 1;
    }
}
