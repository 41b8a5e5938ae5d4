using System.Collections.Concurrent;

namespace Kvorum.Client.Tests;

/// <summary>Something that an application does. It throws <see cref="TimeoutException"/> if a lock was held.</summary>
internal sealed record CampaignOperation(string Name, Func<Random, CancellationToken, Task> RunAsync);

/// <summary>An application behind a link of its own, which repeats every operation in a loop of its own.</summary>
internal sealed class CampaignParticipant : IDisposable
{
    private readonly CampaignLedger _ledger;
    private readonly KvorumClient _judge;
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<string, bool> _unproven = new();
    private readonly Dictionary<string, Task> _loops;

    /// <summary>Its disposal tells the cluster nothing, so its short leases must expire.</summary>
    private readonly bool _isCrashing;

    private volatile bool _isClientDisposed;

    public CampaignParticipant(string nodeUrl, TimeSpan ttl, KvorumClient judge, CampaignLedger ledger, Random chance)
    {
        _ledger = ledger;
        _judge = judge;
        Link = new FrozenLink(nodeUrl);
        var options = KvorumClientOptions.Parse($"Endpoints={Link.Url},{Link.Url};Timeout=2s");
        _isCrashing = ttl < Wait.Usual;
        Client = new KvorumClient(options with { DisposalWait = _isCrashing ? TimeSpan.FromTicks(1) : Wait.Usual });
        Collections = new CampaignCollections(Client, ttl, ledger);
        _loops = Collections.Operations.Concat(new CampaignLocks(Client, ttl, judge, ledger).Operations)
            .ToDictionary(operation => operation.Name, operation => RepeatAsync(operation, new Random(chance.Next())));
    }

    public FrozenLink Link { get; }

    public KvorumClient Client { get; }

    public CampaignCollections Collections { get; }

    /// <summary>Waits until each operation has succeeded once more.</summary>
    public async Task RequireProgressAsync(TimeSpan limit)
    {
        foreach (var name in _loops.Keys)
        {
            _unproven[name] = true;
        }

        await Record.ExceptionAsync(() => Wait.UntilAsync("progress", limit, () => _unproven.IsEmpty));
        Assert.True(_unproven.IsEmpty, $"No progress: {string.Join(", ", _unproven.Keys)}.");
    }

    /// <summary>Cancels all calls, which must then end.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await RequireEndAsync();
    }

    /// <summary>Disposes the client and cancels nothing. All calls must end, and all connections close.</summary>
    public async Task DisposeClientAsync()
    {
        _isClientDisposed = true;
        if (_isCrashing)
        {
            Link.Cut();
        }

        await Client.DisposeAsync();
        await RequireEndAsync();

        // What was held at the disposal is left to expire. Its work has ended now, so let the hour pass.
        await Task.WhenAll(Client.ExpiringLeases.Where(_ => !_isCrashing).Select(id => _judge.RevokeLeaseAsync(id)));
        await Collections.CloseAsync().WaitAsync(Wait.Usual);
        await Wait.UntilAsync("a disposed client's connections to close", Wait.Usual, () => Link.Connections == 0);
    }

    public void Dispose()
    {
        _isClientDisposed = true;
        Client.Dispose();
        Link.Dispose();
        _stop.Dispose();
    }

    private async Task RequireEndAsync()
    {
        await Record.ExceptionAsync(() => Task.WhenAll(_loops.Values).WaitAsync(2 * Wait.Usual));
        Assert.Empty(_loops.Where(loop => !loop.Value.IsCompletedSuccessfully).Select(loop => $"{loop.Key} hangs"));
    }

    private async Task RepeatAsync(CampaignOperation operation, Random chance)
    {
        var stop = _stop.Token;
        while (!stop.IsCancellationRequested && !_isClientDisposed)
        {
            using var cancel = CancellationTokenSource.CreateLinkedTokenSource(stop);
            if (chance.Next(3) == 0)
            {
                cancel.CancelAfter(chance.Next(1 << chance.Next(9)));
            }

            try
            {
                await operation.RunAsync(chance, cancel.Token);
                _unproven.TryRemove(operation.Name, out _);
                _ledger.Count($"{operation.Name} succeeded");
            }
            catch (Exception e)
            {
                _ledger.Count($"{operation.Name} {e.GetType().Name}");
                _ledger.Require(IsExpected(operation.Name, e, cancel.Token), $"{operation.Name} threw {e}");
            }

            var pauseMs = chance.Next(100, Campaign.Size(sample: 1_100, full: 500));
            await Task.Delay(pauseMs, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>By the guide's tables of errors, and of calls that wait.</summary>
    private bool IsExpected(string operation, Exception error, CancellationToken cancel) => error switch
    {
        OperationCanceledException cancelled => _isClientDisposed || cancelled.CancellationToken == cancel,
        ObjectDisposedException => _isClientDisposed,
        TimeoutException => true,
        KvorumCompactedException => operation is "watch",
        KvorumRefusedException refused => refused.IsQuotaExceeded,
        KvorumUnavailableException or KvorumOutcomeUnknownException =>
            operation is not ("follow" or "observe" or "watch"),
        _ => error is KvorumLockLostException or KvorumContentionException,
    };
}
