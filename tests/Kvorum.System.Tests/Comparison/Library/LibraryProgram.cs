using System.Collections.Concurrent;
using System.Text.Json;
using Kvorum.Client;

namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// <c>client FOLDER</c>: the .NET client of the comparison, with the library in that folder. It uses only the API of
/// 0.5, because the same compiled code is loaded with each release.
/// </summary>
internal sealed class LibraryProgram : IAsyncDisposable
{
    public const string Command = "client";

    private static readonly HttpClient Controls =
        new(new SocketsHttpHandler { UseProxy = false, PooledConnectionLifetime = TimeSpan.Zero });

    private readonly ConcurrentDictionary<int, KvorumClient> _clients = [];

    public static async Task<int> RunAsync()
    {
        Console.WriteLine(string.Join(',', LibraryCalls.All.Keys));
        var round = new LibraryProgram();

        // Reading the console blocks, so it must not take a thread of the pool.
        await Task.Factory.StartNew(ReadOrders, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        return 0;

        void ReadOrders()
        {
            while (Console.ReadLine() is { } line && JsonSerializer.Deserialize<Order>(line) is { } order)
            {
                var current = round;
                round = order.Action is Order.Close ? new LibraryProgram() : round;
                _ = Task.Run(() => order.Action switch
                {
                    Order.Establish => current.EstablishAsync(order),
                    Order.MakeCall => ReportAsync(order, Report.Call, () => current.CallAsync(order)),
                    Order.Watch => current.WatchAsync(order),
                    Order.Control => ControlAsync(order),
                    _ => current.DisposeAsync().AsTask(),
                });
            }
        }
    }

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(_clients.Values.Select(client => client.DisposeAsync().AsTask()));

    private static async Task ReportAsync(Order order, string part, Func<Task> run)
    {
        try
        {
            await run();
            Print(new(order.Id, part, OutcomeClass.Right, ""));
        }
        catch (Exception e)
        {
            var kind = e switch
            {
                KvorumClientException { IsSafeToRetry: true } => OutcomeClass.NoEffect,
                KvorumClientException or TimeoutException => OutcomeClass.Unknown,
                _ => OutcomeClass.Wrong,
            };
            Print(new(order.Id, part, kind, $"{e.GetType().Name}: {e.Message.ReplaceLineEndings(" ")}"));
        }
    }

    private static void Print(Report report) => Console.WriteLine(JsonSerializer.Serialize(report));

    /// <summary>Reports only a response, so a failure counts as late.</summary>
    private static async Task ControlAsync(Order order)
    {
        using var response = await Controls.GetAsync(new Uri($"{order.Endpoints[0]}/version"));
        Print(new(order.Id, Report.Control, OutcomeClass.Right, ""));
    }

    /// <summary>Reads a key's changes, which must have no gap, until it has the last value.</summary>
    private static async Task FollowAsync(IAsyncEnumerator<KeyChanges> watch, string last)
    {
        await using var _ = watch;
        long version = 0;
        while (await watch.MoveNextAsync())
        {
            foreach (var change in watch.Current.Changes)
            {
                LibraryCalls.Expect(version == 0 || change.Current.Version == version + 1);
                if (change.Current.Text == last)
                {
                    return;
                }

                version = change.Current.Version;
            }
        }

        throw new InvalidDataException("The watch has ended without an error.");
    }

    private static async Task HoldAsync(KvorumClient client, Order order)
    {
        var ttl = TimeSpan.FromSeconds(order.Shared.LockSeconds);
        var held = await new DistributedLock(client, $"{order.Key}/held", ttl).AcquireAsync();
        held.Lost.Register(() => Print(new(order.Id, Report.Lock, OutcomeClass.NoEffect, "the lock is lost")));
        await WatchAsync(Report.IdleWatch, order.Shared.IdleKey);
        await WatchAsync(Report.BusyWatch, order.Shared.BusyKey);

        async Task WatchAsync(string part, string key)
        {
            var watch = client.Watch(KeyRange.Of(key), new WatchOptions { TellsProgress = true }).GetAsyncEnumerator();
            await watch.MoveNextAsync(); // The node has confirmed the watch.
            _ = ReportAsync(order, part, () => FollowAsync(watch, order.Shared.LastValue));
        }
    }

    private KvorumClient ClientOf(Order order) => _clients.GetOrAdd(order.Id, _ => new(new KvorumClientOptions
    {
        Endpoints = [.. order.Endpoints.Select(url => new Uri(url))],
        User = order.User,
        Password = order.Password,
    }));

    private Task CallAsync(Order order) => LibraryCalls.All[order.Call](new(ClientOf(order), order));

    /// <summary>The client makes no other call, because a call that finds a member silent moves the watch.</summary>
    private async Task WatchAsync(Order order)
    {
        var options = new WatchOptions { FromRevision = order.Shared.Revision };
        await foreach (var batch in ClientOf(order).Watch(KeyRange.Of(order.Shared.IdleKey), options))
        {
            foreach (var change in batch.Changes)
            {
                Print(new(order.Id, change.Current.Text, OutcomeClass.Right, ""));
            }
        }
    }

    /// <summary>Repeats its steps, to outlast the timeouts of a busy machine.</summary>
    private async Task EstablishAsync(Order order)
    {
        var client = ClientOf(order);
        while (true)
        {
            try
            {
                await (order.Holds ? HoldAsync(client, order) : client.PutAsync(order.Key, "connected"));
                Print(new(order.Id, Report.Established, OutcomeClass.Right, ""));
                return;
            }
            catch (KvorumClientException e)
            {
                await Console.Error.WriteLineAsync(e.Message);
            }
        }
    }
}
