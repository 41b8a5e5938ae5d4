using System.Collections.Concurrent;
using Kvorum.Node;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Hosting;
using Kvorum.Server.Jobs;
using Kvorum.Server.Lab;
using Kvorum.Server.Load;
using Kvorum.Server.Mirror;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Server.Tests.Jobs;

/// <summary>Makes the jobs of a real server throw. A second start shows that ports and directory are free.</summary>
public sealed class ServerJobTests
{
    private readonly ConcurrentDictionary<Job, int> _attempts = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_job_that_throws_is_named_and_runs_again()
    {
        using var certificates = new TestCertificates();
        await using var cluster = new TestCluster(2, certificates);
        var options = Alone(cluster);
        options = options.With(new ArchivingOptions { Location = $"{options.DataPath}-archive" })
            .With(new BackupOptions { Path = $"{options.DataPath}-backups" })
            .With(new MirrorOptions { Url = $"redis://127.0.0.1:{FreePorts.Block(1)}" })
            .With(new LabOptions());
        var server = await StartAsync(cluster, (_, attempt) => attempt == 1, options with
        {
            Auth = new() { AuditLogPath = $"{options.DataPath}-audit" },
        });
        await AddRootAsync(cluster);
        var learner = $$"""{"name":"n2","peerUrl":"https://127.0.0.1:{{cluster.PeerPort(2)}}","learner":true}""";
        await PostAsync(cluster, "/v1/members", learner);
        await cluster.StartAsync(cluster.Options(2).With(new LabOptions()) with { IsExistingCluster = true });
        await PostAsync(cluster, "/lab/faults", """{"kind":"delay","from":["n1"],"to":["n2"],"amount":50}""");
        await PostAsync(cluster, "/lab/faults", """{"kind":"clock","nodes":["n1"],"amount":2,"seconds":1}""");
        using var request = new HttpRequestMessage(HttpMethod.Post, cluster.Url(1, "/v3/watch"));
        request.Content = new StringContent("""{"create_request":{"key":"YQ=="}}""");
        using var watch = await cluster.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancel);
        using var page = await cluster.Http.GetAsync(
            cluster.Url(1, "/dashboard/stream"), HttpCompletionOption.ResponseHeadersRead, Cancel);

        foreach (var job in Enum.GetValues<Job>())
        {
            await cluster.Logs.WaitForAsync($"Error Background job {job} failed");
            await Wait.UntilAsync($"{job} to run again", Wait.Usual, () => _attempts[job] > 1);
        }

        await cluster.Logs.WaitForAsync("Error The self-check failed unexpectedly");
        Assert.False(server.Stopped.IsCompleted);
    }

    [Fact]
    public async Task An_auth_change_reaches_every_stream_after_the_job_failed_between_two_of_them()
    {
        await using var cluster = new TestCluster(1);
        var server = await StartAsync(cluster, (_, _) => false, cluster.Options(1));
        await cluster.GetUntilAsync(1, "/readyz", 200);
        var calls = 0;
        var notified = new ConcurrentDictionary<int, bool>();
        using var first = server.Context.Gate.Monitor.Subscribe(() => Notify(1));
        using var second = server.Context.Gate.Monitor.Subscribe(() => Notify(2));

        await PostAsync(cluster, "/v3/auth/role/add", """{"name":"reader"}""");

        await cluster.Logs.WaitForAsync($"Error Background job {Job.AuthMonitor} failed");
        await Wait.UntilAsync("both notifications", Wait.Usual, () => notified.Count == 2);

        void Notify(int stream)
        {
            calls++;
            notified[stream] = calls == 2 ? throw new InvalidOperationException("injected") : true;
        }
    }

    [Fact]
    public async Task A_backup_job_that_fails_between_saving_and_pruning_leaks_no_file_and_no_memory()
    {
        await using var cluster = new TestCluster(1);
        var options = cluster.Options(1);
        var folder = $"{options.DataPath}-backups";
        options = options.With(new BackupOptions { Path = folder, Interval = TimeSpan.FromSeconds(1), Kept = 1 });
        var server = await StartAsync(cluster, (_, _) => false, options);
        await cluster.Logs.WaitForAsync("Saved and verified the backup");

        // The job logs after saving a backup, and again in its own error handler.
        cluster.Logs.FailsAt = " backup ";
        await cluster.Logs.WaitForAsync($"Error Background job {Job.ScheduledBackup} failed");
        var unpruned = Directory.GetFiles(folder, "*.db", SearchOption.AllDirectories);
        cluster.Logs.FailsAt = null;

        Assert.NotEmpty(unpruned);
        await Wait.UntilAsync("the pruning of those backups", Wait.Usual, () => !unpruned.Any(File.Exists));
        await server.StopAsync();
        Assert.Equal(0, server.Context.Budget.BytesOf(MemoryUse.Streams));
    }

    [Fact]
    public async Task Jobs_that_keep_failing_stop_the_node_only_once_authentication_is_on()
    {
        await using var cluster = new TestCluster(1);
        var server = await StartAsync(cluster, (_, _) => true, cluster.Options(1));
        await Wait.UntilAsync("failures", Wait.Usual, () => _attempts.Values.Min() > JobRunner.FailuresMax);
        await AddRootAsync(cluster);
        Assert.NotEqual(NodeRole.Stopped, server.Node.Status.Role);

        // The node may stop before it responds.
        using var body = new StringContent("{}", null, "application/json");
        using var enabled = await cluster.Http.PostAsync(cluster.Url(1, "/v3/auth/enable"), body, Cancel);

        await AssertStoppedAsync(cluster, server, Job.AuthMonitor);
    }

    [Fact]
    public async Task A_node_that_requires_certificates_stops_if_their_reload_keeps_failing()
    {
        using var certificates = new TestCertificates();
        await using var cluster = new TestCluster(1, certificates);
        var server = await StartAsync(cluster, (job, _) => job is Job.CertificateReload, cluster.Options(1));

        await AssertStoppedAsync(cluster, server, Job.CertificateReload);
    }

    [Fact]
    public async Task A_stop_whose_steps_throw_releases_the_ports_and_the_directory()
    {
        await using var cluster = new TestCluster(1);
        var server = await KvorumServer.StartAsync(cluster.Options(1), cluster.Logs, Cancel);
        await cluster.GetUntilAsync(1, "/readyz", 200);
        server.Context.Lifetime.Draining.Register(() => throw new FormatException());
        cluster.Logs.FailsAt = "topping";

        await Assert.ThrowsAnyAsync<Exception>(server.StopAsync);

        cluster.Logs.FailsAt = null;
        await cluster.StartAllAsync();
    }

    private static ServerOptions Alone(TestCluster cluster)
    {
        var options = cluster.Options(1);
        return options with { InitialCluster = [options.InitialCluster[0]] };
    }

    private static async Task AssertStoppedAsync(TestCluster cluster, KvorumServer server, Job job)
    {
        var error = await Assert.ThrowsAnyAsync<Exception>(() => server.Stopped.WaitAsync(Wait.Usual, Cancel));
        Assert.Contains($"{job} keeps failing: injected", error.Message);
        await server.StopAsync();
        await cluster.StartAllAsync();
    }

    private static async Task AddRootAsync(TestCluster cluster)
    {
        await cluster.GetUntilAsync(1, "/readyz", 200);
        await PostAsync(cluster, "/v3/auth/user/add", """{"name":"root","password":"secret"}""");
        await PostAsync(cluster, "/v3/auth/user/grant", """{"user":"root","role":"root"}""");
    }

    private static async Task PostAsync(TestCluster cluster, string path, string json)
    {
        using var body = new StringContent(json, null, "application/json");
        using var response = await cluster.Http.PostAsync(cluster.Url(1, path), body, Cancel);
        Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync(Cancel));
    }

    private async Task<KvorumServer> StartAsync(TestCluster cluster, Func<Job, int, bool> fails, ServerOptions options)
    {
        var jobs = new JobRunner(cluster.Logs, TimeProvider.System)
        {
            RetryPause = TimeSpan.FromMilliseconds(50),
            BeforeAttempt = job =>
            {
                if (fails(job, _attempts.AddOrUpdate(job, 1, (_, count) => count + 1)))
                {
                    throw new InvalidOperationException("injected");
                }
            },
        };
        var server = await KvorumServer.StartAsync(
            options with { RequestTimeout = Wait.Usual }, jobs, cluster.Logs, TimeProvider.System, Cancel);
        cluster.Servers.Add(server);
        return server;
    }
}
