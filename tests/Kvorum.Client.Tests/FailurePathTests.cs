using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Client.Tests;

/// <summary>Callbacks that misbehave, cancellation and outages.</summary>
[Collection(ClusterCollection.Name)]
public sealed class FailurePathTests(ClusterFixture nodes)
{
    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task A_disposed_tls_stream_is_reported_as_a_closed_connection()
    {
        var closed = new System.Net.Security.SslStream(new MemoryStream());
        await closed.DisposeAsync();
        var options = _client.Options with { ConnectInProcess = _ => Task.FromResult<Stream>(closed) };
        using var endpoint = new Endpoint(
            KvorumClientOptions.InProcessUrl, address: null, options with { ConnectTimeout = Wait.Usual });

        var attempt = await endpoint.SendAsync(RestRequest.Get("/"), authorization: null, Wait.Usual, default);

        Assert.Equal("the connection was closed before a response arrived.", attempt.Problem);
    }

    [Theory]
    [InlineData("deleted")]
    [InlineData("revoked")]
    [InlineData("released")]
    public async Task A_callback_may_release_its_own_lock(string how)
    {
        var held = await new DistributedLock(_client, $"callback/{how}", TimeSpan.FromSeconds(5)).AcquireAsync();
        using var work = CancellationTokenSource.CreateLinkedTokenSource(held.Lost);
        held.Lost.Register(() => held.DisposeAsync().AsTask().GetAwaiter().GetResult());

        await (how switch
        {
            "deleted" => _client.DeleteAsync(held.Key),
            "revoked" => _client.RevokeLeaseAsync(held.LeaseId),
            _ => held.DisposeAsync().AsTask(),
        }).WaitAsync(Wait.Usual);

        await Wait.UntilAsync("the end of the work", Wait.Usual, () => work.IsCancellationRequested);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_callback_that_blocks_or_throws_does_not_stop_the_release(bool isLostFirst)
    {
        using var log = new RecordedLog();
        using var client = new KvorumClient(_client.Options with { Loggers = log });
        var gate = new TaskCompletionSource();
        var held = await new DistributedLock(client, $"blocked/{isLostFirst}").AcquireAsync();
        held.Lost.Register(() => throw new FormatException());
        held.Lost.Register(() => gate.Task.Wait(2 * Wait.Usual));
        if (isLostFirst)
        {
            await _client.DeleteAsync(held.Key);
            await Assert.ThrowsAsync<KvorumLockLostException>(() => held.PutAsync("k", "v").WaitAsync(Wait.Usual));
        }

        await held.DisposeAsync().AsTask().WaitAsync(Wait.Usual);

        Assert.True(held.Lost.IsCancellationRequested);
        gate.SetResult();
        await Wait.UntilAsync("the error", Wait.Usual, () => Count(log, "Error: A callback") == 1);
    }

    [Fact]
    public async Task A_cancelled_wait_carries_the_callers_token()
    {
        using var away = new KvorumClient($"Endpoints=127.0.0.1:{FreePorts.Block(1)};Timeout=60s");
        await using var held = await new DistributedLock(_client, "token/lock").AcquireAsync();
        await using var dictionary = await DistributedDictionary<int>.OpenAsync(_client, "token/dictionary");
        var queue = new DistributedQueue<int>(_client, "token/queue");
        using var source = new CancellationTokenSource(TimeSpan.FromSeconds(1));
        var cancel = source.Token;

        Task[] waits =
        [
            away.GetAsync("k", cancellationToken: cancel),
            away.PutAsync("k", "v", cancellationToken: cancel),
            DrainAsync(away.Watch(KeyRange.Of("k")), cancel),
            DistributedDictionary<int>.OpenAsync(away, "d", cancellationToken: cancel),
            DrainAsync(_client.Watch(KeyRange.Of("token/key")), cancel),
            DrainAsync(dictionary.Changes(), cancel),
            DrainAsync(new DistributedList<int>(_client, "token/list").FollowAsync(after: null), cancel),
            queue.DequeueAsync(cancel),
            queue.TakeAsync(cancel),
            new DistributedLock(_client, "token/lock").AcquireAsync(cancel),
            new KvorumDistributedLock("token/provider", away).AcquireAsync(cancellationToken: cancel).AsTask(),
        ];

        await Assert.AllAsync(waits, async wait => Assert.Equal(
            cancel,
            (await Assert.ThrowsAnyAsync<OperationCanceledException>(() => wait.WaitAsync(Wait.Usual)))
                .CancellationToken));
    }

    [Fact]
    public async Task An_outage_is_logged_once_and_the_cache_sends_nothing_until_it_ends()
    {
        using var log = new RecordedLog();
        using var directory = new TemporaryDirectory();
        var port = FreePorts.Block(2);
        var url = $"http://127.0.0.1:{port}";
        using var client = new KvorumClient(
            new KvorumClientOptions { Endpoints = [new Uri(url)], Timeout = TimeSpan.FromSeconds(2), Loggers = log });
        await using var services = new ServiceCollection().AddLogging().AddSingleton(client).AddKvorumCache()
            .BuildServiceProvider();
        var cache = services.GetRequiredService<IDistributedCache>();

        await Task.WhenAll(Enumerable.Range(0, 10)
            .Select(_ => Assert.ThrowsAsync<KvorumUnavailableException>(() => cache.GetAsync("k"))));
        var fast = await Assert.ThrowsAsync<KvorumUnavailableException>(() => cache.SetAsync("k", [1]));

        Assert.Contains("sent no request", fast.Message, StringComparison.Ordinal);
        Assert.Equal(1, Count(log, "Warning: "));
        using var node = KvorumProcess.Start(
            "serve", "--data-dir", directory.Path, "--listen-client-urls", url,
            "--listen-peer-urls", $"http://127.0.0.1:{port + 1}");
        await Wait.UntilAsync("a read", 2 * Wait.Usual, async () =>
            await Record.ExceptionAsync(() => cache.GetAsync("k")) is null);
        Assert.Contains(log.Lines, line => line.Contains("serves requests again", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_callback_that_blocks_on_a_replaced_cluster_does_not_delay_the_loss_of_leases()
    {
        using var log = new RecordedLog();
        var history = new ClusterHistory(log);
        var (lost, gate) = (new TaskCompletionSource(), new TaskCompletionSource());
        history.Observe(history.Now, cluster: 1, revision: 5, hints: default, isLinearizable: true);
        history.LeasesEnded.Register(lost.SetResult);
        history.Now.Replaced.Register(() => gate.Task.Wait(2 * Wait.Usual));

        history.Observe(history.Now, cluster: 2, revision: 5, hints: default, isLinearizable: true);

        await lost.Task.WaitAsync(Wait.Usual);
        gate.SetResult();
    }

    [Fact]
    public void A_local_read_does_not_end_a_loss_of_quorum()
    {
        using var log = new RecordedLog();
        var outage = new OutageLog();
        var first = outage.Failed(needsQuorum: true);

        outage.Served(log, "n1", hasQuorum: false);
        Assert.NotEqual(first, outage.Failed(needsQuorum: true));
        Assert.Empty(log.Lines);

        outage.Served(log, "n1", hasQuorum: true);
        Assert.EndsWith("2 failed attempts.", Assert.Single(log.Lines), StringComparison.Ordinal);
        Assert.Equal(first, outage.Failed(needsQuorum: true));
    }

    private static int Count(RecordedLog log, string start) =>
        log.Lines.Count(line => line.StartsWith(start, StringComparison.Ordinal));

    private static async Task DrainAsync<T>(IAsyncEnumerable<T> items, CancellationToken cancel)
    {
        await foreach (var item in items.WithCancellation(cancel))
        {
            Assert.Fail($"Nothing was written, but {item} arrived.");
        }
    }
}
