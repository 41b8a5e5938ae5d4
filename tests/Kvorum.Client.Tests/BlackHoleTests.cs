using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;

namespace Kvorum.Client.Tests;

/// <summary>Timeouts and disposal while nine endpoints, or the name service, never respond.</summary>
public sealed class BlackHoleTests : IDisposable
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly TcpListener _hole = new(IPAddress.Loopback, 0);
    private readonly JumpingClock _clock = new();

    public BlackHoleTests() => _hole.Start();

    public void Dispose() => _hole.Dispose();

    [Theory]
    [InlineData("get", 1.3)]
    [InlineData("put", 1.3)]
    [InlineData("scan", 1.3)]
    [InlineData("grant", 1.3)]
    [InlineData("leader", 1.3)]
    [InlineData("default", 5.3)]
    [InlineData("lock", 1.7)]
    [InlineData("short lock", 1.7)]
    [InlineData("semaphore", 1.7)]
    public async Task A_timeout_holds(string call, double secondsMax)
    {
        _clock.IsWatched.Value = true;
        foreach (var isByName in (bool[])[false, true])
        {
            using var client = Connect(isByName);
            var (began, options) = (_clock.GetTimestamp(), new PutOptions { Timeout = Second });
            Task running = call switch
            {
                "get" => client.GetAsync("k", new ReadOptions { Timeout = Second }),
                "put" => client.PutAsync("k", new byte[100_000], options),
                "scan" => client.ScanAsync(KeyRange.All, new ReadOptions { Timeout = Second }).ToListAsync().AsTask(),
                "grant" => client.GrantLeaseAsync(Second, options),
                "leader" => new LeaderElection(client, "e").LeaderAsync(options),
                "default" => client.GetAsync("k"),
                "lock" => new DistributedLock(client, "l").TryAcquireAsync(Second),
                "short lock" => new DistributedLock(client, "l").TryAcquireAsync(Second / 100),
                _ => new DistributedSemaphore(client, "s", 2).TryAcquireAsync(Second),
            };

            await Wait.UntilAsync("the end of the call", Wait.Usual, () =>
            {
                _clock.Jump();
                return running.IsCompleted;
            });

            var failure = await Assert.ThrowsAnyAsync<KvorumClientException>(() => running);
            Assert.True(failure.IsSafeToRetry || call is "grant", $"{failure}");
            Assert.InRange(_clock.GetElapsedTime(began).TotalSeconds, 0.9, secondsMax);
        }
    }

    [Theory]
    [InlineData(3_000, 100, false, 3_000)]
    [InlineData(3_000, 100, true, 3_250)]
    [InlineData(100, 900, false, 1_900)]
    [InlineData(100, 900, true, 1_150)]
    [InlineData(0, 900, false, null)]
    [InlineData(-1, 900, true, null)]
    public void A_wait_for_a_lock_outlasts_its_time_only_by_the_grace_of_a_request(
        int waitMs, int responseMs, bool isHeld, int? expectedMs)
    {
        var options = new KvorumClientOptions { Endpoints = [], Time = _clock };
        using var limit = new WaitLimit(TimeSpan.FromMilliseconds(waitMs), options);
        _clock.Advance(TimeSpan.FromMilliseconds(responseMs));
        (isHeld ? (Action)limit.OnHeld : limit.OnResponse)();

        var ms = responseMs;
        for (; !limit.GivenUp.IsCancellationRequested && ms < 10_000; ms += 50)
        {
            _clock.Advance(TimeSpan.FromMilliseconds(50));
        }

        Assert.Equal(expectedMs ?? 10_000, ms);
    }

    [Fact]
    public async Task A_wait_for_a_lock_leaves_time_for_other_endpoints_despite_a_long_timeout()
    {
        _clock.IsWatched.Value = true;
        using var usual = Connect(isByName: false);
        using var client = new KvorumClient(usual.Options with { Timeout = 30 * Second });
        var waiting = new DistributedLock(client, "l").TryAcquireAsync(3 * Second);

        await Wait.UntilAsync("a short attempt", Wait.Usual, () => _clock.HasTimer(Failover.DistantAttempt));

        _clock.Advance(3 * Second);
        await Assert.ThrowsAsync<KvorumUnavailableException>(() => waiting.WaitAsync(Wait.Usual));
    }

    [Fact]
    public async Task A_wait_that_ends_before_its_request_says_why_the_attempts_fail()
    {
        _clock.IsWatched.Value = true;
        using var client = Connect(isByName: false);
        _hole.Stop();
        var waiting = new DistributedLock(client, "l").TryAcquireAsync(Second);
        await Wait.UntilAsync("a failed attempt", Wait.Usual, () => _clock.HasTimer(Failover.RoundPause));

        _clock.Advance(Failover.DistantAttempt);

        var failure = await Assert.ThrowsAsync<KvorumUnavailableException>(() => waiting.WaitAsync(Wait.Usual));
        Assert.Contains("refused", failure.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Disposing_the_client_ends_every_call(bool isByName)
    {
        var client = Connect(isByName);
        Task[] calls =
        [
            client.GetAsync("k"),
            client.PutAsync("k", "v"),
            client.Quotas.ListAsync(),
            client.Watch(KeyRange.All).FirstAsync().AsTask(),
            new DistributedCounter(client, "c").AddAsync(),
            new DistributedLock(client, "l").AcquireAsync(),
            new KvorumDistributedLock("p", client).AcquireAsync().AsTask(),
            DistributedDictionary<int>.OpenAsync(client, "d"),
        ];

        client.Dispose();

        await Assert.AllAsync(calls, async call => Assert.True(
            await Record.ExceptionAsync(() => call.WaitAsync(Wait.Usual))
                is ObjectDisposedException or OperationCanceledException));
    }

    private KvorumClient Connect(bool isByName) => new(new KvorumClientOptions
    {
        Endpoints = isByName
            ? [new Uri("dns+http://localhost:2379")]
            : [.. Enumerable.Repeat(new Uri($"http://{_hole.LocalEndpoint}"), 9)],
        Resolve = (_, _) => new TaskCompletionSource<IEnumerable<IPAddress>>().Task,
        PingInterval = TimeSpan.FromHours(1),
        Time = _clock,
        DisposalWait = Second / 50,
    });

    /// <summary>Moves only to the next timer, so time does not pass while the client is busy.</summary>
    private sealed class JumpingClock : FakeTimeProvider
    {
        private readonly ConcurrentBag<DateTimeOffset> _due = [];

        /// <summary>Set in the test's own flow, which the client's background work does not inherit.</summary>
        public AsyncLocal<bool> IsWatched { get; } = new();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);

            // The probe's timers end no attempt, and may be due after the end of the call.
            var isProbe = dueTime == SilenceProbe.Delay || dueTime == SilenceProbe.HeadStart;
            if (dueTime < TimeSpan.FromMinutes(1) && !isProbe && IsWatched.Value)
            {
                _due.Add(GetUtcNow() + dueTime);
            }

            return timer;
        }

        public bool HasTimer(TimeSpan due) => _due.Contains(GetUtcNow() + due);

        public void Jump() => SetUtcNow(_due.Where(due => due > GetUtcNow()).DefaultIfEmpty(GetUtcNow()).Min());
    }
}
