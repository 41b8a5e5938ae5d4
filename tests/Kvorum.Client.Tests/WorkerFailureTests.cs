using System.Text.Json.Nodes;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Work = System.Func<Kvorum.Client.TakenItem<int>, System.Threading.CancellationToken, System.Threading.Tasks.Task>;

namespace Kvorum.Client.Tests;

/// <summary>What a hosted worker does when the application's own code fails.</summary>
[Collection(ClusterCollection.Name)]
public sealed class WorkerFailureTests(ClusterFixture nodes) : IAsyncDisposable
{
    private static readonly Work Fails = (_, _) => throw new FormatException("[red]secret\e\n");

    private readonly string _name = $"failing-{Guid.NewGuid():N}";
    private readonly RecordedLog _log = new();
    private KvorumClientOptions _client = nodes.Client.Options;
    private IHost? _host;
    private volatile bool _isBroken;

    private DistributedQueue<int> Queue => new(nodes.Client, _name);

    public async ValueTask DisposeAsync()
    {
        await (_host?.StopAsync() ?? Task.CompletedTask);
        _host?.Dispose();
        _log.Dispose();
    }

    [Fact]
    public async Task Every_dead_letter_says_why_and_no_message_is_stored_by_default()
    {
        await Queue.EnqueueAsync([1, 2, 3, 4]);
        await new DistributedQueue<string>(nodes.Client, _name).EnqueueAsync("secret");
        await using var crashed = await Queue.TakeAsync();
        await nodes.Client.RevokeLeaseAsync(crashed.LeaseId);

        var host = await StartAsync(async (item, cancel) =>
        {
            await using var own = item.Value > 2 ? item : null;
            await (item.Value < 4 ? Fails(item, cancel) : Task.CompletedTask);
        });

        var letters = await LettersAsync(5);
        Assert.Equal(
            [
                "\"secret\" Kvorum.Client.KvorumUnreadableValueException", $"1 {LetterErrors.Unreported}",
                "2 System.FormatException", "3 System.FormatException", $"4 {LetterErrors.Abandoned}",
            ],
            letters.Select(letter => $"{letter.Stored.Text} {letter.Error}").Order(StringComparer.Ordinal));
        Assert.True(Logged($"failed. Item: {_name}/items/"));
        Assert.False(Logged("secret"));
        Assert.Null(await ProblemAsync(host));
    }

    [Fact]
    public async Task An_outage_a_poison_job_and_a_deployment_leave_one_letter_with_its_last_error()
    {
        await Queue.EnqueueAsync([0, 1, 2]);
        var running = 0;
        using var old = await StartAsync(
            (item, cancel) =>
            {
                if (item.Attempt < 3)
                {
                    throw new HttpRequestException();
                }

                Interlocked.Increment(ref running);
                return Task.Delay(Timeout.Infinite, cancel);
            },
            Configure);
        await Wait.UntilAsync("the last attempts", Wait.Usual, () => Volatile.Read(ref running) == 3);

        await old.StopAsync();
        await StartAsync((item, _) => Task.FromResult(1 / item.Value), Configure);

        await Wait.UntilAsync("the jobs", Wait.Usual, async () => await CountAsync("items") == 0);
        var letter = Assert.Single(await LettersAsync(1));
        Assert.Equal((0, 3, "System.DivideByZeroException"), (letter.Value, letter.Attempts, letter.Error));

        static void Configure(QueueWorkerOptions options) => new ConfigurationBuilder()
            .AddCommandLine(["AttemptsMax=3", "ConcurrencyMax=3", "RetryDelayMax=00:00:01"]).Build().Bind(options);
    }

    [Fact]
    public async Task A_worker_uses_its_own_delay_and_by_default_the_queues_limit()
    {
        await nodes.Client.PutAsync($"{_name}/items/{new QueueId(ItemState.Retry, Order: 0, Attempts: 2)}", "1");
        await Queue.EnqueueAsync(2);
        using var stop = new CancellationTokenSource();

        var working = new DistributedQueue<int>(nodes.Client, _name, TimeSpan.FromHours(1)) { AttemptsMax = 3 }
            .ProcessAsync(new QueueWorkerOptions { RetryDelay = TimeSpan.FromMinutes(4) }, Fails, stop.Token);

        Assert.Equal(1, Assert.Single(await LettersAsync(1)).Value);
        var delays = KeyRange.Prefix($"{_name}/taken/{QueueId.First(ItemState.Retry)}");
        var marker = await Wait.ForAsync(
            "the delay", Wait.Usual, async () => await nodes.Client.ScanAsync(delays).SingleOrDefaultAsync());
        await stop.CancelAsync();
        await working;
        Assert.Equal(TimeSpan.FromMinutes(4), await nodes.Client.RenewLeaseAsync(marker.LeaseId));
    }

    [Fact]
    public async Task A_message_is_cut_between_characters_and_leaves_with_its_letter()
    {
        await Queue.EnqueueAsync(1);
        var host = await StartAsync(
            (_, _) => throw new FormatException(new string('€', 2_000)), own => own.StoresErrorMessages = true);
        var letter = Assert.Single(await LettersAsync(1));
        await host.StopAsync();

        var stored = await nodes.Client.GetAsync($"{letter.Key}".Replace("/dead/", "/errors/"));
        Assert.Equal($"System.FormatException: {new string('€', 333)}", stored?.Text);
        Assert.True(await Queue.RequeueAsync(letter));
        Assert.Equal(0, await CountAsync("errors"));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_command_line_and_the_listing_show_the_error_as_text()
    {
        const string Error = "System.FormatException: [red]secret\e\n";
        await Queue.EnqueueAsync(1);
        var host = await StartAsync(Fails, own => own.StoresErrorMessages = true);
        await LettersAsync(1);
        await host.StopAsync();

        Assert.Contains(@"FormatException: [red]secret\", await RunAsync("dead-letters", "list"));
        var letters = JsonNode.Parse(await RunAsync("dead-letters", "list", "-o", "json"));
        var queues = JsonNode.Parse(await RunAsync("queues", "-o", "json"));
        Assert.Equal(Error, $"{letters?["items"]?[0]?["error"]}");
        Assert.Equal(Error, $"{queues?["items"]?[0]?["letters"]?[0]?["error"]}");
        await RunAsync("dead-letters", "requeue", "--all");
        Assert.Equal((1, 0), (await CountAsync("items"), await CountAsync("errors")));

        async Task<string> RunAsync(params string[] words)
        {
            using var run = await KvorumProcess.RunAsync([.. words, _name, "--endpoints", $"{_client.Endpoints[0]}"]);
            Assert.True(run.ExitCode == 0, run.Errors);
            return run.Output;
        }
    }

    [Fact]
    public async Task A_worker_without_options_stores_no_error()
    {
        await Queue.EnqueueAsync(1);
        using var stop = new CancellationTokenSource();
        var working = new DistributedQueue<int>(nodes.Client, _name) { AttemptsMax = 1 }
            .ProcessAsync(Fails, 1, stop.Token);
        await Wait.UntilAsync("the letter", Wait.Usual, async () => await CountAsync("dead") == 1);
        await stop.CancelAsync();
        await working;

        Assert.Equal(0, await CountAsync("errors"));
    }

    [Fact]
    public async Task A_full_quota_costs_only_the_error()
    {
        await Queue.EnqueueAsync(1);
        await nodes.Client.Quotas.SetPrefixAsync($"{_name}/", new PrefixLimits { Keys = 1 });

        await StartAsync(Fails);

        await LogsAsync("Cannot store the error");
        Assert.Null((await Queue.ReadDeadLettersAsync().SingleAsync()).Error);
        await nodes.Client.Quotas.RemovePrefixAsync($"{_name}/");
    }

    [Fact]
    public async Task A_start_deletes_only_the_errors_without_a_letter()
    {
        string[] ids = [.. Enumerable.Range(0, 100).Select(i => $"{new QueueId(ItemState.Dead, i, 1)}")];
        await nodes.Client.CommitAsync(new Transaction()
            .Then(Step.Put($"{_name}/dead/{ids[5]}", "1"), Step.Put($"{_name}/errors/0", "the user's own"))
            .Then([.. ids.Select(id => Step.Put($"{_name}/errors/{id}", "why"))]));

        await StartAsync(Fails);

        await Wait.UntilAsync("the sweep", Wait.Usual, async () => await CountAsync("errors") == 2);
        Assert.Equal("why", Assert.Single(await LettersAsync(1)).Error);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_overdue_job_keeps_its_item_until_it_ends_and_then_fails(bool throws)
    {
        var cancelled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var end = new TaskCompletionSource();
        await Queue.EnqueueAsync(1);
        var host = await StartAsync(
            async (_, cancel) =>
            {
                cancel.Register(cancelled.SetResult);
                await end.Task;
                (throws ? cancel : default).ThrowIfCancellationRequested();
            },
            own => own.JobTimeout = TimeSpan.FromMilliseconds(1));

        await cancelled.Task.WaitAsync(Wait.Usual);
        Assert.Contains("JobTimeout", await ProblemAsync(host));
        Assert.Equal((1, 0), (await CountAsync("taken"), await CountAsync("dead")));
        end.SetResult();

        Assert.StartsWith("System.TimeoutException: ", Assert.Single(await LettersAsync(1)).Error);
        await Wait.UntilAsync("health", Wait.Usual, async () => await ProblemAsync(host) is null);
    }

    [Fact]
    public async Task A_handler_that_cannot_be_constructed_uses_no_attempt()
    {
        _isBroken = true;
        var attempt = 0L;
        var host = await StartAsync(
            (item, _) => Task.FromResult(attempt = item.Attempt), own => own.JobTimeout = TimeSpan.FromHours(1));
        Assert.Contains("Handler cannot be constructed", await ProblemAsync(host));

        await Queue.EnqueueAsync(1);
        await LogsAsync($"Warning: The handler of queue {_name} cannot be constructed");
        await LogsAsync($"Debug: The handler of queue {_name} cannot be constructed");
        _isBroken = false;

        Assert.Null(await ProblemAsync(host));
        await Wait.UntilAsync("the job", Wait.Usual, async () => await CountAsync("items") == 0);
        Assert.Equal((1, 0), (attempt, await CountAsync("dead")));
        await host.StopAsync();
        Assert.Contains("not running", await ProblemAsync(host));
    }

    [Fact]
    public Task A_refused_worker_is_unhealthy_and_errors_need_no_permission() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.SettledAsync();
        _client = _client with { Endpoints = [new(cluster.Nodes[0].ClientUrl)], User = "app", Password = "secret" };
        using var root = new KvorumClient(_client with { User = "root" });
        await root.Auth.AddUserAsync("root", "secret");
        await root.Auth.AddUserAsync("app", "secret");
        await root.Auth.AddRoleAsync("app");
        await root.Auth.GrantRoleAsync("app", "app");
        await root.Auth.GrantPermissionAsync("app", PermissionType.ReadWrite, KeyRange.Prefix($"{_name}/dead/"));
        await root.Auth.GrantPermissionAsync("app", PermissionType.ReadWrite, KeyRange.Prefix($"{_name}/items/"));
        await root.Auth.EnableAsync();
        var host = await StartAsync(Fails);
        await Wait.UntilAsync("the refusal", Wait.Usual, async () => $"{await ProblemAsync(host)}".Contains("take"));

        await root.Auth.GrantPermissionAsync("app", PermissionType.ReadWrite, new QueueKeys(_name).Watched);

        await Wait.UntilAsync("health without a job", Wait.Usual, async () => await ProblemAsync(host) is null);
        var queue = host.Services.GetRequiredService<DistributedQueue<int>>();
        await queue.EnqueueAsync(1);
        await LogsAsync("Cannot store the error");
        await host.StopAsync();
        Assert.True(await queue.RequeueAsync(await queue.ReadDeadLettersAsync().SingleAsync()));
    });

    [Fact]
    public async Task An_unconfirmed_completion_is_not_logged_as_a_failed_job()
    {
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        _client = _client with { Endpoints = [link.Url], Timeout = TimeSpan.FromSeconds(3) };
        await Queue.EnqueueAsync(1);

        var host = await StartAsync(
            (item, cancel) =>
            {
                link.DropResponses();
                return item.CompleteAsync(cancel);
            },
            own => own.AttemptsMax = null);

        await LogsAsync("its completion was not confirmed");
        link.Reset();
        await host.StopAsync();
        Assert.False(Logged("failed. Item"));
    }

    private static async Task<string?> ProblemAsync(IHost host)
    {
        var report = await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        return report.Status is HealthStatus.Healthy ? null : report.Entries["kvorum-workers"].Description;
    }

    private bool Logged(string text) => _log.Lines.Any(line => line.Contains(text, StringComparison.Ordinal));

    private Task LogsAsync(string text) => Wait.UntilAsync($"'{text}'", Wait.Usual, () => Logged(text));

    private Task<long> CountAsync(string folder) => nodes.Client.CountAsync(KeyRange.Prefix($"{_name}/{folder}/"));

    private async Task<DeadLetter<int>[]> LettersAsync(int count)
    {
        await Wait.UntilAsync("the errors", Wait.Usual, async () => await CountAsync("errors") >= count);
        return await Queue.ReadDeadLettersAsync().ToArrayAsync();
    }

    private async Task<IHost> StartAsync(Work work, Action<QueueWorkerOptions>? configure = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddKvorumClient(_client with { Loggers = _log })
            .AddScoped(_ => _isBroken ? throw new OperationCanceledException() : work)
            .AddKvorumWorker<int, Handler>(_name, options =>
            {
                options.AttemptsMax = 1;
                options.Ttl = TimeSpan.FromHours(1);
                configure?.Invoke(options);
            })
            .AddHealthChecks().AddKvorumWorkers();
        _host = builder.Build();
        await _host.StartAsync();
        return _host;
    }

    private sealed class Handler(Work work) : IQueueHandler<int>
    {
        public Task HandleAsync(TakenItem<int> item, CancellationToken cancellationToken) =>
            work(item, cancellationToken);
    }
}
