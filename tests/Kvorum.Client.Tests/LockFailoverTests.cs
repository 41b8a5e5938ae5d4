using System.Collections.Concurrent;

namespace Kvorum.Client.Tests;

/// <summary>Locks while leaders are killed, and while their holders are cut off.</summary>
[Trait("Campaign", "sample")]
public sealed class LockFailoverTests
{
    private const int Holders = 3;
    private const int Rounds = 15;

    [Fact]
    public Task No_more_than_allowed_hold_a_lock_an_election_or_a_semaphore_while_leaders_are_killed() =>
        Cluster.RunAsync(3, async cluster =>
        {
            await cluster.LeaderAsync();
            using var client = ClusterFixture.Connect(cluster);
            Contest[] contests =
            [
                new(client, 1, () => new DistributedLock(client, "lock").AcquireAsync()),
                new(client, 1, async () => await new LeaderElection(client, "election").CampaignAsync("me")),
                new(client, 2, () => new DistributedSemaphore(client, "semaphore", 2).AcquireAsync()),
            ];

            var running = contests.SelectMany(contest => contest.Start()).ToArray();
            foreach (var after in (int[])[Rounds, 3 * Rounds])
            {
                await ContestsAreAtAsync(after);
                var leader = await cluster.LeaderAsync();
                leader.Kill();
                await ContestsAreAtAsync(after + 10);
                leader.Start();
            }

            await Task.WhenAll(running).WaitAsync(2 * Wait.Usual);
            Assert.All(contests, contest => contest.Check());
            Assert.Equal($"{Holders * Rounds}", (await client.GetAsync("sum/lock"))?.Text);
            Assert.Equal($"{Holders * Rounds}", (await client.GetAsync("sum/election"))?.Text);
            Assert.Equal(0, await client.CountAsync(KeyRange.Prefix("lock/")));

            Task ContestsAreAtAsync(int rounds) => Wait.UntilAsync(
                $"{rounds} rounds", 2 * Wait.Usual, () => contests.Sum(contest => contest.Done) >= rounds);
        });

    [Fact]
    public Task A_holder_that_is_cut_off_hears_of_the_loss_and_its_writes_are_refused() =>
        Cluster.RunAsync(1, async cluster =>
        {
            await cluster.LeaderAsync();
            using var link = new FrozenLink(cluster.Nodes[0].ClientUrl);
            using var far = new KvorumClient(new KvorumClientOptions
            {
                Endpoints = [link.Url],
                Timeout = Wait.Usual,
                PingInterval = TimeSpan.FromSeconds(1),
            });
            using var near = ClusterFixture.Connect(cluster);
            var ttl = TimeSpan.FromSeconds(5);
            var held = await new DistributedLock(far, "report", ttl).AcquireAsync();
            await held.PutAsync("report/last", "far");
            var waiting = new DistributedLock(near, "report").AcquireAsync();

            link.Freeze();
            await using var next = await waiting.WaitAsync(Wait.Usual);
            Assert.True(held.Lost.IsCancellationRequested); // Before the other one had it.
            Assert.True(next.Token > held.Token);
            var brief = new CallOptions { Timeout = TimeSpan.FromSeconds(2) };
            var late = await Assert.ThrowsAnyAsync<KvorumClientException>(
                () => held.PutAsync("report/last", "late", brief));
            Assert.True(late is KvorumUnavailableException or KvorumOutcomeUnknownException, $"{late}");
            await next.PutAsync("report/last", "near");

            link.Thaw(); // What the old holder wrote meanwhile arrives now.
            await Assert.ThrowsAsync<KvorumLockLostException>(() => held.PutAsync("report/last", "far again"));
            Assert.Equal("near", (await near.GetAsync("report/last"))?.Text);
            await held.DisposeAsync();
            Assert.False(next.Lost.IsCancellationRequested);
        });

    /// <summary>Several who want the same, each several times.</summary>
    private sealed class Contest(KvorumClient client, int holdersMax, Func<Task<HeldLock>> acquire)
    {
        private readonly ConcurrentQueue<long> _tokens = [];
        private int _inside;
        private int _done;

        public int Done => Volatile.Read(ref _done);

        public IEnumerable<Task> Start() => Enumerable.Range(0, Holders).Select(async _ =>
        {
            for (var i = 0; i < Rounds; i++)
            {
                await using var held = await acquire();
                Assert.InRange(Interlocked.Increment(ref _inside), 1, holdersMax);
                _tokens.Enqueue(held.Token);
                if (holdersMax == 1)
                {
                    // Read and write apart: somebody else inside would be overwritten.
                    var sum = $"sum/{held.Key.ToString().Split('/')[0]}";
                    var before = await client.GetAsync(sum);
                    await held.PutAsync(sum, $"{int.Parse(before?.Text ?? "0", null) + 1}");
                }

                Interlocked.Decrement(ref _inside);
                Interlocked.Increment(ref _done);
            }
        });

        public void Check()
        {
            Assert.Equal(Holders * Rounds, _tokens.Distinct().Count());
            if (holdersMax == 1)
            {
                Assert.Equal(_tokens.Order(), _tokens);
            }
        }
    }
}
