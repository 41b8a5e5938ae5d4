using System.Collections.Concurrent;
using System.Security.Cryptography;
using Kvorum.Client;
using Kvorum.Embedding.Tests.Running;
using Kvorum.Node;
using Kvorum.RocksDb;
using Kvorum.Server;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Kvorum.Embedding.Tests;

/// <summary>An embedded node has a server's engines, and looks after itself as a server does.</summary>
public sealed class EmbeddedUpkeepTests
{
    private const int QuotaBytes = 1 << 20;

    private static readonly byte[] Value = RandomNumberGenerator.GetBytes(QuotaBytes / 32);
    private static readonly PutOptions Patient = new() { Timeout = Until.Patience };

    private static CancellationToken Cancel => Until.Cancel;

    [Fact]
    public async Task History_is_trimmed_at_the_quota()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1, options => options.EngineBytesMax = QuotaBytes);
        var client = await programs.FinalizedClientAsync(1);
        var first = await client.PutAsync("one", Value, Patient, Cancel);

        for (var i = 0; i < 64; i++)
        {
            await client.PutAsync("one", Value, Patient, Cancel);
        }

        await Assert.ThrowsAsync<KvorumCompactedException>(
            () => client.GetAsync("one", new() { AtRevision = first }, Cancel));
        Assert.Empty(await client.ListAlarmsAsync(cancellationToken: Cancel));
    }

    [Fact]
    public async Task The_space_alarm_ends_by_itself_after_a_delete()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1, options => options.EngineBytesMax = QuotaBytes);
        var client = await programs.FinalizedClientAsync(1);
        await Assert.ThrowsAsync<KvorumRefusedException>(async () =>
        {
            for (var i = 0; i < 64; i++)
            {
                await client.PutAsync($"many/{i}", Value, Patient, Cancel);
            }
        });
        await Until.TrueAsync("the alarm is raised", async () => await AlarmsAsync() == 1);

        await client.DeleteAsync(KeyRange.Prefix("many/"), Patient, Cancel);

        await Until.TrueAsync("the alarm ends", async () => await AlarmsAsync() == 0);
        await client.PutAsync("again", Value, Patient, Cancel);

        async Task<int> AlarmsAsync() => (await client.ListAlarmsAsync(cancellationToken: Cancel)).Count;
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Usage_over_several_steps_equals_the_use_of_a_quota_that_binds_the_host_too(bool usesRocksDb)
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1, options => _ = usesRocksDb ? options.UseRocksDb() : options);
        var client = await programs.FinalizedClientAsync(1);
        foreach (var batch in Enumerable.Range(0, 5_000).Chunk(125))
        {
            var puts = batch.Select(i => Step.Put($"a/{i % 2}/{i:D4}", i == 0 ? Value : "v"u8.ToArray()));
            await client.CommitAsync(new Transaction().Then([.. puts]), cancellationToken: Cancel);
        }

        await client.DeleteAsync("a/1/0001", Patient, Cancel);
        await client.Quotas.SetPrefixAsync("a/", new() { Keys = 4_999 }, Cancel);

        var usage = await client.Quotas.GetUsageAsync("a/", cancellationToken: Cancel);
        Assert.Equal(new("a/", (4_999 * 9) - 1 + Value.Length, 4_999, new() { Keys = 4_999 }), usage.Total);
        Assert.Equal(["a/0/ 2500", "a/1/ 2499"], usage.Largest.Select(one => $"{one.Prefix} {one.Keys}"));
        Assert.Equal([usage.Total], (await client.Quotas.ListAsync(Cancel)).Prefixes);
        Assert.Single((await client.Quotas.GetLoadAsync(Cancel)).Nodes);
        await Assert.ThrowsAsync<QuotaExceededException>(
            () => programs.Kvorum(1).PutTextAsync("a/more", "v", Cancel));
    }

    [Fact]
    public async Task The_node_with_the_highest_priority_takes_over()
    {
        await using var programs = new ProgramSet(3);
        await programs.StartAllAsync();
        await programs.FinalizedClientAsync(1);
        var preferred = (await programs.LeaderAsync() % 3) + 1;
        await programs.StopAsync(preferred);
        await programs.LeaderAsync();

        await programs.StartAsync(preferred, options => options.LeaderPriority = 50);

        await Until.TrueAsync("it leads", () => programs.Kvorum(preferred).Status.Role is NodeRole.Leader);
    }

    [Fact]
    public async Task A_node_moves_to_RocksDB_keeps_its_data_and_refuses_to_start_without_it()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1);
        await programs.Client(1).PutAsync("before", "memory", Patient, Cancel);
        await programs.StopAsync(1);
        await programs.StartAsync(1, options => options.UseRocksDb());
        await programs.Client(1).PutAsync("after", "rocksdb", Patient, Cancel);
        await programs.StopAsync(1);

        var refused = await Assert.ThrowsAsync<OptionsValidationException>(() => programs.StartAsync(1));
        await programs.StartAsync(1, options => options.UseRocksDb());

        Assert.Contains("UseRocksDb()", refused.Message, StringComparison.Ordinal);
        Assert.NotEmpty(Directory.GetFiles(Path.Combine(programs.DataPath, "p1", "engine"), "MANIFEST-*"));
        Assert.Equal("memory", await programs.Kvorum(1).GetTextAsync("before", Cancel));
        Assert.Equal("rocksdb", await programs.Kvorum(1).GetTextAsync("after", Cancel));
    }

    [Fact]
    public async Task RocksDB_is_closed_when_a_program_blocks_on_its_stop_after_one_of_several_reads()
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1, options => options.UseRocksDb());
        await programs.Client(1).PutAsync("key", "kept", Patient, Cancel);

        await Wait.UntilAsync("a restart on the thread of a read", Wait.Usual, ReadAndRestartAsync);

        Assert.Equal("kept", await programs.Kvorum(1).GetTextAsync("key", Cancel));

        // A read that has already ended continues on the caller's thread, which holds no view.
        Task<bool> ReadAndRestartAsync()
        {
            var caller = Thread.CurrentThread;
            Task[] reads = [.. Enumerable.Range(0, 8).Select(_ => programs.Kvorum(1).GetTextAsync("key", Cancel))];
            return reads[0].ContinueWith(
                _ => Thread.CurrentThread != caller && Task.Run(RestartAsync, Cancel).Wait(Timeout.Infinite, Cancel),
                Cancel, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        }

        async Task RestartAsync()
        {
            await programs.StopAsync(1);
            await programs.StartAsync(1, options => options.UseRocksDb());
        }
    }

    [Fact]
    public async Task A_new_node_logs_neither_its_name_twice_nor_a_word_about_older_builds()
    {
        await using var programs = new ProgramSet(1);
        using var log = new Lines();
        var builder = ProgramSet.NewBuilder();
        builder.Logging.AddProvider(log);
        builder.AddKvorum(options => options.DataPath = Path.Combine(programs.DataPath, "node"));
        await programs.StartAsync(1, builder.Build());

        await programs.FinalizedClientAsync(1);
        await programs.StopAsync(1);

        Assert.Contains(log.All, line => line.StartsWith("Starting node", StringComparison.Ordinal));
        Assert.DoesNotMatch("(?i)node node|older builds", string.Join('\n', log.All));
    }

    private sealed class Lines : ILoggerProvider, ILogger
    {
        public ConcurrentQueue<string> All { get; } = new();

        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => All.Enqueue(formatter(state, exception));

        public void Dispose() => All.Clear();
    }
}
