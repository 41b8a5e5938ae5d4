namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class KeyTests(ClusterFixture nodes)
{
    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task A_key_is_read_as_it_was_written_and_gone_when_it_is_deleted()
    {
        var revision = await _client.PutAsync("key/a", "first");
        var second = await _client.PutAsync("key/a", new byte[] { 0, 255 });

        var found = await _client.GetAsync("key/a");
        Assert.NotNull(found);
        Assert.Equal([0, 255], found.Value.ToArray());
        Assert.InRange(second, revision + 1, long.MaxValue);
        Assert.Equal((revision, second, 2), (found.CreateRevision, found.ModRevision, found.Version));
        Assert.Equal("first", (await _client.GetAsync("key/a", new ReadOptions { AtRevision = revision }))?.Text);

        Assert.True(await _client.DeleteAsync("key/a"));
        Assert.False(await _client.DeleteAsync("key/a"));
        Assert.Null(await _client.GetAsync("key/a"));
    }

    [Fact]
    public async Task Https_to_a_node_without_tls_is_named()
    {
        var wrong = nodes.Cluster.Nodes[0].ClientUrl.Replace("http:", "https:");

        var error = await FailAsync(wrong, client => client.GetAsync("key/a"));

        Assert.Contains("connect with http://", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_range_is_listed_in_pages_scanned_whole_and_counted()
    {
        const int Keys = 2_500; // More than two pages of a scan.
        for (var i = 0; i < Keys; i += 100)
        {
            var steps = Enumerable.Range(i, 100).Select(n => Step.Put($"range/{n:d5}", $"{n}")).ToArray();
            await _client.CommitAsync(new Transaction().Then(steps));
        }

        var range = KeyRange.Prefix("range/");
        var lastKeys = new ListOptions { Limit = 3, IsDescending = true, IsKeysOnly = true };
        var page = await _client.ListAsync(range, lastKeys);
        Assert.Equal(["range/02499", "range/02498", "range/02497"], page.Items.Select(item => item.Key.ToString()));
        Assert.All(page.Items, item => Assert.True(item.Value.IsEmpty));
        Assert.True(page.HasMore);
        Assert.Equal(Keys, await _client.CountAsync(range));
        Assert.Equal(4, (await _client.ListAsync(range, lastKeys with { SkipsCount = true })).Count);

        var seen = new List<string>();
        await foreach (var item in _client.ScanAsync(range))
        {
            seen.Add(item.Text);
            if (seen.Count == 1)
            {
                await _client.DeleteAsync("range/02000"); // Later than the revision that is scanned.
            }
        }

        Assert.Equal(Enumerable.Range(0, Keys).Select(n => $"{n}"), seen);
    }

    [Fact]
    public async Task A_transaction_takes_the_branch_its_conditions_say()
    {
        var take = new Transaction()
            .If(Condition.Missing("seat"))
            .Then(Step.Put("seat", "Ada"), Step.Get("seat"))
            .Else(Step.Get("seat"), Step.Delete("nobody"));

        var first = await _client.CommitAsync(take);
        var second = await _client.CommitAsync(take);

        Assert.True(first.Succeeded);
        Assert.Equal("Ada", first.Steps[1].Item?.Text);
        Assert.False(second.Succeeded);
        Assert.Equal("Ada", second.Steps[0].Item?.Text);
        Assert.Equal(0, second.Steps[1].DeletedCount);
        Assert.Equal(first.Revision, (await _client.GetAsync("seat"))?.ModRevision);

        // A branch that changes nothing takes no revision, but a lease of another test may expire between two calls.
        await Wait.UntilAsync(
            "two transactions at one revision", Wait.Usual,
            async () => (await _client.CommitAsync(take)).Revision == (await _client.CommitAsync(take)).Revision);
    }

    [Fact]
    public async Task A_read_of_at_least_a_revision_sees_it_on_every_node()
    {
        foreach (var node in nodes.Cluster.Nodes)
        {
            using var one = new KvorumClient(node.ClientUrl);
            for (var i = 0; i < 20; i++)
            {
                var revision = await _client.PutAsync("fresh", $"{i}");
                var options = new ReadOptions { Consistency = ReadConsistency.AtLeast(revision) };
                Assert.Equal($"{i}", (await one.GetAsync("fresh", options))?.Text);
            }
        }
    }

    [Fact]
    public async Task What_the_cluster_refuses_is_told_with_its_reason()
    {
        foreach (var bytes in (int[])[2_000_000, 3_000_000, 10_000_000])
        {
            var big = new byte[bytes];
            var refused = await Assert.ThrowsAsync<KvorumRefusedException>(() => _client.PutAsync("big", big));
            Assert.Contains("too large", refused.Message, StringComparison.Ordinal);
            Assert.True(refused.IsTooLarge);
            Assert.Equal(("InvalidArgument", true), (refused.Reason, refused.IsSafeToRetry));
        }

        var revision = await _client.PutAsync("old", "1");
        await _client.CompactAsync(await _client.PutAsync("old", "2"));
        await Assert.ThrowsAsync<KvorumCompactedException>(
            () => _client.GetAsync("old", new ReadOptions { AtRevision = revision }));
        await Assert.ThrowsAsync<ArgumentException>(() => _client.GetAsync(""));
    }

    [Fact]
    public async Task Nobody_at_the_endpoints_means_unavailable_and_says_who_was_asked()
    {
        var port = FreePorts.Block(2);

        var failure = await FailAsync(
            $"127.0.0.1:{port}, http://127.0.0.1:{port + 1}", client => client.PutAsync("a", "b"));

        Assert.Contains($"127.0.0.1:{port}:", failure.Message, StringComparison.Ordinal);
        Assert.Contains($"127.0.0.1:{port + 1}:", failure.Message, StringComparison.Ordinal);
        Assert.True(failure.IsSafeToRetry);
    }

    [Fact]
    public async Task A_name_stands_for_all_its_addresses()
    {
        var port = new Uri(nodes.Cluster.Nodes[0].ClientUrl).Port;
        using var named = new KvorumClient($"dns+http://localhost:{port}"); // 127.0.0.1 and ::1; one of them answers.

        await named.PutAsync("named", "yes");

        Assert.Equal("yes", (await _client.GetAsync("named"))?.Text);
    }

    [Fact]
    public async Task A_snapshot_arrives_whole_and_says_how_far_it_is()
    {
        await _client.PutAsync("saved", new byte[100_000]);

        // A snapshot has what its node has applied, and a linearizable read waits for that.
        await Task.WhenAll(nodes.Cluster.Nodes.Select(node => node.GetAsync("saved")));
        using var copy = new MemoryStream();
        var told = new List<SnapshotProgress>();

        var revision = await _client.SaveSnapshotAsync(copy, new Recorder(told));

        Assert.True(revision > 0);
        Assert.True(copy.Length > 100_000);
        Assert.Equal(new SnapshotProgress(copy.Length, copy.Length), told[^1]);
    }

    [Theory]
    [InlineData(nameof(FailureCauses.UntrustedIssuer), true)]
    [InlineData(nameof(FailureCauses.NodeDidNotStart), true)]
    [InlineData(nameof(FailureCauses.ConnectionRefused), false)]
    public async Task Only_a_lasting_cause_remains_after_the_last_attempt_has_timed_out(string cause, bool isLasting)
    {
        var (attempts, clock) = (0, new TestClock { HoldsTimers = true });
        var options = new KvorumClientOptions
        {
            Endpoints = [KvorumClientOptions.InProcessUrl],
            ConnectInProcess = cancel =>
            {
                if (Interlocked.Increment(ref attempts) is 1)
                {
                    throw new AttemptFailedException("the first cause", Enum.Parse<FailureCauses>(cause));
                }

                clock.FireTimers();
                return new TaskCompletionSource<Stream>().Task.WaitAsync(cancel);
            },
        };

        var error = await FailAsync(options, clock, client => client.GetAsync("a"));

        Assert.Equal(2, attempts);
        Assert.Equal(isLasting, error.Message.Contains("the first cause", StringComparison.Ordinal));
        Assert.Equal(isLasting, !error.IsOutage);
    }

    private static Task<KvorumUnavailableException> FailAsync(string endpoints, Func<KvorumClient, Task> call) =>
        FailAsync(
            new() { Endpoints = KvorumClientOptions.ParseEndpoints(endpoints) }, new() { HoldsTimers = true }, call);

    /// <summary>Runs two rounds of attempts. Their timers are held, so a stall cuts no attempt short.</summary>
    private static async Task<KvorumUnavailableException> FailAsync(
        KvorumClientOptions options, TestClock clock, Func<KvorumClient, Task> call)
    {
        using var client = new KvorumClient(options with { PingInterval = Wait.Usual, Time = clock });
        var calling = call(client);
        var endPause = await clock.NextTimerAsync(Failover.RoundPause);
        clock.Advance(client.Options.Timeout);
        endPause();
        return await Assert.ThrowsAsync<KvorumUnavailableException>(() => calling.WaitAsync(Wait.Usual));
    }

    private sealed class Recorder(List<SnapshotProgress> told) : IProgress<SnapshotProgress>
    {
        public void Report(SnapshotProgress value) => told.Add(value);
    }
}
