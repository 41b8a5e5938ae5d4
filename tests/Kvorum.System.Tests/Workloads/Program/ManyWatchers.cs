using System.Threading.Channels;
using Kvorum.Client;

namespace Kvorum.Workloads;

/// <summary>Many clients watch a setting, and each watcher must see every change of it.</summary>
/// <param name="fillsHistory">Whether root overwrites a few large values before and after the clients connect.</param>
internal sealed class ManyWatchers(Application application, bool fillsHistory) : OrdinaryWorkload(workers: 1)
{
    private const int Clients = 1_000;
    private const int WatchersPerClient = 2;
    private const int Watchers = Clients * WatchersPerClient;
    private const string Setting = $"{Application.Prefix}setting";

    /// <summary>These leave 1 MB of data, and about as much history as a node of 256 MiB can store.</summary>
    private const int Overwrites = 900, OverwrittenKeys = 10, OverwrittenBytes = 100_000;

    private readonly KvorumClient _writer = application.Connect();

    /// <summary>The revision of each event that any watcher receives.</summary>
    private readonly Channel<long> _received = Channel.CreateUnbounded<long>();

    public override async Task PrepareAsync()
    {
        // A disconnected watcher may never catch up, so nothing waits for it.
        _ = application.Failures.First.ContinueWith(
            first => _received.Writer.TryComplete(new IOException(first.Result)), TaskScheduler.Default);

        await FillHistoryAsync();
        await Parallel.ForAsync(0, Clients, Concurrently(8), async (_, _) => await ConnectAsync());
        await FillHistoryAsync();
    }

    protected override async Task<int> StepAsync(int worker)
    {
        var revision = await _writer.PutAsync(Setting, "changed");
        for (var i = 0; i < Watchers; i++)
        {
            Expect("The revision of an event", revision, await _received.Reader.ReadAsync());
        }

        return Watchers;
    }

    private async Task FillHistoryAsync()
    {
        if (!fillsHistory)
        {
            return;
        }

        using var root = application.ConnectAsRoot();
        var value = RandomBytes(OverwrittenBytes, seed: 0);
        for (var i = 0; i < Overwrites; i++)
        {
            await root.PutAsync($"reports/{i % OverwrittenKeys}", value);
        }
    }

    /// <summary>The client stays connected until the process ends.</summary>
    private async Task ConnectAsync()
    {
        var client = application.Connect();
        for (var i = 0; i < WatchersPerClient; i++)
        {
            var watch = client.Watch(KeyRange.Of(Setting), new WatchOptions { TellsProgress = true });
            var batches = watch.GetAsyncEnumerator();
            var confirmed = batches.MoveNextAsync().AsTask();
            await await Task.WhenAny(confirmed, _received.Reader.Completion);
            _ = ReceiveAsync(batches);
        }
    }

    private async Task ReceiveAsync(IAsyncEnumerator<KeyChanges> batches)
    {
        try
        {
            var last = 0L;
            while (await batches.MoveNextAsync())
            {
                foreach (var change in batches.Current.Changes)
                {
                    Expect($"Revision {change.Revision} is new to its watcher", true, change.Revision > last);
                    last = change.Revision;
                    _received.Writer.TryWrite(last);
                }
            }

            application.Failures.Add("A watch ended.");
        }
        catch (Exception e)
        {
            application.Failures.Add($"A watch failed: {e.Message}");
        }
    }
}
