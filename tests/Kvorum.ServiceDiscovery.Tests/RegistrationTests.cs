using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>An entry stays while its instance runs, and goes before the instance does.</summary>
public sealed class RegistrationTests(SharedNode node)
{
    private readonly KvorumClient _client = node.Client;
    private readonly string _name = SharedNode.NewName();

    [Fact]
    public async Task An_entry_returns_after_a_deletion_a_revocation_a_changed_value_and_a_put_without_a_lease()
    {
        await using var service = await App.ServiceAsync(node.Endpoints, _name);
        var first = await _client.ListedAsync(_name);

        await _client.DeleteAsync(first.Key);
        var second = await _client.ListedAsync(_name, after: first);
        await _client.RevokeLeaseAsync(second.LeaseId);
        var third = await _client.ListedAsync(_name, after: second);
        var changed = await _client.PutAsync(first.Key, "x", new PutOptions { LeaseId = third.LeaseId });
        var fourth = await _client.ListedAsync(_name, after: third with { ModRevision = changed });
        var unleased = await _client.PutAsync(first.Key, first.Text);
        var fifth = await _client.ListedAsync(_name, after: fourth with { ModRevision = unleased });

        Assert.Equal(first.LeaseId, second.LeaseId);
        Assert.NotEqual(first.LeaseId, third.LeaseId);
        Assert.Equal(third.LeaseId, fifth.LeaseId);
        Assert.All([second, third, fourth, fifth], entry => Assert.Equal(first.Text, entry.Text));
    }

    [Fact]
    public async Task A_lease_that_only_the_client_has_lost_is_replaced_without_a_gap()
    {
        var clock = new FakeTimeProvider();
        var options = KvorumClientOptions.Parse(node.Endpoints) with { Time = clock };
        await using var service = await App.ServiceAsync(
            null, _name, entry => entry.Ttl = TimeSpan.FromMinutes(5),
            builder => builder.Services.AddKvorumClient(options));
        await service.LogsAsync("Registered");
        var first = await _client.ListedAsync(_name);

        clock.Advance(TimeSpan.FromMinutes(6));
        await service.LogsAsync("because its lease was lost");
        await Wait.UntilAsync(
            "the revocation", Wait.Usual, async () => await _client.FindLeaseAsync(first.LeaseId) is null);

        var second = await _client.ListedAsync(_name, after: first);
        Assert.Equal(first.CreateRevision, second.CreateRevision);
    }

    [Fact]
    public async Task An_instance_neither_overwrites_nor_withdraws_the_entry_of_its_successor()
    {
        Task<App> StartAsync() => App.ServiceAsync(node.Endpoints, _name, options => options.Urls.Add("http://a:80"));
        await using var first = await StartAsync();
        var original = await _client.ListedAsync(_name);
        await using (var second = await StartAsync())
        {
            await first.LogsAsync("has overwritten");
            Assert.Equal(2, (await _client.ListedAsync(_name)).Version);
        }

        await first.LogsAsync("because its key was deleted");
        Assert.Equal(original.LeaseId, (await _client.ListedAsync(_name)).LeaseId);
        await using var third = await StartAsync();
        await first.LogsAsync("has overwritten", times: 2);
        var successor = await _client.ListedAsync(_name);

        await first.Web.StopAsync();

        Assert.Equal(successor, await _client.ListedAsync(_name));
        Assert.Equal(2, first.Logged("Registered").Length);
    }

    [Fact]
    public async Task A_stopping_host_withdraws_all_names_and_then_serves_for_the_longest_drain_time()
    {
        var clock = new SteppedClock();
        await using var service = await App.ServiceAsync(
            node.Endpoints, _name, options => options.DrainTime = TimeSpan.FromSeconds(7), builder => builder.Services
                .AddSingleton<TimeProvider>(clock).AddKvorumRegistration($"_b.{_name}"));
        await service.LogsAsync("Registered", times: 2);

        var stopping = service.Web.StopAsync();
        await clock.WaitsForAsync(TimeSpan.FromSeconds(7));

        await _client.UnlistedAsync(_name);
        await _client.UnlistedAsync($"_b.{_name}");
        clock.Advance(TimeSpan.FromSeconds(6));
        Assert.Equal(service.Url, await App.Plain.GetStringAsync($"{service.Url}/who"));
        Assert.False(stopping.IsCompleted);
        clock.Advance(TimeSpan.FromSeconds(1));
        await stopping.WaitAsync(Wait.Usual);
    }

    [Fact]
    public async Task An_outage_prevents_no_stop_and_a_failed_withdrawal_is_reported()
    {
        using var link = new FrozenLink(node.Url);
        await using var service = await App.ServiceAsync($"Endpoints={link.Url};Timeout=600s", _name);
        await service.LogsAsync("Registered");
        link.Freeze();

        await service.Web.StopAsync().WaitAsync(Wait.Usual);

        Assert.Single(service.Logged("Could not withdraw"));
        Assert.Empty(service.Logged("Withdrew"));
    }

    [Fact]
    public async Task The_shutdown_timeout_ends_the_drain()
    {
        await using var service = await App.ServiceAsync(
            node.Endpoints, _name, options => options.DrainTime = TimeSpan.FromHours(1), builder => builder.Services
                .Configure<HostOptions>(host => host.ShutdownTimeout = TimeSpan.FromMilliseconds(300)));
        await service.LogsAsync("Registered");

        await service.Web.StopAsync().WaitAsync(Wait.Usual);

        await _client.UnlistedAsync(_name);
    }
}
