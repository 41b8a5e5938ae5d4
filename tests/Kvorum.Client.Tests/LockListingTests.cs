using System.Text.Json.Nodes;

namespace Kvorum.Client.Tests;

/// <summary>What the library's locks, elections and queues look like to an operator.</summary>
[Collection(ClusterCollection.Name)]
public sealed class LockListingTests(ClusterFixture nodes)
{
    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task Every_kind_names_its_process_and_a_candidate_keeps_its_value()
    {
        var semaphore = new DistributedSemaphore(_client, "kinds/semaphore", 2);
        await using var leader = await new LeaderElection(_client, "kinds/election").CampaignAsync("host-7");
        await using var held = await new DistributedLock(_client, "kinds/lock").AcquireAsync();
        await using var first = await semaphore.AcquireAsync();
        await using var second = await semaphore.AcquireAsync();
        var provider = new KvorumDistributedSynchronizationProvider(_client, options => options.KeyPrefix("kinds/p"));
        await using var reader = await provider.CreateReaderWriterLock("rw").AcquireReadLockAsync();
        await leader.ProclaimAsync("host-8");

        var lines =
            from item in await ListAsync("locks", "kinds/")
            from one in item["contenders"]!.AsArray().OfType<JsonNode>()
            select $"{item["kind"]} {one["state"]} {one["claim"]?["pid"]} {one["value"]?["text"]}";

        var pid = Environment.ProcessId;
        Assert.Equal(
            [
                $"election holds {pid} host-8", $"lock holds {pid} ", $"reader-writer-lock holds {pid} ",
                $"semaphore holds {pid} ", $"semaphore holds {pid} ",
            ],
            lines);
        Assert.Equal("host-8", Assert.Single((await _client.ListAsync(KeyRange.Prefix("kinds/election/"))).Items).Text);
        await leader.ResignAsync();
        Assert.Equal(0, await _client.CountAsync(KeyRange.Prefix("kinds/election")));
    }

    [Fact]
    public async Task A_queue_shows_its_depth_its_oldest_item_and_its_dead_letters()
    {
        var jobs = new DistributedQueue<string>(_client, "listed/jobs");
        await jobs.EnqueueAsync(["dies", "fails", "runs", "waits"]);
        var strict = new DistributedQueue<string>(_client, "listed/jobs") { AttemptsMax = 1 };
        await (await strict.TakeAsync()).DisposeAsync();
        await (await jobs.TakeAsync()).DisposeAsync();
        await using var taken = await jobs.TakeAsync();

        var queue = Assert.Single(await ListAsync("queues", "listed/"));

        Assert.Equal(
            "listed/jobs 3 1 1 2 \"fails\"",
            $"{queue["name"]?["text"]} {queue["depth"]} {queue["taken"]} {queue["dead"]} {queue["oldest"]?["attempt"]} "
                + queue["oldest"]?["value"]?["text"]);
        var letter = Assert.Single(queue["letters"]!.AsArray());
        Assert.Equal("1 \"dies\"", $"{letter?["attempts"]} {letter?["value"]?["text"]}");
    }

    [Theory]
    [InlineData(100)]
    [InlineData(0)]
    public async Task Taken_and_delayed_items_are_told_apart_with_and_without_room_for_markers(int keysMax)
    {
        var name = $"told/{keysMax}/jobs";
        var jobs = new DistributedQueue<string>(_client, name);
        await _client.PutAsync($"{name}/items/{new QueueId(ItemState.Retry, Order: 0, Attempts: 20)}", "\"fails\"");
        await jobs.EnqueueAsync(["runs", "waits"]);
        await _client.Quotas.SetPrefixAsync(name, new PrefixLimits { Keys = keysMax });
        await (await jobs.TakeAsync()).DisposeAsync();
        await using var taken = await jobs.TakeAsync();

        var queue = Assert.Single(await ListAsync("queues", name));

        Assert.Equal(
            "3 1 1 1", $"{queue["depth"]} {queue["taken"]} {queue["delayed"]} {queue["oldest"]?["attempt"]}");
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public Task The_command_line_lists_dead_letters_beyond_one_page() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.SettledAsync();
        using var client = ClusterFixture.Connect(cluster, Wait.Usual);
        for (var i = 10; i < 25; i++)
        {
            await client.PutAsync($"jobs/dead/{i:x36}", new string('x', 1_400_000));
        }

        using var command = KvorumProcess.Start(
            KvorumProcess.Binary,
            ["dead-letters", "list", "jobs", "--limit", "15", "--endpoints", cluster.Nodes[0].ClientUrl],
            new Dictionary<string, string>());

        Assert.Equal(0, await command.WaitForExitAsync(Wait.Usual));
        Assert.Contains($"{24:x36}", command.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("Incomplete", command.Output, StringComparison.Ordinal);
    });

    [Fact]
    public async Task The_command_line_requeues_the_dead_letter_that_it_lists()
    {
        var jobs = new DistributedQueue<string>(_client, "letter/jobs") { AttemptsMax = 1 };
        await jobs.EnqueueAsync("a");
        await (await jobs.TakeAsync()).DisposeAsync();
        var id = $"{(await jobs.ReadDeadLettersAsync().SingleAsync()).Key}"[^36..];

        Assert.Matches($"\n{id} +1 +\"a\"", await DeadLettersAsync(0, "list", "letter/jobs"));
        await DeadLettersAsync(0, "requeue", "letter/jobs", id);

        Assert.Equal("a", await jobs.DequeueAsync());
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_command_line_shows_dead_letters_and_requeues_one_or_all()
    {
        var jobs = new DistributedQueue<string>(_client, "letters/jobs") { AttemptsMax = 2 };
        await jobs.EnqueueAsync(["a", "b", "c"]);
        for (var attempt = 0; attempt < 6; attempt++)
        {
            await (await jobs.TakeAsync()).DisposeAsync();
        }

        var id = $"{(await jobs.ReadDeadLettersAsync().SingleAsync(letter => letter.Value == "b")).Key}"[^36..];
        Assert.Matches($"\n{id} +2 +\"b\"", await DeadLettersAsync(0, "list", "letters/jobs"));
        await DeadLettersAsync(2, "requeue", "letters/jobs");
        await DeadLettersAsync(0, "requeue", "letters/jobs", id);
        await DeadLettersAsync(3, "requeue", "letters/jobs", id);
        Assert.Equal(("b", 0), (await jobs.DequeueAsync(), await jobs.CountAsync()));
        await DeadLettersAsync(0, "requeue", "letters/jobs", "--all");
        Assert.Equal(2, await jobs.CountAsync());
        Assert.Empty(await jobs.ReadDeadLettersAsync().ToListAsync());
        Assert.DoesNotContain(
            "does not exist", await DeadLettersAsync(0, "list", "letters/jobs"), StringComparison.Ordinal);
        Assert.Contains("does not exist", await DeadLettersAsync(0, "list", "letters/job"), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_command_line_shows_etcdctl_beside_this_library_and_names_stay_text()
    {
        EtcdCtl.Require();
        const string Name = "shown/[red]\e[2J\n";
        using var holder = EtcdCtl.Start(nodes.Cluster, "lock", Name);
        await holder.WritesAsync("shown/");
        var waiting = new DistributedLock(_client, Name).AcquireAsync();
        var leadership = await new LeaderElection(_client, "shown/vote").CampaignAsync("ours");
        using var rival = EtcdCtl.Start(nodes.Cluster, "elect", "shown/vote", "theirs");
        using var observer = EtcdCtl.Start(nodes.Cluster, "elect", "-l", "shown/vote");
        await observer.WritesAsync("ours");
        await Wait.UntilAsync(
            "four contenders and a description", Wait.Usual,
            async () => await _client.CountAsync(KeyRange.Prefix("shown/")) == 5);

        using var list = KvorumProcess.Start(
            KvorumProcess.Binary, ["locks", "shown/", "--endpoints", nodes.Cluster.Nodes[0].ClientUrl],
            new Dictionary<string, string>());

        Assert.Equal(0, await list.WaitForExitAsync(Wait.Usual));
        const string Shown = @"shown/\[red\]\\u001b\[2J\\n +lock";
        Assert.Matches(
            $@"\n{Shown} +holds [^@]*\n{Shown} +waits .*@.* pid {Environment.ProcessId} .*\n"
                + $@"shown/vote +election +holds .* pid {Environment.ProcessId} .* ours .*\n.* waits [^@]* theirs ",
            list.Output);
        await leadership.ResignAsync();
        await observer.WritesAsync("theirs");
        Assert.DoesNotContain("kvorum", observer.Output, StringComparison.Ordinal);
        holder.Signal(KvorumProcess.SigTerm);
        await using var held = await waiting.WaitAsync(Wait.Usual);
    }

    private async Task<IEnumerable<JsonNode>> ListAsync(string what, string prefix)
    {
        var response = await _client.SendAsync(RestRequest.Get($"/v1/{what}?prefix={prefix}"), default);
        return JsonNode.Parse(response.Body)?["items"]?.AsArray().OfType<JsonNode>() ?? [];
    }

    private async Task<string> DeadLettersAsync(int exitCode, params string[] words)
    {
        using var command = KvorumProcess.Start(
            KvorumProcess.Binary, ["dead-letters", .. words, "--endpoints", nodes.Cluster.Nodes[0].ClientUrl],
            new Dictionary<string, string>());
        Assert.Equal(exitCode, await command.WaitForExitAsync(Wait.Usual));
        return command.Output + command.Errors;
    }
}
