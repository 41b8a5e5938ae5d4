using Kvorum.Client;
using Kvorum.Commands.Archive;
using Kvorum.Commands.Migrate;
using Kvorum.Server.Backup.Replay;
using Kvorum.SystemTests.Archive;

namespace Kvorum.SystemTests.Migrate;

/// <summary>'kvorum migrate' from a real etcd.</summary>
[Trait("Campaign", "sample")]
public sealed class MigrateTests
{
    private const string Root = "root:secret";

    [Fact]
    public async Task Everything_moves_through_interruptions_and_a_watcher_resumes_at_its_revision()
    {
        using var etcd = await EtcdProcess.StartAsync("--bcrypt-cost=4", "--max-request-bytes=4000000");
        using var source = Connect(etcd.ClientUrl, "root", "secret");
        var (lease, idle) = (await GrantAsync(source, 600), await GrantAsync(source, 700));
        await source.PutAsync("gone", "1");
        await source.CompactAsync(await source.PutAsync("large", new byte[3_000_000]));
        var watchFrom = await source.PutAsync("leased", "1", new PutOptions { LeaseId = lease });
        await source.Auth.AddUserAsync("root", "secret");
        await source.Auth.AddUserAsync("app", "old");
        await source.Auth.GrantRoleAsync("app", "root");
        await source.Auth.EnableAsync();
        await Cluster.RunAsync(3, async cluster =>
        {
            var urls = string.Join(',', cluster.Nodes.Select(node => node.ClientUrl));
            string[] both = ["--from", etcd.ClientUrl, "--from-user", Root, "--endpoints", urls];
            using var target = Connect(urls, "root", "secret");
            (await FollowAsync(both)).Dispose();
            var refusal = await Assert.ThrowsAsync<KvorumRefusedException>(() => target.PutAsync("early", "1"));
            Assert.Contains("migrate cut-over", refusal.Message);
            await Assert.ThrowsAnyAsync<KvorumClientException>(() => target.SaveSnapshotAsync(Stream.Null));
            Assert.Equal(401, (await cluster.Nodes[0].SendAsync(HttpMethod.Get, "/v1/kv/leased")).Status);

            await source.DeleteAsync("gone");
            using var following = await FollowAsync(both);
            cluster.Nodes[0].Kill();
            await source.Auth.ChangePasswordAsync("app", "new");
            await source.CommitAsync(new Transaction().Then(Step.Put("a", "1"), Step.Put("leased", "2")));
            var last = await source.PutAsync("a", "2", new PutOptions { LeaseId = lease });
            await RunAsync(0, $"took over at revision {last}.", ["migrate", "cut-over", .. both]);
            Assert.Equal(0, await following.WaitForExitAsync(Wait.Usual));

            using var app = Connect(urls, "app", "new");
            Assert.Equal(await ChangesAsync(source, watchFrom, last), await ChangesAsync(app, watchFrom, last));
            Assert.Equal((await source.ListAsync(KeyRange.All)).Items, (await app.ListAsync(KeyRange.All)).Items);
            await Assert.ThrowsAsync<KvorumCompactedException>(() => app.GetAsync("gone", new() { AtRevision = 2 }));
            Assert.Equal(700, (await app.FindLeaseAsync(idle))?.Ttl.TotalSeconds);
            Assert.True(await app.RevokeLeaseAsync(lease));
            Assert.Null(await app.GetAsync("a"));
            Assert.Equal(last, (await source.ListAsync(KeyRange.Of("a"))).Revision);

            await source.PutAsync("late", "1");
            await RunAsync(1, "were not copied", ["migrate", "cut-over", .. both]);
        });
    }

    [Fact]
    public async Task The_revision_of_etcd_names_its_backup_and_the_cut_over_in_the_archive()
    {
        using var folder = new TemporaryDirectory();
        using var etcd = await EtcdProcess.StartAsync();
        using var source = Connect(etcd.ClientUrl);
        var last = await source.PutAsync("k", "0");
        using var saved = await KvorumProcess.RunAsync(
            ["snapshot", "save", folder.At("db"), "--endpoints", etcd.ClientUrl]);
        Assert.Contains($"revision {last},", saved.Output);
        using var archive = ArchiveSource.Open(folder.At("archive"), keyPath: null, timeline: null);
        await Cluster.RunAsync(1, async cluster =>
        {
            var url = (await cluster.LeaderAsync()).ClientUrl;
            string[] both = ["--from", etcd.ClientUrl, "--endpoints", url];
            await archive.ReachesAsync(1);
            using var following = await FollowAsync(both);
            Assert.Contains("member/wal", following.Errors);
            Assert.DoesNotContain("Warning", following.Errors);
            await RunAsync(0, $"took over at revision {last}.", ["migrate", "cut-over", .. both]);
            using var target = Connect(url);
            await archive.ReachesAsync(await target.PutAsync("later", "1"));
        }, $"--archive={archive.Location}");

        await RunAsync(
            0, $"Restoring revision {last} at",
            ["snapshot", "restore", archive.Location, $"--at={last}", $"--data-dir={folder.At("restored")}"]);
    }

    [Fact]
    public async Task A_busy_or_compacted_source_leaves_the_target_closed()
    {
        using EtcdProcess etcd = await EtcdProcess.StartAsync(), other = await EtcdProcess.StartAsync();
        using var source = Connect(etcd.ClientUrl);
        await source.PutAsync("k", "0");
        await Cluster.RunAsync(1, async cluster =>
        {
            var node = await cluster.LeaderAsync();
            string[] both = ["--from", etcd.ClientUrl, "--endpoints", node.ClientUrl];

            // A write precedes each request of the command, so no pause of this process makes the source quiet.
            using var busy = new CuttingProxy(etcd.Url.Port) { BeforeForwarding = _ => source.PutAsync("k", "1") };
            await RunAsync(
                1, "not quiet", ["migrate", "cut-over", "--from", $"http://127.0.0.1:{busy.Port}", .. both[2..]]);
            await RunAsync(1, "which the target copies", ["migrate", "--from", other.ClientUrl, .. both[2..]]);
            await source.DeleteAsync("k");
            await source.CompactAsync(await source.PutAsync("later", "1"));
            using var resumed = await KvorumProcess.RunAsync(["migrate", .. both]);
            Assert.Equal((1, false), (resumed.ExitCode, (resumed.Output + resumed.Errors).Contains("Ready")));
            Assert.Contains("has compacted changes", resumed.Errors);
            Assert.Contains("\"failed\"", (await node.SendAsync(HttpMethod.Get, "/v1/migration")).Body);
            await RunAsync(1, "Start again", ["migrate", "cut-over", .. both]);
            Assert.Equal(409, (await node.SendAsync(HttpMethod.Delete, "/v1/kv/k")).Status);
        });
    }

    [Fact]
    public async Task Clients_that_log_in_late_get_a_warning_and_a_renewal_keeps_the_target_closed()
    {
        using var etcd = await EtcdProcess.StartAsync("--bcrypt-cost=4");
        using var source = Connect(etcd.ClientUrl, "root", "secret");
        var held = await GrantAsync(source, 600);
        await GrantAsync(source, 600);
        await source.Auth.AddUserAsync("root", "secret");
        await source.Auth.EnableAsync();
        using var renewing = new CuttingProxy(etcd.Url.Port) { BeforeForwarding = _ => source.RenewLeaseAsync(held) };
        await Cluster.RunAsync(1, async cluster =>
        {
            string[] rest = ["--from-user", Root, "--endpoints", cluster.Nodes[0].ClientUrl];
            using var following = await FollowAsync(["--from", etcd.ClientUrl, .. rest]);
            Assert.Contains("Warning: the source lists its members without a login", following.Errors);

            using var cutOver = await KvorumProcess.RunAsync(
            [
                "migrate", "cut-over", $"--from=http://127.0.0.1:{renewing.Port}", "--quiet-time=8s", "--timeout=30s",
                .. rest,
            ]);

            Assert.Equal(1, cutOver.ExitCode);
            Assert.Contains($"renewed on the source: {held:x16}. ", cutOver.Errors);
            using var target = Connect(cluster.Nodes[0].ClientUrl, "root", "secret");
            await Assert.ThrowsAsync<KvorumRefusedException>(() => target.PutAsync("early", "1"));

            // Leases that only count down do not stop it.
            await RunAsync(0, "The target is open", ["migrate", "cut-over", "--from", etcd.ClientUrl, .. rest]);

            // The target requires the login, as a current etcd does.
            using var strict = new MigrationSource(target.Options);
            Assert.False(await strict.ListsMembersWithoutLoginAsync(default));
        });
    }

    /// <summary>The target starts with the first revision, as an interrupted copy leaves it.</summary>
    [Theory]
    [InlineData("1", false, null)]
    [InlineData("corrupt", false, "differs from the source")]
    [InlineData("1", true, "has compacted changes")]
    public async Task A_partial_copy_is_completed_or_never_opens(string copied, bool compacts, string? failure)
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var client = Connect(etcd.ClientUrl);
        await client.PutAsync("a", "1");
        await client.PutAsync("b", "2");
        var last = await client.PutAsync("b", "3");
        await (compacts ? client.CompactAsync(last) : Task.CompletedTask);
        await Cluster.RunAsync(1, async cluster =>
        {
            using var kvorum = Connect(cluster.Nodes[0].ClientUrl);
            using var source = new MigrationSource(client.Options);
            using var progress = new MigrationProgress();
            var target = new MigrationTarget(kvorum);
            var (id, _) = await source.ReadPositionAsync(default);
            await target.ApplyAsync(new Kv.SetMigration(new(id, Kv.MigrationPhase.Copying, 0)), default);
            var rows = new RowSender(target, after: 1, default);
            await rows.AddAsync(new KeyValue("a", copied, 2, 2, 1, 0));
            await rows.FlushAsync();

            var run = new MigrationRun(source, target, progress);
            var error = await Record.ExceptionAsync(() => run.CutOverAsync(TimeSpan.Zero, default));
            Assert.True(failure is null ? error is null : $"{error}".Contains(failure), $"{error}");
            var (status, _) = await cluster.Nodes[0].SendAsync(HttpMethod.Put, "/v1/kv/c", "4");
            Assert.Equal(failure is null ? 204 : 409, status);
            Assert.Equal(compacts ? null : "3", (await kvorum.GetAsync("b"))?.Text);
        });
    }

    private static KvorumClient Connect(string urls, string? user = null, string? password = null) => new(
        new KvorumClientOptions
        {
            Endpoints = KvorumClientOptions.ParseEndpoints(urls),
            User = user,
            Password = password,
            Timeout = Wait.Usual,
        });

    private static Task<long> GrantAsync(KvorumClient client, int seconds) =>
        client.GrantFixedLeaseAsync(TimeSpan.FromSeconds(seconds));

    private static async Task<KvorumProcess> FollowAsync(string[] both)
    {
        var process = KvorumProcess.Start(["migrate", .. both, "--timeout", "30s"]);
        try
        {
            await Wait.UntilAsync("the copy", 2 * Wait.Usual, () =>
            {
                Assert.False(process.HasExited, process.Errors);
                return process.Errors.Contains("Ready.", StringComparison.Ordinal);
            });
            return process;
        }
        catch
        {
            process.Dispose();
            throw;
        }
    }

    private static async Task RunAsync(int exitCode, string message, string[] arguments)
    {
        using var process = await KvorumProcess.RunAsync(arguments);
        Assert.True(process.ExitCode == exitCode, $"{process.ExitCode}: {process.Errors}");
        Assert.Contains(message, process.Errors);

        // Only a successful cut-over says to stop etcd, and none of these sources has a lease that is being renewed.
        var isCutOver = exitCode == 0 && arguments.Contains("cut-over");
        Assert.Equal(isCutOver, process.Errors.Contains("Stop etcd", StringComparison.Ordinal));
        Assert.DoesNotContain("renewed", process.Errors);
    }

    private static async Task<List<KeyChange>> ChangesAsync(KvorumClient client, long first, long last)
    {
        using var limit = new CancellationTokenSource(Wait.Usual);
        var changes = new List<KeyChange>();
        var options = new WatchOptions { FromRevision = first, WithPrevious = true };
        await foreach (var told in client.Watch(KeyRange.All, options).WithCancellation(limit.Token))
        {
            changes.AddRange(told.Changes);
            if (told.Revision >= last)
            {
                break;
            }
        }

        return changes;
    }
}
