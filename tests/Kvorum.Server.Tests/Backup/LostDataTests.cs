using Kvorum.Protocol.Grpc;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Backup;

/// <summary>A cluster that starts empty beside its own backups serves no data.</summary>
public sealed class LostDataTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task An_empty_node_serves_only_its_status_until_the_backups_are_moved(bool isArchive, bool hadOtherId)
    {
        await using var cluster = new TestCluster(1);
        var options = Keeping(cluster, 1, isArchive);
        var first = await cluster.StartAsync(cluster.Options(1));
        await first.Node.PutTextAsync("key", "value", Cancel);
        await first.StopAsync();
        await BackUpAndStopAsync(await cluster.StartAsync(options with { ForcesNewCluster = hadOtherId }));
        Directory.Delete(options.DataPath, recursive: true);
        var files = Directory.GetFiles(PlaceOf(cluster), "*", SearchOption.AllDirectories);

        // The second start finds a directory that is no longer empty.
        await (await cluster.StartAsync(options)).StopAsync();
        var server = await cluster.StartAsync(options);

        Assert.Equal(503, await PutAsync(cluster, 1));
        var (status, text) = await cluster.GetAsync(1, "/v1/kv/key?consistency=local");
        Assert.Equal((503, true), (status, text.Contains("snapshot restore", StringComparison.Ordinal)));
        var refusal = await Assert.ThrowsAsync<GrpcException>(
            () => CurrentBackupTests.SaveAsync(cluster, (KvorumMetadata.LocalSnapshot, "true")));
        Assert.Contains("start afresh", refusal.Detail, StringComparison.Ordinal);
        await cluster.GetUntilAsync(1, "/", body => body.Contains(Finding.DataLost, StringComparison.Ordinal));
        Assert.Equal(503, (await cluster.GetAsync(1, "/readyz")).Status);
        Assert.Equal(200, (await cluster.GetAsync(1, "/livez")).Status);
        Assert.Equal(files, Directory.GetFiles(PlaceOf(cluster), "*", SearchOption.AllDirectories));

        Directory.Move(PlaceOf(cluster), $"{PlaceOf(cluster)}.former");
        await cluster.GetUntilAsync(1, "/v1/kv/key", 404);
        Assert.Equal(204, await PutAsync(cluster, 1));
        await Wait.UntilAsync("the end of the finding", Wait.Usual, () => server.Sources.Splits() is []);
    }

    [Fact]
    public async Task One_wiped_member_catches_up_by_itself()
    {
        await using var cluster = new TestCluster(3);
        var options = Keeping(cluster, 3, isArchive: false);
        await cluster.StartAsync(cluster.Options(1));
        await cluster.StartAsync(cluster.Options(2));
        var third = await cluster.StartAsync(options);
        await cluster.SettledAsync();
        await BackUpAndStopAsync(third);
        Directory.Delete(options.DataPath, recursive: true);

        var wiped = await cluster.StartAsync(options);

        await cluster.GetUntilAsync(3, "/v1/kv/key", 200);
        var marker = Path.Combine(options.DataPath, LostData.MarkerName);
        await Wait.UntilAsync("the end of the check", Wait.Usual, () => !File.Exists(marker));
        Assert.Empty(wiped.Sources.Splits());
    }

    [Theory]
    [InlineData("another token")]
    [InlineData("no writes")]
    [InlineData("an unreadable archive")]
    public async Task A_new_cluster_serves_beside_backups_that_prove_no_loss(string cause)
    {
        await using var cluster = new TestCluster(1);
        var options = Keeping(cluster, 1, isArchive: false);
        var first = await cluster.StartAsync(options);
        await BackUpAndStopAsync(first, writes: cause == "another token");
        Directory.Delete(options.DataPath, recursive: true);

        await cluster.StartAsync(cause switch
        {
            "another token" => options with { InitialClusterToken = "another" },
            "no writes" => options,
            _ => options.With(
                new ArchivingOptions { Location = "s3://bucket", OpenBucket = _ => new UnreadableStore() }),
        });

        Assert.Equal(204, await PutAsync(cluster, 1));
    }

    [Fact]
    public async Task A_restart_beside_the_backups_of_the_same_directory_refuses_nothing()
    {
        await using var cluster = new TestCluster(1);
        var options = Keeping(cluster, 1, isArchive: false);
        var first = await cluster.StartAsync(options);
        await BackUpAndStopAsync(first);
        var status = first.Node.Status;

        Assert.Empty(FormerBackup.InDirectory(PlaceOf(cluster), status.ClusterId, status.Incarnation));
        await cluster.StartAsync(options);
        Assert.Equal(204, await PutAsync(cluster, 1));
    }

    [Fact]
    public async Task The_backups_of_a_grown_cluster_count_for_settings_that_list_all_its_members()
    {
        await using var cluster = new TestCluster(2);
        var listingAll = Keeping(cluster, 1, isArchive: false);
        var first = await cluster.StartAsync(listingAll with { InitialCluster = [listingAll.InitialCluster[0]] });
        await cluster.StartAsync(cluster.Options(2) with
        {
            InitialCluster = [listingAll.InitialCluster[1]],
            JoinUrls = [cluster.Url(1, "/")],
        });
        await BackUpAndStopAsync(first);
        Directory.Delete(listingAll.DataPath, recursive: true);

        var empty = await cluster.StartAsync(listingAll);

        Assert.Equal(Withdrawal.DataLost, empty.Context.Gate.Withdrawal);
    }

    [Theory]
    [InlineData("writer", 9, false)]
    [InlineData("writer", 5, true)] // An older backup was copied back.
    [InlineData("another", 9, true)]
    public void Only_a_later_backup_of_the_same_writer_shows_a_separate_cluster(string by, long revision, bool isLost)
    {
        FormerBackup[] first = [new("a", "a", 9, ["writer"])];

        var found = FormerBackup.Fullest(first, [.. first, new("b", "b", revision, [by])]);

        Assert.Equal(isLost ? first[0] : null, found);
    }

    private static string PlaceOf(TestCluster cluster) => $"{cluster.Options(1).DataPath}-kept";

    private static ServerOptions Keeping(TestCluster cluster, int node, bool isArchive) => isArchive
        ? cluster.Options(node).With(new ArchivingOptions { Location = PlaceOf(cluster) })
        : cluster.Options(node).With(new BackupOptions { Path = PlaceOf(cluster), Interval = TimeSpan.FromSeconds(1) });

    private static async Task BackUpAndStopAsync(KvorumServer server, bool writes = true)
    {
        var revision = writes ? await server.Node.PutTextAsync("key", "value", Cancel) : 1;
        await Wait.UntilAsync("a backup", Wait.Usual, () =>
            server.Sources.Feature<ArchiveFeature>()?.Status.Revision >= revision
            || server.Sources.Feature<BackupFeature>()?.Status.File?.EndsWith($"-r{revision}.db",
                StringComparison.Ordinal) == true);
        await server.StopAsync();
    }

    private static async Task<int> PutAsync(TestCluster cluster, int node)
    {
        using var value = new StringContent("value");
        using var response = await cluster.Http.PutAsync(cluster.Url(node, "/v1/kv/new"), value, Cancel);
        return (int)response.StatusCode;
    }

    private sealed class UnreadableStore : IArchiveStore
    {
        private static IOException Failure => new("unreadable");

        public IReadOnlyList<string> ListFolders(string folder, CancellationToken cancel) => throw Failure;

        public IReadOnlyList<(string Name, long Bytes)> ListFiles(string folder, CancellationToken cancel) =>
            throw Failure;

        public bool Exists(string name, CancellationToken cancel) => throw Failure;

        public Stream Open(string name, CancellationToken cancel) => throw Failure;

        public void Put(string name, Stream content, CancellationToken cancel) => throw Failure;

        public void Delete(string name, CancellationToken cancel) => throw Failure;

        public void RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancel) => throw Failure;

        public void Dispose()
        {
        }
    }
}
