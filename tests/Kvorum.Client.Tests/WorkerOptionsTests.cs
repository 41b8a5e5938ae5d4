using System.Globalization;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client.Tests;

/// <summary>The parts of a worker that need no node: its options, and the items for unit tests.</summary>
public sealed class WorkerOptionsTests
{
    private const string NoNode = "http://127.0.0.1:1";

    [Theory]
    [InlineData("ConcurrencyMax", "0")]
    [InlineData("ConcurrencyMax", "1001")]
    [InlineData("AttemptsMax", "0")]
    [InlineData("AttemptsMax", "many")]
    [InlineData("RetryDelay", "00:00:00.999")]
    [InlineData("RetryDelay", "00:05:01")]
    [InlineData("RetryDelay", "5s")]
    [InlineData("RetryDelayMax", "00:00:00")]
    [InlineData("RetryDelayMax", "00:05:01")]
    [InlineData("JobTimeout", "00:00:00")]
    [InlineData("JobTimeout", "1")]
    [InlineData("Ttl", "30")]
    public async Task A_wrong_value_fails_the_start_with_its_name(string name, string value)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddKvorumClient(NoNode)
            .AddKvorumWorker<int, Handler>("jobs", options => builder.Configuration.Bind("Jobs", options));
        builder.Configuration.AddInMemoryCollection([new($"Jobs:{name}", value)]);
        using var host = builder.Build();

        var error = await Assert.ThrowsAnyAsync<Exception>(() => host.StartAsync());

        Assert.Matches($"Worker 'jobs': {name}: expected|'Jobs:{name}'", error.Message);
    }

    [Theory]
    [InlineData(null, 300, "2 4 8 300")]
    [InlineData(null, 1, "1 1 1 1")]
    [InlineData(10, 30, "10 20 30 30")]
    public void Delays_double_up_to_their_limit(int? first, int max, string expected)
    {
        var second = TimeSpan.FromSeconds(1);
        var options = new QueueWorkerOptions { RetryDelay = first * second, RetryDelayMax = max * second };
        options.Validate();

        Assert.Equal(expected, string.Join(' ', Delays(options, [2, 3, 4, 100_000])));
    }

    [Theory]
    [InlineData("docs/guide/collections.md")]
    [InlineData("samples/ShopJobs/Program.cs")]
    public void The_examples_outlast_an_outage_of_an_hour(string file)
    {
        var limits = Regex.Matches(Repository.Read(file), @"ttemptsMax(?: =|:) (\d+)")
            .Select(match => int.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture));

        Assert.True(Delays(options: null, Enumerable.Range(2, limits.Min() - 2)).Sum() > 3600);
    }

    [Fact]
    public async Task A_handler_is_tested_without_a_node()
    {
        await using var item = TakenItem.ForTest(7, attempt: 3);
        await using var lost = TakenItem.ForTest(8, lost: new CancellationToken(canceled: true));

        await new Handler().HandleAsync(item, default);

        await Assert.ThrowsAsync<KvorumLockLostException>(() => item.CompleteAsync());
        await Assert.ThrowsAsync<KvorumLockLostException>(() => lost.CompleteAsync());
        await Assert.ThrowsAsync<InvalidOperationException>(() => item.PutAsync("key", "value"));
        Assert.Equal((7, 3, true, false), (item.Value, item.Attempt, item.IsCompleted, lost.IsCompleted));
    }

    private static double[] Delays(QueueWorkerOptions? options, IEnumerable<int> attempts)
    {
        using var client = new KvorumClient(NoNode);
        var writer = new QueueWriter(client, new QueueKeys("jobs"), options);
        return [.. attempts.Select(attempt => writer.DelayAfter(attempt).TotalSeconds)];
    }

    private sealed class Handler : IQueueHandler<int>
    {
        public Task HandleAsync(TakenItem<int> item, CancellationToken cancellationToken) =>
            item.CompleteAsync([Step.Put("result", "done")], cancellationToken);
    }
}
