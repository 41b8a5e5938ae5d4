using System.Collections.Concurrent;
using System.Diagnostics;
using Kvorum.Embedding.Tests.Running;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using OpenTelemetry;
using OpenTelemetry.Trace;

namespace Kvorum.Embedding.Tests;

/// <summary>An embedded node's spans, as OpenTelemetry's SDK in the same program sees them.</summary>
public sealed class TracingTests
{
    private readonly ConcurrentQueue<Activity> _spans = [];

    [Fact]
    public async Task Concurrent_writes_on_every_node_each_get_the_stages_of_their_own_entry()
    {
        await using var programs = new ProgramSet(3);
        foreach (var program in (int[])[1, 2, 3])
        {
            await programs.StartAsync(program);
        }

        var leader = $"p{await programs.LeaderAsync()}";
        using var tracing = Trace("Kvorum.*");

        var results = await Task.WhenAll(Enumerable.Range(0, 150).Select(n =>
            programs.Kvorum(1 + (n % 3)).ProposeAsync(NewPut(), Until.Patience, Until.Cancel)));

        var writes = _spans.Where(span => span.Parent is null)
            .Select(call => (Call: call, Replicate: Child(call, "replicate"), Apply: Child(call, "apply")))
            .OrderBy(write => write.Apply.GetTagItem("kvorum.revision")).ToList();
        Assert.Equal(
            results.Select(result => result.Revision).Order().Cast<object>(),
            writes.Select(write => write.Apply.GetTagItem("kvorum.revision")));
        var indexes = writes.ConvertAll(write => write.Replicate.GetTagItem("kvorum.raft.index"));
        Assert.Equal(indexes.Distinct().Order(), indexes);
        Assert.Contains(_spans, span => span.DisplayName == "sync");
        Assert.All(writes, write =>
        {
            Assert.Equal(("Put", "kvorum"), (write.Call.DisplayName, write.Call.GetTagItem("db.system.name")));
            var isOnLeader = leader.Equals(write.Call.GetTagItem("kvorum.node"));
            var peer = Child(write.Replicate, isOnLeader ? "append" : "forward").GetTagItem("kvorum.peer");
            Assert.Equal(!isOnLeader, leader.Equals(peer));
        });
    }

    [Fact]
    public async Task A_write_without_a_leader_fails_in_the_queue()
    {
        await using var programs = new ProgramSet(3);
        await programs.StartAsync(1);
        using var tracing = Trace("Kvorum.*");

        await Assert.ThrowsAsync<NoLeaderException>(() =>
            programs.Kvorum(1).ProposeAsync(NewPut(), TimeSpan.FromMilliseconds(50), Until.Cancel));

        Assert.Equal(["queue", "Put"], _spans.Select(span => span.DisplayName));
        Assert.All(_spans, span => Assert.Equal(
            (ActivityStatusCode.Error, "Kvorum.Node.NoLeaderException"), (span.Status, span.GetTagItem("error.type"))));
    }

    [Theory]
    [InlineData("Kvorum.*", null)]
    [InlineData("Microsoft.AspNetCore", "Microsoft.AspNetCore")]
    public async Task Requests_are_traced_whether_or_not_the_program_traces_its_web_server(
        string otherSource, string? parentSource)
    {
        await using var programs = new ProgramSet(1);
        var builder = ProgramSet.NewBuilder();
        builder.Services.AddSingleton<ILoggerProvider, EnabledLog>();
        builder.AddKvorum(options => programs.Configure(1, options));
        var app = builder.Build();
        app.MapKvorum().AllowAnonymous();
        app.MapGet("/colour", (IKvorum kvorum) => kvorum.GetTextAsync("colour"));
        await programs.StartAsync(1, app);
        await programs.LeaderAsync();
        using var tracing = Trace("Kvorum.*", otherSource);

        await programs.SendAsync(HttpMethod.Put, 1, "/kvorum/v1/kv/colour", "red");
        Assert.Equal((200, "red"), await programs.GetAsync(1, "/colour"));

        var request = Assert.Single(_spans, span => span.DisplayName == "PUT /v1/kv/{key}");
        var read = Assert.Single(_spans, span => span.DisplayName == "Range");
        Assert.All([request, read], span => Assert.Equal(
            (parentSource, parentSource is null), (span.Parent?.Source.Name, span.ParentSpanId == default)));
        Assert.Equal(parentSource is null ? ActivityKind.Server : ActivityKind.Internal, request.Kind);
        Assert.Equal("Ok", Child(request, "apply").GetTagItem("kvorum.result"));
    }

    private static Put NewPut() => new("colour"u8.ToArray(), "red"u8.ToArray());

    private Activity Child(Activity parent, string name) =>
        _spans.First(span => span.ParentSpanId == parent.SpanId && span.DisplayName == name);

    private TracerProvider Trace(params string[] sources) =>
        Sdk.CreateTracerProviderBuilder().AddSource(sources).AddProcessor(new Collector(_spans)).Build();

    private sealed class Collector(ConcurrentQueue<Activity> spans) : BaseProcessor<Activity>
    {
        public override void OnEnd(Activity data) => spans.Enqueue(data);
    }

    /// <summary>While a log is enabled, ASP.NET Core starts an activity for each request.</summary>
    private sealed class EnabledLog : ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => NullLogger.Instance.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
        }

        public void Dispose()
        {
        }
    }
}
