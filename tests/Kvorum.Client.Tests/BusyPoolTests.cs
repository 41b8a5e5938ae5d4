namespace Kvorum.Client.Tests;

/// <summary>Blocks this process's thread pool, so it runs alone.</summary>
[Collection(nameof(BusyPoolTests))]
[CollectionDefinition(nameof(BusyPoolTests), DisableParallelization = true)]
[Trait("Campaign", "sample")]
public sealed class BusyPoolTests
{
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(6);

    [Fact]
    public async Task A_busy_pool_neither_costs_a_holder_its_lock_nor_hides_the_loss()
    {
        using var directory = new TemporaryDirectory();
        var port = FreePorts.Block(3);
        var url = $"https://127.0.0.1:{port}";
        using var node = KvorumProcess.Start(
            "serve", "--data-dir", directory.Path, "--listen-client-urls", url, "--auto-tls", "--bcrypt-cost", "4",
            "--listen-peer-urls", $"http://127.0.0.1:{port + 1}");
        using var etcd = await EtcdProcess.StartAsync();
        using var onEtcd = new KvorumClient($"Endpoints={etcd.ClientUrl};Timeout=30s");
        using var client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [new Uri($"https://127.0.0.1:{port + 2}"), new Uri(url)],
            Timeout = 2 * Wait.Usual,
            Tls = new() { RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate is not null },
            AllowsPlaintext = true,
            User = "root",
            Password = "secret",
        });
        await client.Auth.AddUserAsync("root", "secret");
        await client.Auth.EnableAsync();
        var job = new KvorumDistributedLock("job", client, options => options.Expiry(Ttl));
        var handle = await job.AcquireAsync();
        var held = await new DistributedLock(onEtcd, "job", Ttl).AcquireAsync();
        using var work = CancellationTokenSource.CreateLinkedTokenSource(handle.HandleLostToken, held.Lost);
        await client.Auth.ChangePasswordAsync("root", "secret"); // The next renewal needs a login.

        WhileThePoolIsBlocked(() => Assert.False(work.Token.WaitHandle.WaitOne(1.4 * Ttl)));

        Assert.True((await client.CommitAsync(new Transaction().If(handle.IsHeld))).Succeeded);
        Assert.True((await onEtcd.CommitAsync(new Transaction().If(held.IsHeld))).Succeeded);
        node.Signal(KvorumProcess.SigStop);
        WhileThePoolIsBlocked(() =>
        {
            Assert.Null(job.TryAcquire(TimeSpan.FromMilliseconds(100)));
            Assert.True(work.Token.WaitHandle.WaitOne(Ttl)); // A second has passed already.
            Assert.False(held.Lost.IsCancellationRequested);
        });
        GC.KeepAlive(handle);
    }

    internal static void WhileThePoolIsBlocked(Action action)
    {
        var gate = new object();
        Task[] blocked;
        lock (gate)
        {
            // More than the pool adds in this time. They go first, because all come from its global queue.
            blocked = [.. Enumerable.Range(0, ThreadPool.ThreadCount + (100 * Environment.ProcessorCount))
                .Select(_ => Queue(Pass))];
            var probe = Queue(() => { });
            action();
            Assert.False(probe.IsCompleted, "The pool was not blocked.");
        }

        Assert.True(Task.WaitAll(blocked, Wait.Usual));

        void Pass()
        {
            Monitor.Enter(gate);
            Monitor.Exit(gate);
        }

        static Task Queue(Action work) => Task.Factory.StartNew(
            work, CancellationToken.None, TaskCreationOptions.PreferFairness, TaskScheduler.Default);
    }
}
