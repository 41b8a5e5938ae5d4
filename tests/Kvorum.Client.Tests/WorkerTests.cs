using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class WorkerTests(ClusterFixture nodes) : IDisposable
{
    private readonly string _name = $"worker-{Guid.NewGuid():N}";
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<(int Value, long Attempt)> _runs = new();

    private DistributedQueue<int> Queue => new(nodes.Client, _name);

    public void Dispose()
    {
        _stop.Cancel();
        _stop.Dispose();
    }

    [Fact]
    public async Task Failing_handlers_and_lost_or_unreadable_items_do_not_end_a_worker()
    {
        await new DistributedQueue<string>(nodes.Client, _name).EnqueueAsync("unreadable");
        await Queue.EnqueueAsync([1, 2, 3, 4, 5]);

        var working = Start(Queue, (item, cancel) => (item.Value, item.Attempt) switch
        {
            (1, 1) => throw new InvalidOperationException(),
            (2, 1) => throw new OperationCanceledException(),
            (3, 1) => nodes.Client.RevokeLeaseAsync(item.LeaseId, cancel),
            (4, 1) => Task.WhenAny(item.CompleteAsync([Step.Put($"{_name}-result", "no such lease", 1)], cancel)),
            (4, _) => item.CompleteAsync([Step.Put($"{_name}-result", "done")], cancel),
            _ => Task.CompletedTask,
        });

        await FinishAsync(working, itemsLeft: 1);
        Assert.Equal([1, 1, 2, 2, 3, 3, 4, 4, 5], _runs.Select(run => run.Value).Order());
        Assert.Equal("done", (await nodes.Client.GetAsync($"{_name}-result"))?.Text);
    }

    [Fact]
    public async Task A_job_that_an_outage_cancels_runs_again()
    {
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        using var client = new KvorumClient(nodes.Client.Options with { Endpoints = [link.Url] });
        await Queue.EnqueueAsync(1);

        var working = Start(new(client, _name, TimeSpan.FromSeconds(2)), async (_, cancel) =>
        {
            if (_runs.Count == 1)
            {
                link.Freeze();
                await Task.WhenAny(Task.Delay(Timeout.Infinite, cancel));
                link.Reset();
                cancel.ThrowIfCancellationRequested();
            }
        });

        await FinishAsync(working);
        Assert.True(_runs.Count > 1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_stop_returns_every_uncompleted_job_without_an_attempt(bool hasTimeout)
    {
        await Queue.EnqueueAsync([1, 2, 3]);
        var options = new QueueWorkerOptions
        {
            ConcurrencyMax = 3,
            AttemptsMax = 1,
            JobTimeout = hasTimeout ? TimeSpan.FromHours(1) : null,
        };
        var working = Queue.ProcessAsync(options, WorkAsync, _stop.Token);
        await Wait.UntilAsync("three jobs", Wait.Usual, () => _runs.Count == 3);

        await FinishAsync(working, itemsLeft: 3);

        Assert.Equal(2, await Queue.CountAsync());
        await using var first = await Queue.TakeAsync();
        await using var second = await Queue.TakeAsync();
        Assert.Equal([(1, 1), (2, 1)], new[] { (first.Value, first.Attempt), (second.Value, second.Attempt) }.Order());

        // The first job returns early, the second throws, and the third finishes during the stop.
        async Task WorkAsync(TakenItem<int> item, CancellationToken cancel)
        {
            _runs.Enqueue((item.Value, item.Attempt));
            await Task.WhenAny(Task.Delay(Timeout.Infinite, cancel));
            (item.Value == 2 ? cancel : default).ThrowIfCancellationRequested();
            await (item.Value == 3 ? item.CompleteAsync(CancellationToken.None) : Task.CompletedTask);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_job_is_kept_if_its_handler_sees_the_stop_before_the_worker_does(bool isByQueue)
    {
        await Queue.EnqueueAsync(1);
        var queue = new DistributedQueue<int>(nodes.Client, _name) { Stopping = isByQueue ? _stop.Token : default };
        var ended = new TaskCompletionSource<TakenItem<int>>(TaskCreationOptions.RunContinuationsAsynchronously);
        var stopped = new TaskCompletionSource();
        var working = queue.ProcessAsync(
            (item, _) =>
            {
                ended.TrySetResult(item);
                return stopped.Task;
            },
            concurrencyMax: 1, isByQueue ? default : _stop.Token);
        var taken = await ended.Task.WaitAsync(Wait.Usual);

        // The callback that was registered last runs first, and holds back the worker's own.
        await using var callback = _stop.Token.Register(() =>
        {
            stopped.SetResult();
            taken.Lost.WaitHandle.WaitOne(Wait.Usual);
        });
        await FinishAsync(working, itemsLeft: 1);

        await using var again = await Queue.TakeAsync().WaitAsync(Wait.Usual);
        Assert.Equal((1, 1), (again.Value, again.Attempt));
    }

    [Fact]
    public async Task A_job_whose_handler_returns_on_a_loss_is_kept_although_the_cluster_still_has_its_lease()
    {
        await Queue.EnqueueAsync(1);

        var working = Start(new(nodes.Client, _name, TimeSpan.FromHours(1)), (item, _) => item.Attempt == 1
            ? item.Record.Own.OwnerKey.Lease.LoseAsync("it was not renewed in time")
            : Task.CompletedTask);

        await FinishAsync(working);
        Assert.Equal([(1, 1), (1, 2)], _runs);
    }

    [Fact]
    public async Task Disposing_the_client_ends_a_worker()
    {
        var client = ClusterFixture.Connect(nodes.Cluster);
        var working = Start(new(client, _name), (_, _) => Task.CompletedTask);

        await client.DisposeAsync();

        await Assert.ThrowsAsync<ObjectDisposedException>(() => working.WaitAsync(Wait.Usual));
    }

    [Fact]
    public async Task Only_jobs_and_the_users_own_calls_start_traces()
    {
        var isOwn = new AsyncLocal<bool> { Value = true };
        var spans = new ConcurrentQueue<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "Kvorum.Client",
            Sample = (ref _) => isOwn.Value ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
            ActivityStarted = span => (isOwn.Value ? spans : null)?.Enqueue(span),
        };
        ActivitySource.AddActivityListener(listener);
        await Queue.EnqueueAsync([1, 2]);

        var working = Start(Queue, (_, cancel) => nodes.Client.PutAsync($"{_name}-result", "", cancel));
        isOwn.Value = false;
        await FinishAsync(working);

        var job = $"process {_name}";
        Assert.Equal(["Txn", job, job], spans.Where(span => span.Parent is null).Select(span => span.DisplayName));
        Assert.Equal(2, spans.Count(span => span.DisplayName == "Put" && span.Parent?.DisplayName == job));
    }

    [Fact]
    public async Task A_running_worker_reports_the_length_and_the_dead_letters()
    {
        var queue = new DistributedQueue<int>(nodes.Client, _name) { AttemptsMax = 1 };
        await queue.EnqueueAsync([1, 2, 3]);
        await (await queue.TakeAsync()).DisposeAsync();
        List<string> seen = [];
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument is { Meter.Name: "Kvorum.Client", IsObservable: true })
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((gauge, value, tags, _) =>
            seen.AddRange(Equals(tags[0].Value, _name) ? [$"{gauge.Name} {value}"] : []));
        listener.Start();

        var working = Start(queue, (_, cancel) => Task.Delay(-1, cancel));

        await Wait.UntilAsync("the counts", Wait.Usual, () => Observe().Length == 2);
        Assert.Equal(["kvorum.queue.dead_letters 1", "kvorum.queue.length 2"], Observe());
        await FinishAsync(working, itemsLeft: 2);
        Assert.Empty(Observe());

        string[] Observe()
        {
            seen.Clear();
            listener.RecordObservableInstruments();
            return [.. seen.Order(StringComparer.Ordinal)];
        }
    }

    [Fact]
    public async Task A_host_runs_each_registered_queue_with_a_scope_per_job()
    {
        var disposed = new ConcurrentQueue<int>();
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddKvorumClient(nodes.Client.Options).AddSingleton(disposed)
            .AddKvorumWorker<int, Handler>(_name, attemptsMax: 2)
            .AddKvorumQueue<int>($"{_name}-b", attemptsMax: 3).AddKvorumWorker<int, Handler>($"{_name}-b");
        using var host = builder.Build();
        var second = host.Services.GetRequiredKeyedService<DistributedQueue<int>>($"{_name}-b");
        await Task.WhenAll(Queue.EnqueueAsync([1, 2]), second.EnqueueAsync(3), host.StartAsync());

        await Wait.UntilAsync(
            "three jobs", Wait.Usual, async () => await Queue.CountAsync() + await second.CountAsync() == 0);
        await host.StopAsync();

        Assert.Equal([1, 2, 3], disposed.Order());
        Assert.Equal(3, second.AttemptsMax);
    }

    [Fact]
    public void A_workers_settings_are_never_overridden_silently()
    {
        using var services = new ServiceCollection().AddKvorumWorker<int, Handler>(_name, attemptsMax: 2)
            .AddKvorumQueue<int>(_name).BuildServiceProvider();

        var error = Assert.Throws<InvalidOperationException>(services.GetServices<IHostedService>);

        Assert.Contains("expected one registration", error.Message);
    }

    private Task Start(
        DistributedQueue<int> queue, Func<TakenItem<int>, CancellationToken, Task> handler, int concurrencyMax = 1) =>
        queue.ProcessAsync(
            (item, cancel) =>
            {
                _runs.Enqueue((item.Value, item.Attempt));
                return handler(item, cancel);
            },
            concurrencyMax, _stop.Token);

    private async Task FinishAsync(Task working, int itemsLeft = 0)
    {
        await Wait.UntilAsync("the jobs", Wait.Usual, async () => await Queue.CountAsync() == itemsLeft);
        await _stop.CancelAsync();
        await working.WaitAsync(Wait.Usual);
    }

    private sealed class Handler(ConcurrentQueue<int> disposed) : IQueueHandler<int>, IDisposable
    {
        private int _sum;

        public Task HandleAsync(TakenItem<int> item, CancellationToken cancellationToken)
        {
            _sum += item.Value;
            return Task.CompletedTask;
        }

        public void Dispose() => disposed.Enqueue(_sum);
    }
}
