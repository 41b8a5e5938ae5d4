using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Primitives;
using Microsoft.Extensions.ServiceDiscovery;
using Microsoft.Extensions.Time.Testing;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>
/// How a caller's list follows the registry. The class has a node of its own, where no other test takes its addresses.
/// </summary>
public sealed class ChangeTests(SharedNode node) : IClassFixture<SharedNode>
{
    private readonly KvorumClient _client = node.Client;
    private readonly string _name = SharedNode.NewName();
    private readonly string _marker = SharedNode.NewName();
    private readonly FakeTimeProvider _clock = new();
    private int _markers = 1_000; // Ports that no other entry has.

    private string Query => $"http://{_name}";

    [Fact]
    public async Task The_token_fires_only_for_a_change_of_its_own_list_or_after_ten_minutes()
    {
        await _client.AddAsync(_name, 1);
        await using var caller = await CallerAsync();
        var token = await TokenAsync(caller);

        await _client.AddAsync(_name, 1);
        await _client.PutAsync($"services/{_name}/again", Entries.Of(1));
        _clock.Advance(TimeSpan.FromMinutes(9));
        await CatchUpAsync(caller);
        Assert.False(token.HasChanged);

        await AdvanceUntilAsync(() => Task.FromResult(token.HasChanged));
        Assert.Equal([Entries.Url(1)], await caller.ResolveAsync(Query));
        Assert.False((await TokenAsync(caller)).HasChanged);
    }

    [Fact]
    public async Task A_removal_applies_at_once_but_the_last_addresses_stay_for_five_minutes()
    {
        await Task.WhenAll(Enumerable.Range(1, 3).Select(port => _client.AddAsync(_name, port)));
        await using var caller = await CallerAsync();
        await CatchUpAsync(caller);

        await _client.RemoveAsync(_name, 1);
        await caller.ResolvesAsync(Query, Entries.Url(2), Entries.Url(3));
        _clock.Advance(TimeSpan.FromSeconds(11));
        await _client.RemoveAsync(_name, 2);
        await caller.ResolvesAsync(Query, Entries.Url(3));
        await _client.RemoveAsync(_name, 3);
        await caller.ResolvesAsync(Query, Entries.Url(2), Entries.Url(3));
        _clock.Advance(TimeSpan.FromSeconds(290));
        await CatchUpAsync(caller);

        Assert.Equal([Entries.Url(2), Entries.Url(3)], await caller.ResolveAsync(Query));
        Assert.Single(caller.Logged($"'{_name}' has no entry left"));
        await AdvanceUntilAsync(async () => await caller.ResolveAsync(Query) is []);
    }

    [Theory]
    [InlineData(HealthStatus.Healthy)]
    [InlineData(HealthStatus.Unhealthy)]
    public async Task The_last_instance_keeps_its_calls_in_ill_health_but_not_after_its_stop(HealthStatus last)
    {
        var status = HealthStatus.Healthy;
        await using var caller = await CallerAsync();
        await using var service = await App.ServiceAsync(
            node.Endpoints, _name, options => options.DrainTime = TimeSpan.Zero, builder => builder.Services
                .AddSingleton<TimeProvider>(_clock).AddHealthChecks()
                .AddCheck("database", () => new HealthCheckResult(status), ["ready"]));
        await caller.ResolvesAsync(Query, service.Url);
        status = last;
        if (last is HealthStatus.Unhealthy)
        {
            await Wait.UntilAsync("the withdrawal", Wait.Usual, () =>
            {
                _clock.Advance(TimeSpan.FromMilliseconds(500));
                return caller.Logged("has no entry left") is [_];
            });
        }

        Assert.Equal([service.Url], await caller.ResolveAsync(Query));
        await service.Web.StopAsync();
        await CatchUpAsync(caller);

        Assert.Empty(await caller.ResolveAsync(Query));
        Assert.Empty(await _client.EntriesAsync(_name));
    }

    [Fact]
    public async Task A_stop_frees_only_its_own_address_and_only_until_that_registers_again()
    {
        await Task.WhenAll(_client.AddAsync(_name, 1), _client.AddAsync(_name, 2), _client.AddAsync(_name, 3));
        await using var caller = await CallerAsync();
        await CatchUpAsync(caller);
        foreach (var port in (int[])[1, 2])
        {
            await _client.PutAsync($"services/{_name}/{port}", $$"""{"Op":1,"Addr":"127.0.0.1:{{port}}"}""");
        }

        await caller.ResolvesAsync(Query, Entries.Url(3));
        await _client.AddAsync(_name, 2);
        await CatchUpAsync(caller);
        await _client.DeleteAsync(KeyRange.Prefix($"services/{_name}/"));
        await caller.LogsAsync("has no entry left");

        await caller.ResolvesAsync(Query, Entries.Url(2), Entries.Url(3));
    }

    [Fact]
    public async Task A_registration_ends_the_use_of_the_last_addresses()
    {
        await _client.AddAsync(_name, 1);
        await using var caller = await CallerAsync();
        await CatchUpAsync(caller);
        await _client.RemoveAsync(_name, 1);
        await CatchUpAsync(caller);

        await _client.AddAsync(_name, 2);
        await caller.ResolvesAsync(Query, Entries.Url(2));
        await _client.RemoveAsync(_name, 2);
        await CatchUpAsync(caller);

        Assert.Equal([Entries.Url(2)], await caller.ResolveAsync(Query));
    }

    [Theory]
    [InlineData("billing-NAME", """{"Addr":"127.0.0.1:1"}""")]
    [InlineData("billing-NAME", """{"Addr":"other:2","Urls":["http://other:2","https://127.0.0.1:1"]}""")]
    [InlineData("_grpc.billing-NAME", """{"Addr":"127.0.0.1:1"}""")]
    public async Task A_kept_address_is_dropped_for_good_when_another_service_takes_it(string other, string entry)
    {
        var key = $"services/{other.Replace("NAME", _name)}/a";
        await Task.WhenAll(_client.AddAsync(_name, 1), _client.AddAsync(_name, 2));
        await using var caller = await CallerAsync();
        await CatchUpAsync(caller);
        await _client.DeleteAsync(KeyRange.Prefix($"services/{_name}/"));
        await caller.LogsAsync("has no entry left");

        await _client.PutAsync(key, entry);
        await caller.ResolvesAsync(Query, Entries.Url(2));
        await _client.DeleteAsync(key);
        _clock.Advance(TimeSpan.FromMinutes(1));
        await CatchUpAsync(caller);

        Assert.Equal([Entries.Url(2)], await caller.ResolveAsync(Query));
    }

    [Fact]
    public async Task An_address_that_was_taken_before_the_last_entry_went_is_not_kept()
    {
        var other = SharedNode.NewName();
        await Task.WhenAll(_client.AddAsync(_name, 1), _client.AddAsync(_name, 2));
        await using var caller = await CallerAsync();
        await CatchUpAsync(caller);

        await _client.CommitAsync(new Transaction().Then(
            Step.Delete($"services/{_name}/1"), Step.Put($"services/{other}/1", Entries.Of(1))));
        await caller.ResolvesAsync(Query, Entries.Url(2));
        await _client.RemoveAsync(_name, 2);
        await CatchUpAsync(caller);

        Assert.Equal([Entries.Url(2)], await caller.ResolveAsync(Query));
    }

    [Fact]
    public async Task A_named_endpoint_loses_its_address_to_another_service_but_not_to_its_own()
    {
        var endpoint = $"_grpc.{_name}";
        await Task.WhenAll(_client.AddAsync(endpoint, 1), _client.AddAsync(endpoint, 2));
        await using var caller = await CallerAsync();
        await CatchUpAsync(caller);
        await _client.DeleteAsync(KeyRange.Prefix($"services/{endpoint}/"));
        await caller.LogsAsync("has no entry left");

        await _client.AddAsync(_name, 1);
        await _client.AddAsync(SharedNode.NewName(), 2);

        await caller.ResolvesAsync($"http://{endpoint}", Entries.Url(1));
    }

    [Fact]
    public async Task Names_that_shared_an_address_go_and_return_one_by_one_without_dropping_it()
    {
        string[] others = [SharedNode.NewName(), SharedNode.NewName()];
        await Task.WhenAll(_client.AddAsync(others[0], 1), _client.AddAsync(_name, 1));
        await using var caller = await CallerAsync();
        await CatchUpAsync(caller);
        await _client.AddAsync(others[1], 1);
        await CatchUpAsync(caller);

        foreach (var name in (string[])[others[1], _name, others[0]])
        {
            await _client.RemoveAsync(name, 1);
            await CatchUpAsync(caller);
        }

        await Task.WhenAll(others.Select(name => _client.AddAsync(name, 1)));
        await CatchUpAsync(caller);

        Assert.Equal([Entries.Url(1)], await caller.ResolveAsync(Query));
    }

    [Fact]
    public async Task No_list_shows_a_part_of_a_transaction()
    {
        Task WriteAsync(int port) => _client.CommitAsync(new Transaction().Then(
            Step.Put($"services/{_name}/a", Entries.Of(port)), Step.Put($"services/{_name}/b", Entries.Of(port + 1))));
        await WriteAsync(2);
        await using var caller = await CallerAsync();
        await caller.ResolvesAsync(Query, Entries.Url(2), Entries.Url(3));
        var writing = Task.Run(async () =>
        {
            for (var port = 4; port <= 100; port += 2)
            {
                await WriteAsync(port);
            }
        });

        while (!writing.IsCompleted)
        {
            var ports = (await caller.ResolveAsync(Query)).Select(url => new Uri(url).Port).Order().ToArray();
            Assert.True(ports is [var even, var odd] && even % 2 == 0 && odd == even + 1);
            await Task.Yield();
        }

        await writing;
        await caller.ResolvesAsync(Query, Entries.Url(100), Entries.Url(101));
    }

    [Fact]
    public async Task YARP_calls_a_new_instance_after_Microsofts_resolver_has_dropped_the_idle_query()
    {
        var witness = new Witness();
        await using var first = await App.ServiceAsync(node.Endpoints, _name);
        await first.LogsAsync("Registered");
        await using var gateway = await App.GatewayAsync(node.Endpoints, _name, builder => builder.Services
            .AddSingleton<TimeProvider>(_clock).AddSingleton<IServiceEndpointProviderFactory>(witness));
        Assert.Equal(first.Url, await App.Plain.GetStringAsync($"{gateway.Url}/who"));
        await AdvanceUntilAsync(() => Task.FromResult(witness.IsDisposed));

        await using var second = await App.ServiceAsync(node.Endpoints, _name);

        await Wait.UntilAsync("a call of the new instance", Wait.Usual, async () =>
            await App.Plain.GetStringAsync($"{gateway.Url}/who") == second.Url);
    }

    private Task<App> CallerAsync() => App.CallerAsync(
        node.Endpoints, [_name, _marker], builder => builder.Services.AddSingleton<TimeProvider>(_clock));

    private async Task<IChangeToken> TokenAsync(App caller) =>
        (await caller.Get<ServiceEndpointResolver>().GetEndpointsAsync(Query, default)).ChangeToken;

    /// <summary>
    /// Waits until the caller has handled all earlier writes. The second round begins after the first has ended.
    /// </summary>
    private async Task CatchUpAsync(App caller)
    {
        for (var round = 0; round < 2; round++)
        {
            _markers++;
            await _client.PutAsync($"services/{_marker}/a", Entries.Of(_markers));
            await caller.ResolvesAsync($"http://{_marker}", Entries.Url(_markers));
        }
    }

    private Task AdvanceUntilAsync(Func<Task<bool>> holds) => Wait.UntilAsync("a timer", Wait.Usual, () =>
    {
        _clock.Advance(TimeSpan.FromSeconds(10));
        return holds();
    });

    /// <summary>A provider without endpoints, which shows when the resolver disposes a query's providers.</summary>
    private sealed class Witness : IServiceEndpointProviderFactory, IServiceEndpointProvider
    {
        private volatile bool _isDisposed;

        public bool IsDisposed => _isDisposed;

        public bool TryCreateProvider(
            ServiceEndpointQuery query, [NotNullWhen(true)] out IServiceEndpointProvider? provider)
        {
            provider = this;
            return true;
        }

        public ValueTask PopulateAsync(IServiceEndpointBuilder endpoints, CancellationToken cancellationToken) =>
            default;

        public ValueTask DisposeAsync()
        {
            _isDisposed = true;
            return default;
        }
    }
}
