using System.Globalization;

namespace Kvorum.Client.Tests;

/// <summary>
/// Three participants under faults, and the checks afterwards. Two have leases of an hour, so whatever they leave
/// behind stays, and blocks the others. The third is replaced at random: by turns it has such leases and is disposed,
/// or has short ones and crashes.
/// </summary>
internal sealed class CampaignRun : IDisposable
{
    private const int ThinBytesPerSecond = 625_000;

    /// <summary>Short leases and the queue's delays must run out, also on a busy machine.</summary>
    private static readonly TimeSpan Patience = 4 * Wait.Usual;

    private readonly ClusterNode _node;
    private readonly CampaignLedger _ledger;
    private readonly Random _chance;
    private readonly KvorumClient _judge;
    private readonly CampaignParticipant[] _lasting;
    private CampaignParticipant _brief;
    private int _replacements;

    public CampaignRun(ClusterNode node, CampaignLedger ledger, Random chance)
    {
        (_node, _ledger, _chance) = (node, ledger, chance);
        _judge = new KvorumClient($"Endpoints={node.ClientUrl};Timeout=60s;PingInterval=30s");
        _lasting = [Join(TimeSpan.FromHours(1)), Join(TimeSpan.FromHours(1))];
        _brief = Join(TimeSpan.FromHours(1));
    }

    private enum Fault
    {
        LostResponses,
        BlackHole,
        Delay,
        ThinLink,
        Compaction,
        FullQuota,
        Disposal,
    }

    /// <param name="rounds">Each has every fault once.</param>
    public async Task RunAsync(int rounds)
    {
        for (var round = 0; round < rounds; round++)
        {
            await RequireProgressAsync();
            var faults = Enum.GetValues<Fault>();
            _chance.Shuffle(faults);
            foreach (var pair in faults.Chunk(2))
            {
                await Task.WhenAll(pair.Select(fault => InjectAsync(fault, new Random(_chance.Next()))).ToList());
            }
        }

        await _brief.DisposeClientAsync();
        await RequireProgressAsync();
        await Task.WhenAll(_lasting.Select(participant => participant.StopAsync()));
        await Task.WhenAll(DrainQueueAsync(), RequireLargeReadAsync());
        await CheckCollectionsAsync();
        await RequireNothingLeftAsync();
        await Task.WhenAll(_lasting.Select(participant => participant.DisposeClientAsync()));
    }

    public void Dispose()
    {
        Array.ForEach([.. _lasting, _brief], participant => participant.Dispose());
        _judge.Dispose();
    }

    private CampaignParticipant Join(TimeSpan ttl) =>
        new(_node.ClientUrl, ttl, _judge, _ledger, new Random(_chance.Next()));

    private Task RequireProgressAsync() =>
        Task.WhenAll(_lasting.Select(participant => participant.RequireProgressAsync(Patience)));

    private async Task InjectAsync(Fault fault, Random chance)
    {
        var link = _lasting[chance.Next(_lasting.Length)].Link;
        var lasts = TimeSpan.FromMilliseconds(chance.Next(300, 3_000)); // On both sides of the clients' timeout.
        switch (fault)
        {
            case Fault.LostResponses or Fault.BlackHole:
                (fault is Fault.BlackHole ? (Action)link.Freeze : link.DropResponses)();
                await Task.Delay(lasts);
                link.Reset();
                break;
            case Fault.Delay:
                link.Delay = TimeSpan.FromMilliseconds(chance.Next(10, 60));
                await Task.Delay(lasts);
                link.Delay = TimeSpan.Zero;
                break;
            case Fault.ThinLink:
                link.BytesPerSecond = ThinBytesPerSecond / chance.Next(1, 50);
                await Task.Delay(lasts);
                link.BytesPerSecond = null;
                break;
            case Fault.Compaction:
                for (var i = 0; i < 5; i++)
                {
                    await _judge.CompactAsync(await _judge.PutAsync("tick", ""));
                    await Task.Delay(lasts / 5);
                }

                break;
            case Fault.FullQuota:
                await _judge.Quotas.SetPrefixAsync("c/", new PrefixLimits { Keys = 1, Bytes = 1 });
                await Task.Delay(lasts / 2);
                await _judge.Quotas.RemovePrefixAsync("c/");
                break;
            default:
                await Task.Delay(lasts / 2);
                await _brief.DisposeClientAsync();
                _brief.Dispose();
                _brief = Join(++_replacements % 2 == 0 ? TimeSpan.FromHours(1) : TimeSpan.FromSeconds(2));
                break;
        }
    }

    /// <summary>Repeats a call that a busy machine can make miss its timeout.</summary>
    private static Task EventuallyAsync(string what, Func<CancellationToken, Task> call) =>
        Wait.UntilAsync(what, Patience, async () =>
        {
            using var limit = new CancellationTokenSource(Patience);
            return await Record.ExceptionAsync(() => call(limit.Token)) is null;
        });

    private async Task DrainQueueAsync()
    {
        var (jobs, chance) = (new DistributedQueue<long>(_judge, "c/jobs"), new Random(0));
        using var stop = new CancellationTokenSource();
        var consuming = Task.Run(async () =>
        {
            while (!stop.IsCancellationRequested)
            {
                await Record.ExceptionAsync(() => _lasting[0].Collections.TakeAsync(chance, stop.Token));
            }
        });
        try
        {
            await Wait.UntilAsync(
                "an empty queue", Patience, async () => await jobs.CountAsync() == 0, TimeSpan.FromMilliseconds(200));
        }
        finally
        {
            await stop.CancelAsync();
        }

        await consuming.WaitAsync(Patience);
    }

    /// <summary>The transfer takes longer than the client's timeout.</summary>
    private async Task RequireLargeReadAsync()
    {
        for (var i = 0; i < 3; i++)
        {
            await _judge.PutAsync($"large/{i}", new byte[600_000]);
        }

        _lasting[1].Link.BytesPerSecond = ThinBytesPerSecond;
        await EventuallyAsync("a scan at 5 Mbit/s", async cancel => Assert.Equal(
            3, await _lasting[1].Client.ScanAsync(KeyRange.Prefix("large/"), cancel).CountAsync(cancel)));
        _lasting[1].Link.BytesPerSecond = null;
    }

    private async Task CheckCollectionsAsync()
    {
        var list = new DistributedList<long>(_judge, "c/list");
        var last = 0L;
        await _ledger.WriteAsync("list", id => list.AppendAsync(last = id));
        var items = (await list.ReadAsync()).Select(item => item.Value).ToList();
        _ledger.RequireStored("list", items);
        _ledger.RequireStored(
            "set", await new DistributedSet<long>(_judge, "c/set").ReadAsync().Where(id => id > 0).ToListAsync());
        _ledger.RequireTotal("counter", await new DistributedCounter(_judge, "c/counter").GetAsync());

        var done = await _judge.ScanAsync(KeyRange.Prefix("c/done/")).ToListAsync();
        _ledger.Require(done.TrueForAll(result => result.Version == 1), "jobs: an item was completed twice.");
        _ledger.RequireStored(
            "jobs", [.. done.Select(result => long.Parse($"{result.Key}"[7..], CultureInfo.InvariantCulture))]);

        await using var totals = await DistributedDictionary<long>.OpenAsync(_judge, "c/dictionary");
        _ledger.RequireTotal("dictionary", totals["total"]);
        foreach (var collections in _lasting.Select(participant => participant.Collections))
        {
            await Wait.UntilAsync("an equal copy", Patience, () => collections.CopiedTotal == totals["total"]);
            using var limit = new CancellationTokenSource(Patience);
            await collections.FollowAsync(limit.Token, last);
            _ledger.Require(
                collections.Followed.SequenceEqual(items.Take(items.IndexOf(last) + 1)),
                "list: a follower missed, repeated or reordered items.");
            await collections.CloseAsync();
        }
    }

    /// <summary>The clients are still open, so closing their connections hides nothing.</summary>
    private async Task RequireNothingLeftAsync()
    {
        var interval = TimeSpan.FromMilliseconds(250);
        await Wait.UntilAsync("no leases", Patience, async () => await _judge.ListLeasesAsync() is [], interval);
        await Wait.UntilAsync("no watchers", Wait.Usual, HasNoWatchersAsync, interval);
        foreach (var name in (string[])["c/lock", "c/semaphore", "c/election", "c/provider"])
        {
            Assert.Equal(0, await _judge.CountAsync(KeyRange.Prefix(name)));
        }

        async Task<bool> HasNoWatchersAsync()
        {
            using var http = new HttpClient();
            return (await http.GetStringAsync($"{_node.ClientUrl}/metrics"))
                .Contains("\netcd_debugging_mvcc_watcher_total 0\n", StringComparison.Ordinal);
        }
    }
}
