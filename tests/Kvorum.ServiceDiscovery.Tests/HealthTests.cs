using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.ServiceDiscovery.Tests;

public sealed class HealthTests(SharedNode node)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    private readonly KvorumClient _client = node.Client;
    private readonly string _name = SharedNode.NewName();
    private readonly SteppedClock _clock = new();

    [Fact]
    public async Task Only_an_unhealthy_check_with_the_tag_withdraws_the_entry()
    {
        var status = HealthStatus.Unhealthy;
        await using var service = await StartAsync(checks => checks
            .AddCheck("database", () => new HealthCheckResult(status), ["ready"])
            .AddCheck("untagged", () => HealthCheckResult.Unhealthy()));
        await _clock.WaitsForAsync(Interval);
        await CheckAsync();
        Assert.Single(service.Logged("is not listed while the health check 'database' fails"));
        Assert.Empty(await _client.EntriesAsync(_name));

        status = HealthStatus.Healthy;
        await CheckAsync();
        var first = await _client.ListedAsync(_name);
        status = HealthStatus.Degraded;
        await CheckAsync();
        Assert.Equal(first, await _client.ListedAsync(_name));

        status = HealthStatus.Unhealthy;
        await CheckAsync();
        await _client.UnlistedAsync(_name);
        status = HealthStatus.Degraded;
        await CheckAsync();
        await _client.ListedAsync(_name, after: first);
    }

    [Fact]
    public async Task A_check_that_hangs_withdraws_the_entry_and_is_not_started_again()
    {
        var result = Task.FromResult(HealthCheckResult.Healthy());
        var runs = 0;
        await using var service = await StartAsync(checks => checks.AddAsyncCheck(
            "stuck", () => Interlocked.Increment(ref runs) > 0 ? result : throw new OverflowException(), ["ready"]));
        await _clock.WaitsForAsync(Interval);
        await _client.ListedAsync(_name);
        var stuck = new TaskCompletionSource<HealthCheckResult>();
        result = stuck.Task;

        _clock.Advance(Interval);
        await Wait.UntilAsync("the second run", Wait.Usual, () => Volatile.Read(ref runs) == 2);
        await AdvanceUntilAsync(async () => await _client.EntriesAsync(_name) is []);
        var withdrawnAt = _clock.GetUtcNow();
        await AdvanceUntilAsync(() => Task.FromResult(_clock.GetUtcNow() > withdrawnAt.AddMinutes(1)));
        await service.LogsAsync("give no result within 5 s");
        Assert.Equal(2, Volatile.Read(ref runs));

        stuck.SetResult(HealthCheckResult.Healthy());
        await AdvanceUntilAsync(async () => await _client.EntriesAsync(_name) is [_]);
    }

    [Fact]
    public async Task A_check_that_cannot_be_created_counts_as_failed()
    {
        await using var service = await StartAsync(checks => checks.Add(
            new HealthCheckRegistration("broken", _ => throw new FormatException("no setting"), null, ["ready"])));

        await service.LogsAsync("cannot run: 'no setting'");

        Assert.Empty(await _client.EntriesAsync(_name));
    }

    [Fact]
    public async Task A_tag_that_no_check_has_is_reported()
    {
        await using var service = await App.ServiceAsync(node.Endpoints, _name, options => options.HealthTag = "redy");

        await _client.ListedAsync(_name);

        Assert.Single(service.Logged("No health check has the tag redy"));
    }

    private Task<App> StartAsync(Action<IHealthChecksBuilder> add) => App.ServiceAsync(
        node.Endpoints, _name, options: null,
        builder => add(builder.Services.AddSingleton<TimeProvider>(_clock).AddHealthChecks()));

    /// <summary>Lets the checks run once, and waits until the pause before the next run has begun.</summary>
    private Task CheckAsync()
    {
        _clock.Advance(Interval);
        return _clock.WaitsForAsync(Interval);
    }

    private Task AdvanceUntilAsync(Func<Task<bool>> holds) => Wait.UntilAsync("the checks", Wait.Usual, () =>
    {
        _clock.Advance(Interval);
        return holds();
    });
}
