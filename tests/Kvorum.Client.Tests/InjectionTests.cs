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
}
