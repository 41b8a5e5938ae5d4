using System.Threading.Channels;
using Kvorum.Embedding.Tests.Running;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server;
using Kvorum.Server.Hosting.Embedding;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Embedding.Tests;

/// <summary>An application's code that blocks after a call to its node holds up no other caller.</summary>
public sealed class CallerIsolationTests
{
    private static readonly WatchOptions Key = new("key"u8.ToArray(), default, StartRevision: 0);

    private static CancellationToken Cancel => Until.Cancel;

    [Fact]
    public async Task A_caller_may_block_on_another_call_of_the_same_batch()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAllAsync();
        var kv = programs.Kvorum(1);
        Func<Task>[] calls =
        [
            () => kv.GetTextAsync("key", Cancel),
            () => kv.PutTextAsync("key", "value", Cancel),
            () => kv.FindLeaseAsync(1, withKeys: false, Until.Patience, Cancel),
        ];

        foreach (var call in calls.SelectMany(one => Enumerable.Repeat(one, 20)))
        {
            Assert.True(await Task.Run(() => BlockAsync(call), Cancel));
        }

        static async Task<bool> BlockAsync(Func<Task> call)
        {
            Task[] batch = [call(), call(), call()];
            await batch[0];
            return Task.WaitAll(batch, Until.Patience);
        }
    }

    [Fact]
    public async Task Every_call_that_waits_resumes_its_caller_apart_but_those_of_the_server_do_not()
    {
        await using var programs = new ProgramSet(2);
        var app = await programs.StartAsync(1); // Without a quorum, calls wait.
        var kv = programs.Kvorum(1);
        var server = app.Services.GetRequiredKeyedService<EmbeddedNode>("").Server?.Context.Gate.ForServer();
        using var end = new CancellationTokenSource();
        var (key, time, token) = (Key.Key.ToArray(), Until.Patience, end.Token);
        Task[] calls =
        [
            kv.ProposeAsync(new Put(key, key), time, token),
            kv.ReadAsync(new RangeQuery(key, default), Consistency.Linearizable, time, token),
            kv.ReadAsync(new Txn([], [], []), Consistency.Linearizable, time, token),
            kv.FindLeaseAsync(1, withKeys: true, time, token), kv.FinalizeUpgradeAsync(time, token),
        ];
        var batched = server?.FindLeaseAsync(1, withKeys: true, time, token);
        await end.CancelAsync();

        Assert.All(calls, call => Assert.True(
            call.IsFaulted || call.CreationOptions.HasFlag(TaskCreationOptions.RunContinuationsAsynchronously)));
        Assert.Equal(TaskCreationOptions.None, batched?.CreationOptions);
        var cancelled = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => calls[1]);
        Assert.Equal(token, cancelled.CancellationToken);
    }

    [Fact]
    public async Task Middleware_and_the_callers_of_the_health_check_do_not_run_in_a_batch()
    {
        await using var programs = new ProgramSet(1);
        var stacks = Channel.CreateUnbounded<string>();
        var app = await programs.StartAsync(1, map: web =>
        {
            web.Use(async (http, next) =>
            {
                await next(http);
                stacks.Writer.TryWrite(Environment.StackTrace);
            });
            web.MapKvorum().AllowAnonymous();
        });
        await app.Services.WaitForKvorumAsync(Cancel);
        var health = app.Services.GetRequiredService<HealthCheckService>();

        for (var i = 0; i < 10; i++)
        {
            await programs.SendAsync(HttpMethod.Put, 1, "/kvorum/v1/kv/key", "value");
            Assert.DoesNotContain("CompletionBatcher", await stacks.Reader.ReadAsync(Cancel));
            Assert.DoesNotContain("CompletionBatcher", await Task.Run(StackAfterCheckAsync, Cancel));
        }

        async Task<string> StackAfterCheckAsync()
        {
            await health.CheckHealthAsync(Cancel);
            return Environment.StackTrace;
        }
    }

    [Fact]
    public async Task A_watch_callback_may_block_throw_or_call_the_node()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAllAsync();
        var kv = programs.Kvorum(1);
        using var release = new ManualResetEventSlim();
        var seen = Channel.CreateUnbounded<int>();
        using var blocked = kv.Watch(Key, _ => release.Wait(Until.Patience, Cancel));
        using var throwing = kv.Watch(Key, _ => throw new InvalidOperationException());
        using var calling = kv.Watch(Key, watcher =>
        {
            List<KeyEvent> events = [];
            watcher.Take(events);
            kv.PutTextAsync("other", "value", Cancel).Wait(Cancel);
            seen.Writer.TryWrite(events.Count);
        });

        await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => kv.PutTextAsync("key", "value", Cancel)));

        var count = 0;
        while (count < 10)
        {
            count += await seen.Reader.ReadAsync(Cancel).AsTask().WaitAsync(Wait.Usual, Cancel);
        }

        release.Set();
        Assert.Equal(10, count);
    }
}
