namespace Kvorum.Client.Tests;

/// <summary>One participant's use of every collection, of watches and of leases.</summary>
internal sealed class CampaignCollections(KvorumClient client, TimeSpan ttl, CampaignLedger ledger)
{
    private static readonly LeaseOptions Tied = new() { EndsWithClient = true };

    private readonly DistributedCounter _counter = new(client, "c/counter");
    private readonly DistributedList<long> _list = new(client, "c/list");
    private readonly DistributedSet<long> _set = new(client, "c/set");
    private readonly DistributedQueue<long> _jobs = new(client, "c/jobs", ttl);
    private readonly DistributedQueue<long> _notes = new(client, "c/notes", ttl) { AttemptsMax = 2 };
    private readonly List<ListItem<long>> _followed = [];
    private DistributedDictionary<long>? _copy;

    public IEnumerable<CampaignOperation> Operations =>
    [
        new("counter", (_, cancel) => ledger.WriteAsync(
            "counter", async _ => ledger.RequireOnce("counter", await _counter.AddAsync(1, cancel)))),
        new("append", (_, cancel) => ledger.WriteAsync("list", id => _list.AppendAsync(id, cancel))),
        new("follow", (_, cancel) => FollowAsync(cancel)),
        new("set", AddToSetAsync),
        new("dictionary", UpdateAsync),
        new("enqueue", (_, cancel) => ledger.WriteAsync("jobs", id => _jobs.EnqueueAsync(id, cancel))),
        new("take", TakeAsync),
        new("note", NoteAsync),
        new("dequeue", async (_, cancel) => ledger.RequireOnce("notes", await _notes.DequeueAsync(cancel))),
        new("watch", WatchAsync),
        new("lease", async (_, cancel) => await (await client.GrantLeaseAsync(ttl, Tied, cancel)).DisposeAsync()),
    ];

    public IEnumerable<long> Followed => _followed.Select(item => item.Value);

    /// <summary>The value in the copy that has lived through the faults.</summary>
    public long CopiedTotal => _copy?.GetValueOrDefault("total") ?? 0;

    public async Task CloseAsync() => await (_copy?.DisposeAsync() ?? default);

    /// <summary>Resumes after the last item seen, and ends after three more, or with the given one.</summary>
    public async Task FollowAsync(CancellationToken cancel, long? last = null)
    {
        var end = _followed.Count + 3;
        await foreach (var item in _list.FollowAsync(_followed.LastOrDefault()?.Position, cancel))
        {
            _followed.Add(item);
            if (last is null ? _followed.Count == end : item.Value == last)
            {
                return;
            }
        }
    }

    public async Task TakeAsync(Random chance, CancellationToken cancel)
    {
        await using var job = await _jobs.TakeAsync(cancel);
        if (job.Attempt > 1 || chance.Next(5) > 0)
        {
            await job.CompleteAsync([Step.Put($"c/done/{job.Value}", "")], CancellationToken.None);
        }
    }

    /// <summary>Some are unreadable, and must hold up no other, also at a full quota.</summary>
    private Task NoteAsync(Random chance, CancellationToken cancel) => chance.Next(8) == 0
        ? new DistributedQueue<string>(client, "c/notes").EnqueueAsync("no number", cancel)
        : ledger.WriteAsync("notes", id => _notes.EnqueueAsync(id, cancel));

    private async Task AddToSetAsync(Random chance, CancellationToken cancel)
    {
        await ledger.WriteAsync("set", async id => ledger.Require(await _set.AddAsync(id, cancel), "set: not new."));
        var contested = -chance.Next(1, 20);
        if (await _set.AddAsync(contested, cancel))
        {
            ledger.RequireOnce("set", contested);
        }

        ledger.Require(await _set.ContainsAsync(contested, cancel), "set: a member is missing.");
    }

    private async Task UpdateAsync(Random chance, CancellationToken cancel)
    {
        _copy ??= await DistributedDictionary<long>.OpenAsync(client, "c/dictionary", cancellationToken: cancel);
        var (revision, total) = (_copy.Revision, 0L);
        await ledger.WriteAsync(
            "dictionary", async _ => total = await _copy.AddOrUpdateAsync("total", 1, old => old + 1, cancel));
        ledger.RequireOnce("dictionary", total);
        ledger.Require(_copy.Revision >= revision, "dictionary: the copy went back.");

        var policy = chance.Next(2) == 0 ? RefreshPolicy.Live : RefreshPolicy.Frozen;
        await using var other = await DistributedDictionary<long>.OpenAsync(client, "c/dictionary", policy, cancel);
        await _copy.RefreshAsync(cancel);
        ledger.Require(other["total"] >= total && _copy["total"] >= total, "dictionary: a copy lacks a write.");
    }

    /// <summary>Several watches are cancelled while they open, and one sees each version of the counter.</summary>
    private async Task WatchAsync(Random chance, CancellationToken cancel)
    {
        using var early = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        Task opening = Task.WhenAll(
            Enumerable.Range(0, 8).Select(_ => client.Watch(KeyRange.Of("none")).FirstAsync(early.Token).AsTask()));
        await (chance.Next(2) == 0 ? client.GetAsync("none", cancel) : Task.Delay(chance.Next(5), cancel))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await early.CancelAsync();
        await opening.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        var versions = await client.Watch(KeyRange.Of("c/counter")).SelectMany(told => told.Changes).Take(2)
            .Select(change => change.Current.Version).ToListAsync(cancel);
        ledger.Require(versions[1] == versions[0] + 1, "watch: a change was skipped or repeated.");
    }
}
