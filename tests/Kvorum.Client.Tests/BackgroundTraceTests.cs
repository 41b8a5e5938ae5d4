using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Primitives;

namespace Kvorum.Client.Tests;

/// <summary>Background work leaves the trace of the caller that happened to start it.</summary>
[Collection(ClusterCollection.Name)]
public sealed class BackgroundTraceTests(ClusterFixture nodes)
{
    private readonly string _name = $"trace-{Guid.NewGuid():N}";

    [Fact]
    public async Task Only_a_counters_first_batch_is_in_the_first_callers_trace()
    {
        using var link = new FrozenLink((await nodes.Cluster.LeaderAsync()).ClientUrl);
        using var client = new KvorumClient(nodes.Client.Options with { Endpoints = [link.Url] });
        var counter = new DistributedCounter(client, _name);
        using var caller = new Activity("caller").Start();
        var calls = new ConcurrentQueue<string>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "Kvorum.Client",
            Sample = (ref span) =>
                span.Parent.TraceId == caller.TraceId ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
            ActivityStarted = span => calls.Enqueue(span.DisplayName),
        };
        ActivitySource.AddActivityListener(listener);
        link.Freeze();

        var additions = Task.WhenAll(counter.AddAsync(), counter.AddAsync());
        link.Thaw();

        Assert.Equal(3, (await additions).Sum());
        Assert.Single(calls, "Txn");
    }

    [Fact]
    public async Task Settings_and_dictionaries_follow_changes_outside_the_trace_that_opened_them()
    {
        using var caller = new Activity("caller").Start();
        using var settings = new ConfigurationManager();
        settings.AddKvorum(nodes.Client.Options, _name);
        var serializer = new TracedSerializer();
        await using var copy = await DistributedDictionary<string>.OpenAsync(nodes.Client, _name, serializer);
        var reload = new TaskCompletionSource<Activity?>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var listening = ChangeToken.OnChange(
            ((IConfiguration)settings).GetReloadToken, () => reload.TrySetResult(Activity.Current));

        await nodes.Client.PutAsync($"{_name}/colour", "red");

        Assert.Null(await reload.Task.WaitAsync(Wait.Usual));
        Assert.Null(await serializer.Read.Task.WaitAsync(Wait.Usual));
    }

    private sealed class TracedSerializer : IValueSerializer<string>
    {
        public TaskCompletionSource<Activity?> Read { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Bytes Serialize(string value) => value;

        public string Deserialize(Bytes bytes)
        {
            Read.TrySetResult(Activity.Current);
            return "";
        }
    }
}
