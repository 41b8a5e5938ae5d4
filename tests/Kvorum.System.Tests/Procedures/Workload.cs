using System.Collections.Concurrent;
using Kvorum.Client;

namespace Kvorum.SystemTests.Procedures;

/// <summary>The application during a procedure: a writer, collections, a watch, a lease and locks.</summary>
internal sealed class Workload(KvorumClient client, int valueBytesMax) : IAsyncDisposable
{
    private const int WritesPerItem = 8;

    private static readonly KeyRange Written = KeyRange.Prefix("app/written/");
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);

    /// <summary>Longer than any outage of a procedure, also on a busy machine.</summary>
    private static readonly TimeSpan LongTtl = TimeSpan.FromMinutes(3);

    /// <summary>After so many bytes in a step, values stay small. Otherwise a slow machine gets more data.</summary>
    private static readonly int StepBytesMax = Campaign.Size(sample: 3, full: 16) << 20;

    private readonly ConcurrentDictionary<int, int> _sizes = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<int, bool> _acknowledged = [];
    private readonly ConcurrentDictionary<string, long> _watched = [];
    private readonly ConcurrentQueue<long> _tokens = [];
    private readonly SemaphoreSlim _writing = new(2);
    private readonly List<Task> _loops = [];
    private readonly List<Range> _expendable = [];
    private Lease _lease = null!; // StartAsync sets it.
    private HeldLock _held = null!; // StartAsync sets it.
    private int _stepBytes;
    private volatile int _sent;
    private volatile int _renewals;
    private volatile string _lastError = "none";
    private volatile bool _mayReload;
    private volatile bool _isReplaced;

    /// <summary>Writes below this number are finished. A backup that begins now has the acknowledged ones.</summary>
    public int Position => _sent;

    public OrderedItems Items { get; } = new(client);

    public async Task StartAsync()
    {
        _lease = await client.GrantLeaseAsync(LongTtl);
        await client.PutAsync("app/leased", "alive", new PutOptions { LeaseId = _lease.Id });
        _held = await new DistributedLock(client, "app/held", LongTtl).AcquireAsync();
        _loops.AddRange(RepeatAsync(() => ExclusiveAsync(WriteAsync)), RepeatAsync(() => ExclusiveAsync(LockAsync)));
        _loops.AddRange(RepeatAsync(RenewAsync), Task.Run(WatchAsync));
        await ProgressAsync();
    }

    /// <summary>Waits until the collections have so many items that a shuffle cannot keep their order.</summary>
    public Task FillCollectionsAsync() =>
        Wait.UntilAsync("items in the collections", 2 * Wait.Usual, () => Items.Count >= 6);

    /// <summary>Waits for further writes, a renewal and a lock acquisition.</summary>
    public Task ProgressAsync()
    {
        Volatile.Write(ref _stepBytes, 0);
        var (writes, renewals, tokens) = (_acknowledged.Count + 3, _renewals, _tokens.Count);
        return Deployment.EventuallyAsync(
            () => $"the workload: writes {_acknowledged.Count - writes + 3}, renewals {_renewals - renewals}, "
                + $"locks {_tokens.Count - tokens}; last error: {_lastError}",
            async () =>
            {
                await Task.WhenAll(_loops.Where(loop => loop.IsCompleted)); // Throws what ended it.
                return _acknowledged.Count >= writes && _tokens.Count > tokens && (_renewals > renewals || _isReplaced);
            });
    }

    /// <summary>Stops the writer and the locks meanwhile, as a cut-over requires.</summary>
    public async Task PauseAsync(Func<Task> meanwhile)
    {
        await PauseAsync();
        await meanwhile();
        Resume();
    }

    public async Task PauseAsync()
    {
        await _writing.WaitAsync();
        await _writing.WaitAsync();
    }

    public void Resume() => _writing.Release(2);

    /// <summary>The watch may be told to list the keys again.</summary>
    public void AllowReload() => _mayReload = true;

    /// <summary>
    /// The cluster is down, and a new one will start from its state at <paramref name="position"/> or later. The
    /// writes since then may be lost, and the application must be told that its lease and held lock have ended.
    /// </summary>
    public void AllowLossSince(int position)
    {
        _expendable.Add(position..(_sent + 1));
        _mayReload = true;
        _isReplaced = true;
    }

    public async Task CheckAsync()
    {
        await ProgressAsync();
        await PauseAsync(async () =>
        {
            var stored = await client.ScanAsync(Written).ToDictionaryAsync(item => $"{item.Key}");
            foreach (var number in _acknowledged.Keys)
            {
                var isKept = stored.TryGetValue(KeyOf(number), out var item);
                Assert.True(isKept || IsExpendable(number), $"The acknowledged write {number} of {_sent} is lost.");
                Assert.True(item?.Value.Span.SequenceEqual(ValueOf(number)) ?? true, $"Write {number} has changed.");
                Assert.True(item is null || item.LeaseId != 0 == HasTtl(number), $"Write {number} has a wrong expiry.");
            }

            await Items.CheckAsync(IsExpendable);
            var expected = stored.Select(item => KeyValuePair.Create(item.Key, item.Value.ModRevision)).ToHashSet();
            await Deployment.EventuallyAsync(
                () => $"the watch to show the store; it lacks {expected.Except(_watched).Count()} keys and has "
                    + $"{_watched.Except(expected).Count()} others",
                () => Task.FromResult(expected.SetEquals(_watched)));
        });

        long[] tokens = [.. _tokens];
        Assert.All(tokens.Zip(tokens.Skip(1)), pair => Assert.True(pair.First < pair.Second, "A token went back."));
        await Deployment.EventuallyAsync(
            () => $"the lease and the held lock to {(_isReplaced ? "end" : "last")}",
            () => Task.FromResult(
                new[] { _lease.Lost, _held.Lost }.All(lost => lost.IsCancellationRequested == _isReplaced)));
        Assert.True(_lease.Lost.IsCancellationRequested || (await client.GetAsync("app/leased"))?.LeaseId == _lease.Id);
        await using var rival = await new DistributedLock(client, "app/held").TryAcquireAsync(TimeSpan.Zero);
        Assert.True(rival is null || _held.Lost.IsCancellationRequested, "A rival took the held lock.");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        client.Dispose();
        await Task.WhenAll(_loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _writing.Dispose();
        _stop.Dispose();
    }

    private static string KeyOf(int number) => $"app/written/{number:D6}";

    private static bool HasTtl(int number) => number % 4 == 3;

    private bool IsExpendable(int number) =>
        _expendable.Exists(range => number >= range.Start.Value && number < range.End.Value);

    /// <summary>Sizes are uniform on a logarithmic scale, and the second write has the largest.</summary>
    private int ChooseSize(int number)
    {
        var bytesMax = Volatile.Read(ref _stepBytes) < StepBytesMax ? valueBytesMax : Math.Min(valueBytesMax, 1024);
        var bytes = number == 2 ? valueBytesMax : (int)Math.Pow(bytesMax, new Random(number).NextDouble());
        Interlocked.Add(ref _stepBytes, bytes);
        return bytes;
    }

    private byte[] ValueOf(int number)
    {
        var value = new byte[_sizes.GetOrAdd(number, ChooseSize)];
        new Random(number).NextBytes(value);
        return value;
    }

    private async Task WriteAsync()
    {
        var number = ++_sent;
        var options = new PutOptions { Ttl = HasTtl(number) ? TimeSpan.FromDays(1) : null };
        await client.PutAsync(KeyOf(number), ValueOf(number), options, _stop.Token);
        _acknowledged[number] = true;
        if (number % WritesPerItem == 1)
        {
            await Items.AddAsync(number, _stop.Token);
        }
    }

    private async Task RenewAsync()
    {
        var left = await client.RenewLeaseAsync(_lease.Id, cancellationToken: _stop.Token);
        Assert.True(left is not null || _isReplaced, "The lease has ended.");
        _renewals++;
    }

    /// <summary>The short TTL frees the lock when a restore revives it, or a release is lost.</summary>
    private async Task LockAsync()
    {
        var turn = new DistributedLock(client, "app/turn", TimeSpan.FromSeconds(3));
        await using var held = await turn.AcquireAsync(_stop.Token);
        _tokens.Enqueue(held.Token);
    }

    private async Task WatchAsync()
    {
        for (var revision = 0L; ;)
        {
            try
            {
                var listed = await client.ListAsync(Written, new ListOptions { IsKeysOnly = true }, _stop.Token);
                _watched.Clear();
                listed.Items.ToList().ForEach(item => _watched[$"{item.Key}"] = item.ModRevision);
                revision = listed.Revision;
                await foreach (var batch in client.Watch(Written, new() { FromRevision = revision + 1 })
                    .WithCancellation(_stop.Token))
                {
                    foreach (var change in batch.Changes)
                    {
                        Assert.True(change.Revision > revision, $"Revision {change.Revision} follows {revision}.");
                        _watched[$"{change.Key}"] = revision = change.Revision;
                    }
                }
            }
            catch (KvorumClientException e) when (_mayReload || revision == 0)
            {
                _lastError = e.Message;
                await Task.Delay(Interval, _stop.Token);
            }
        }
    }

    private async Task ExclusiveAsync(Func<Task> step)
    {
        await _writing.WaitAsync(_stop.Token);
        try
        {
            await step();
        }
        finally
        {
            _writing.Release();
        }
    }

    /// <summary>An outage is expected. A refusal is a fault, unless the procedure has announced it.</summary>
    private Task RepeatAsync(Func<Task> step) => Task.Run(async () =>
    {
        while (true)
        {
            try
            {
                await step();
            }
            catch (KvorumClientException e) when (e is not KvorumRefusedException || _mayReload)
            {
                _lastError = e.Message;
            }

            await Task.Delay(Interval, _stop.Token);
        }
    });
}
