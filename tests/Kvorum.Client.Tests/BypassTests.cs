namespace Kvorum.Client.Tests;

/// <summary>Timeouts and pings take an hour here, so only the client's suspicion can move a call.</summary>
[Collection(ClusterCollection.Name)]
public sealed class BypassTests : IDisposable
{
    private readonly string _key = $"bypass-{Guid.NewGuid():N}";
    private readonly ClusterFixture _nodes;
    private readonly FrozenLink _first;
    private readonly FrozenLink _second;
    private readonly KvorumClient _client;

    public BypassTests(ClusterFixture nodes)
    {
        _nodes = nodes;
        _first = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        _second = new FrozenLink(nodes.Cluster.Nodes[1].ClientUrl);
        _client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [_first.Url, _second.Url],
            Timeout = TimeSpan.FromHours(1),
            PingInterval = TimeSpan.FromHours(1),
        });
    }

    public void Dispose()
    {
        _client.Dispose();
        _first.Dispose();
        _second.Dispose();
    }

    [Fact]
    public async Task A_call_on_a_slow_node_succeeds_although_its_copy_hangs()
    {
        await OnFirstAsync(() => _client.PutAsync(_key, "before"));
        _first.Freeze();
        var value = new string('v', 5_000);
        var copied = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _second.OnCarried = bytes =>
        {
            if (bytes >= value.Length / 2)
            {
                _second.DropResponses();
                copied.TrySetResult();
            }
        };

        var put = _client.PutAsync(_key, value);
        await copied.Task.WaitAsync(Wait.Usual);
        _first.Thaw();

        await put.WaitAsync(Wait.Usual);
        Assert.Equal(2, (await _nodes.Client.GetAsync(_key))?.Version);
    }

    [Theory]
    [InlineData("role")]
    [InlineData("HTTP write")]
    public async Task A_call_that_cannot_be_repeated_is_neither_copied_nor_cancelled(string kind)
    {
        await OnFirstAsync(() => _client.PutAsync(_key, "before"));
        _first.Freeze();
        var put = RestRequest.Write(HttpMethod.Put, $"/v1/kv/{_key}", "after") with { IsSentOnce = true };
        var call = kind is "role" ? _client.Auth.AddRoleAsync(_key) : _client.SendAsync(put, default);

        await _client.GetAsync(_key).WaitAsync(Wait.Usual);
        Assert.False(call.IsCompleted);
        _first.Thaw();

        await call.WaitAsync(Wait.Usual);
    }

    [Fact]
    public void An_upload_or_any_response_excuses_an_endpoint()
    {
        var liveness = new Liveness(_ => Task.FromResult(true));
        liveness.AddUploads(1);
        Assert.False(liveness.IsSilentSince(0));
        liveness.AddUploads(-1);
        Assert.True(liveness.IsSilentSince(0));
        liveness.OnSign();
        Assert.False(liveness.IsSilentSince(0));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_write_passes_a_silent_node_and_is_applied_once(bool requestsArrive)
    {
        await OnFirstAsync(() => _client.PutAsync(_key, "before"));
        (requestsArrive ? (Action)_first.DropResponses : _first.Freeze)();

        await _client.PutAsync(_key, "after").WaitAsync(Wait.Usual);

        Assert.Equal(2, (await _nodes.Client.GetAsync(_key))?.Version);
    }

    [Fact]
    public async Task A_watch_follows_a_call_away_from_a_silent_node()
    {
        var watcher = _client.Watch(KeyRange.Prefix(_key));
        Task<KeyChanges> change = null!; // The next statement sets it.
        await OnFirstAsync(() =>
        {
            change = watcher.FirstAsync().AsTask();
            return Wait.UntilAsync("the watch", Wait.Usual, () => watcher.IsConnected);
        });
        _first.Freeze();

        var revision = await _client.PutAsync(_key, "after").WaitAsync(Wait.Usual);

        Assert.Equal(revision, (await change.WaitAsync(Wait.Usual)).Revision);
    }

    [Fact]
    public async Task A_watch_whose_revision_is_compacted_waits_for_its_silent_node()
    {
        var watcher = _client.Watch(KeyRange.Of(_key));
        Task<KeyChanges> change = null!; // The next statement sets it.
        await OnFirstAsync(() =>
        {
            change = watcher.FirstAsync().AsTask();
            return Wait.UntilAsync("the watch", Wait.Usual, () => watcher.IsConnected);
        });

        await CompactBehindSilentNodeAsync();
        var revision = await _client.PutAsync(_key, "after").WaitAsync(Wait.Usual);
        _first.Thaw();

        Assert.Equal(revision, (await change.WaitAsync(Wait.Usual)).Revision);
    }

    [Fact]
    public async Task A_watch_that_survives_compaction_leaves_its_silent_node()
    {
        var watcher = _client.Watch(KeyRange.Of(_key), new WatchOptions { SurvivesCompaction = true });
        Task<KeyChanges> change = null!; // The next statement sets it.
        await OnFirstAsync(() =>
        {
            change = watcher.FirstAsync().AsTask();
            return Wait.UntilAsync("the watch", Wait.Usual, () => watcher.IsConnected);
        });

        await CompactBehindSilentNodeAsync();

        await Assert.ThrowsAsync<KvorumCompactedException>(() => change.WaitAsync(Wait.Usual));
    }

    [Fact]
    public async Task The_result_of_a_copy_counts_although_the_original_has_failed_before()
    {
        _first.Freeze();
        var options = new KvorumClientOptions { Endpoints = [_first.Url, _second.Url] };
        using var silent = new Endpoint(_first.Url, address: null, options);
        using var other = new Endpoint(_second.Url, address: null, options);
        TaskCompletionSource<Attempt<string>>[] attempts = [new(), new()];
        var copied = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var call = new BypassingAttempt<string>([silent, other], first: 0, AskAsync, TimeProvider.System)
            .RunAsync(default);
        await copied.Task.WaitAsync(Wait.Usual);

        // On a thread of the pool, the call sees the failure before SetResult returns.
        await Task.Run(() => attempts[0].SetResult(Attempt<string>.Failed(hadNoEffect: false, "too large to return")));
        attempts[1].SetResult(Attempt<string>.Done("large"));

        var (endpoint, attempt) = await call.WaitAsync(Wait.Usual);
        Assert.Equal((1, "large"), (endpoint, attempt.Response));

        Task<Attempt<string>> AskAsync(int index, CancellationToken cancel)
        {
            if (index == 1)
            {
                copied.TrySetResult();
            }

            return attempts[index].Task;
        }
    }

    [Theory]
    [InlineData("read")]
    [InlineData("lease")]
    [InlineData("HTTP read")]
    [InlineData("HTTP write")]
    [InlineData("role")]
    [InlineData("backup")]
    public async Task A_first_call_passes_a_silent_endpoint(string kind)
    {
        _first.Freeze();
        var call = kind switch
        {
            "read" => _client.GetAsync(_key),
            "lease" => _client.GrantLeaseAsync(TimeSpan.FromSeconds(5)),
            "HTTP read" => _client.Quotas.ListAsync(),
            "HTTP write" => _client.SendAsync(RestRequest.Write(HttpMethod.Put, $"/v1/kv/{_key}", "v"), default),
            "role" => _client.Auth.AddRoleAsync(_key),
            _ => _client.SaveSnapshotAsync(Stream.Null),
        };

        await call.WaitAsync(Wait.Usual);
        Assert.NotEqual(0, _first.Accepted);
    }

    [Fact]
    public async Task A_write_just_below_the_size_limit_for_copies_passes_a_silent_node()
    {
        await OnFirstAsync(() => _client.PutAsync(_key, "before"));
        _first.Freeze();

        await _client.PutAsync(_key, new byte[(16 << 10) - 100]).WaitAsync(Wait.Usual);

        Assert.Equal(2, (await _nodes.Client.GetAsync(_key))?.Version);
    }

    /// <summary>Freezes the first endpoint, compacts, and lets a call show the client that it is silent.</summary>
    private async Task CompactBehindSilentNodeAsync()
    {
        _first.Freeze();
        await _nodes.Client.PutAsync($"{_key}/other", "1");
        await _nodes.Client.CompactAsync(await _nodes.Client.PutAsync($"{_key}/other", "2"));
        await _client.GetAsync(_key).WaitAsync(Wait.Usual);
    }

    /// <summary>Keeps the client on the first endpoint, however slow the machine is.</summary>
    private async Task OnFirstAsync(Func<Task> call)
    {
        _second.Freeze();
        await call();
        _second.Reset();
    }
}
