using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class InjectionTests(ClusterFixture nodes)
{
    [Fact]
    public async Task Collections_are_injected_by_name_and_the_only_one_of_a_type_also_without()
    {
        await nodes.Client.PutAsync("injected/prices/tea", "3");
        await using var services = new ServiceCollection().AddKvorumClient(nodes.Client.Options)
            .AddKvorumDictionary<int>("injected/prices").AddKvorumList<int>("injected/list")
            .AddKvorumSet<int>("injected/set").AddKvorumCounter("injected/a").AddKvorumCounter("injected/b")
            .BuildServiceProvider(new ServiceProviderOptions { ValidateOnBuild = true });

        var prices = services.GetRequiredService<DistributedDictionary<int>>();
        await services.GetRequiredService<DistributedList<int>>().AppendAsync(1);
        await services.GetRequiredService<DistributedSet<int>>().AddAsync(1);
        await services.GetRequiredKeyedService<DistributedCounter>("injected/b").AddAsync();

        Assert.Equal(3, prices["tea"]);
        Assert.Same(prices, services.GetRequiredKeyedService<DistributedDictionary<int>>("injected/prices"));
        Assert.Equal(4, await nodes.Client.CountAsync(KeyRange.Prefix("injected/")));
        var error = Assert.Throws<InvalidOperationException>(services.GetRequiredService<DistributedCounter>);
        Assert.Contains("found injected/a and injected/b", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Every_registration_uses_the_json_metadata_that_it_is_given()
    {
        var type = new JsonSerializerOptions(JsonSerializerOptions.Default)
        {
            PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseUpper,
        }.GetTypeInfo<Offer>();
        await using var services = new ServiceCollection().AddKvorumClient(nodes.Client.Options)
            .AddKvorumDictionary("metadata/d", type).AddKvorumList("metadata/l", type).AddKvorumSet("metadata/s", type)
            .AddKvorumQueue("metadata/q0", type).AddKvorumWorker<Offer, Handler>("metadata/q1", type)
            .AddKvorumWorker<Offer, Handler>("metadata/q2", type, options => options.ConcurrencyMax = 2)
            .BuildServiceProvider();
        var offer = new Offer("tea", 2);

        await services.GetRequiredService<DistributedDictionary<Offer>>().SetAsync("tea", offer);
        await services.GetRequiredService<DistributedList<Offer>>().AppendAsync(offer);
        await services.GetRequiredService<DistributedSet<Offer>>().AddAsync(offer);
        await Task.WhenAll(Enumerable.Range(0, 3).Select(
            i => services.GetRequiredKeyedService<DistributedQueue<Offer>>($"metadata/q{i}").EnqueueAsync(offer)));

        var stored = (await nodes.Client.ListAsync(KeyRange.Prefix("metadata/"))).Items;
        Assert.Equal(6, stored.Count(item => $"{item}".Contains("\"PRICE\":2", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Work_that_a_shutdown_interrupts_is_no_failed_attempt()
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddKvorumClient(nodes.Client.Options).AddKvorumQueue<int>("stopping", attemptsMax: 1);
        using var host = builder.Build();
        var queue = host.Services.GetRequiredService<DistributedQueue<int>>();
        await queue.EnqueueAsync([1, 2]);
        await (await queue.TakeAsync()).DisposeAsync();
        var interrupted = await queue.TakeAsync();

        host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
        await interrupted.DisposeAsync();

        await using var again = await queue.TakeAsync().WaitAsync(Wait.Usual);
        Assert.Equal((2, 1), (again.Value, again.Attempt));
        Assert.Equal(1, Assert.Single(await queue.ReadDeadLettersAsync().ToListAsync()).Value);
    }

    private sealed class Handler : IQueueHandler<Offer>
    {
        public Task HandleAsync(TakenItem<Offer> item, CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
