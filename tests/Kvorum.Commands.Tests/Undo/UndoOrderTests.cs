using Kvorum.Client;
using Kvorum.Commands.Tests.Archive;
using Kvorum.Commands.Undo;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using static Kvorum.Commands.Tests.Archive.ArchivedNode;

namespace Kvorum.Commands.Tests.Undo;

public sealed class UndoOrderTests : IAsyncLifetime
{
    private static readonly KeyRange Range = KeyRange.Prefix("p/");
    private static readonly int[] Numbers = [.. Enumerable.Range(0, 80)];

    private readonly ArchivedNode _node = new();

    private KvorumClient Client => _node.Client;

    private DistributedList<int> List => new(Client, "p/list");

    private string Plan => _node.Folder.At("plan");

    public ValueTask InitializeAsync() =>
        new(_node.StartAsync(_node.Options().With(new ArchivingOptions()), waits: false));

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [InlineData(0, 80, 80)]
    [InlineData(0, 3, 80)]
    [InlineData(7, 1, 73)]
    [InlineData(78, 2, 2)]
    public async Task A_list_comes_back_in_order_for_readers_and_subscribers(int first, int removed, int written)
    {
        var before = await FillAsync();
        foreach (var item in (await List.ReadAsync(Cancel)).Skip(first).Take(removed))
        {
            await List.RemoveAsync(item, Cancel);
        }

        Assert.Equal(new UndoTally { Written = written }, await UndoAsync(before));

        var items = await List.ReadAsync(Cancel);
        Assert.Equal(Numbers, items.Select(item => item.Value));
        Assert.Equal(80, items.DistinctBy(item => item.Position).Count());
        var resumed = List.FollowAsync(items[0].Position, Cancel).Select(item => item.Value).Take(79);
        Assert.Equal(Numbers[1..], await resumed.ToArrayAsync(Cancel));
        Assert.Equal(default, await UndoAsync(before));
    }

    [Theory]
    [InlineData("fe")]
    [InlineData("ff")]
    public async Task A_queue_comes_back_in_order_whatever_its_random_digits_are(string digits)
    {
        var batch = $"p/queue/items/{QueueId.Draw(1)[..^7]}{digits}00000";
        var puts = new Transaction().Then([.. Numbers[..3].Select(i => Step.Put($"{batch}{i:x4}", $"{i}"))]);
        var before = (await Client.CommitAsync(puts, Cancel)).Revision;
        await Client.DeleteAsync($"{batch}0000", Cancel);

        await UndoAsync(before);

        var queue = new DistributedQueue<int>(Client, "p/queue");
        foreach (var expected in Numbers[..3])
        {
            Assert.Equal(expected, await queue.DequeueAsync(Cancel));
        }
    }

    [Fact]
    public async Task Queues_of_both_kinds_get_their_consumed_items_back_in_front_and_other_keys_stay()
    {
        var queue = new DistributedQueue<int>(Client, "p/queue");
        var before = 0L;
        foreach (var number in Numbers[..6])
        {
            await queue.EnqueueAsync(number, Cancel);
            await Client.PutAsync($"p/etcd/189359460500000000{9 - number}", $"{number}", cancellationToken: Cancel);
            before = await Client.PutAsync($"p/plain/{9 - number}", $"{number}", cancellationToken: Cancel);
        }

        await queue.DequeueAsync(Cancel);
        await Client.DeleteAsync("p/etcd/1893594605000000009", cancellationToken: Cancel);
        await Client.PutAsync("p/etcd/1893594605000000006", "overwritten", cancellationToken: Cancel);
        await Client.DeleteAsync("p/plain/9", cancellationToken: Cancel);
        await Client.DeleteAsync("p/plain/8", cancellationToken: Cancel);

        await UndoAsync(before);

        foreach (var number in Numbers[..6])
        {
            Assert.Equal(number, await queue.DequeueAsync(Cancel));
        }

        Assert.Equal("012345", await ValuesAsync("p/etcd/", item => item.ModRevision));
        Assert.Equal("234501", await ValuesAsync("p/plain/", item => item.CreateRevision));
    }

    [Fact]
    public async Task A_list_that_was_put_back_without_its_order_is_repaired()
    {
        var before = await FillAsync();
        await List.ClearAsync(Cancel);
        await UndoAsync(before, keepsOrder: false);

        await UndoAsync(before);

        Assert.Equal(Numbers, (await List.ReadAsync(Cancel)).Select(item => item.Value));
    }

    [Fact]
    public async Task Recreated_and_moved_items_of_one_large_append_keep_their_order()
    {
        var before = await FillAsync();
        var items = await List.ReadAsync(Cancel);
        await List.RemoveAsync(items[5], Cancel);
        await List.RemoveAsync(items[72], Cancel);

        await UndoAsync(before);

        Assert.Equal(Numbers, (await List.ReadAsync(Cancel)).Select(item => item.Value));
    }

    [Fact]
    public async Task Under_nospace_no_item_is_removed_for_a_move()
    {
        var before = (await List.AppendAsync(Numbers[..5], Cancel)).Revision;
        await List.RemoveAsync((await List.ReadAsync(Cancel))[0], Cancel);
        using var http = new HttpClient();
        using var alarm = new StringContent("""{"action":"ACTIVATE","alarm":"NOSPACE"}""");
        var url = new Uri(_node.Server.ClientUrls[0], "/v3/maintenance/alarm");
        using var raised = await http.PostAsync(url, alarm, Cancel);
        raised.EnsureSuccessStatusCode();

        await Assert.ThrowsAnyAsync<KvorumClientException>(() => UndoAsync(before));

        Assert.Equal(Numbers[1..5], (await List.ReadAsync(Cancel)).Select(item => item.Value));
    }

    [Fact]
    public async Task An_item_that_a_consumer_holds_does_not_move()
    {
        var queue = new DistributedQueue<int>(Client, "p/queue");
        await queue.EnqueueAsync(0, Cancel);
        await queue.EnqueueAsync(1, Cancel);
        var before = await UndoPreview.RevisionAsync(Client, Range, Cancel);
        await queue.DequeueAsync(Cancel);
        await using var taken = await queue.TakeAsync(Cancel);

        Assert.Equal(new UndoTally { Written = 1, Changed = 1 }, await UndoAsync(before));
    }

    [Fact]
    public async Task Ids_that_look_like_queue_items_are_reverted_in_place()
    {
        await Client.PutAsync("p/users/1234567890123456789", "old", cancellationToken: Cancel);
        var before = await Client.PutAsync("p/users/1234567890123456790", "other", cancellationToken: Cancel);
        await Client.PutAsync("p/users/1234567890123456789", "new", cancellationToken: Cancel);

        Assert.Equal(new UndoTally { Written = 1 }, await UndoAsync(before));
    }

    /// <summary>The state after each revision is what a kill at that moment would leave.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task No_revision_lacks_or_repeats_an_item_although_the_undo_is_interrupted(bool keepsPlan)
    {
        var before = await FillAsync();
        await List.RemoveAsync((await List.ReadAsync(Cancel))[0], Cancel);
        var first = await UndoPreview.RevisionAsync(Client, Range, Cancel);
        foreach (var writes in (int[])[3, 4, int.MaxValue])
        {
            using var plan = File.Exists(Plan) ? UndoPlan.Open(Plan) : await PlanAsync(before, keepsPlan ? Plan : null);
            var left = writes;
            var run = new UndoRun(Client, plan, TextWriter.Null, Cancel)
            {
                BeforeWrite = () => --left < 0 ? throw new TimeoutException() : Task.CompletedTask,
            };
            Assert.Equal(writes < int.MaxValue, await Record.ExceptionAsync(run.RunAsync) is TimeoutException);
        }

        Assert.Equal(Numbers, (await List.ReadAsync(Cancel)).Select(item => item.Value));
        for (var at = await UndoPreview.RevisionAsync(Client, Range, Cancel); at > first; at--)
        {
            var items = await Client.ScanAsync(Range, new ReadOptions { AtRevision = at }, Cancel).ToListAsync(Cancel);
            Assert.Equal(Numbers.Select(number => $"{number}").Order(), items.Select(item => item.Text).Order());
        }
    }

    [Fact]
    public async Task Moves_whose_progress_was_not_saved_are_not_repeated()
    {
        var before = await FillAsync();
        await List.RemoveAsync((await List.ReadAsync(Cancel))[0], Cancel);
        using var plan = await PlanAsync(before, path: null);
        await new UndoRun(Client, plan, TextWriter.Null, Cancel).RunAsync();
        var done = await UndoPreview.RevisionAsync(Client, Range, Cancel);

        plan.Advance(default);
        await new UndoRun(Client, plan, TextWriter.Null, Cancel).RunAsync();

        Assert.Equal(new UndoTally { Written = 80 }, plan.Tally);
        Assert.Equal(done, await UndoPreview.RevisionAsync(Client, Range, Cancel));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_resumed_undo_recreates_only_items_that_release_0_9_was_moving(bool isMoving)
    {
        var before = await FillAsync();
        var items = await List.ReadAsync(Cancel);
        await List.RemoveAsync(items[0], Cancel);
        using (var plan = await PlanAsync(before, Plan))
        {
            var run = new UndoRun(Client, plan, TextWriter.Null, Cancel)
            {
                BeforeWrite = () => plan.Tally.Total == 3 ? throw new TimeoutException() : Task.CompletedTask,
            };
            await Assert.ThrowsAsync<TimeoutException>(run.RunAsync);
        }

        // The header follows the magic, its length and its checksum. Its fourth field is "within a move".
        var file = await File.ReadAllBytesAsync(Plan, Cancel);
        file[16 + 24] = isMoving ? (byte)1 : (byte)0;
        BitConverter.GetBytes(Storage.Crc32C.Of(file.AsSpan(16, BitConverter.ToInt32(file, 8)))).CopyTo(file, 12);
        await File.WriteAllBytesAsync(Plan, file, Cancel);
        await List.RemoveAsync(items[3], Cancel);

        using var next = UndoPlan.Open(Plan);
        await new UndoRun(Client, next, TextWriter.Null, Cancel).RunAsync();
        var expected = Numbers.Where(number => isMoving || number != 3);
        Assert.Equal(expected, (await List.ReadAsync(Cancel)).Select(item => item.Value));
    }

    [Fact]
    public async Task An_item_that_nearly_fills_a_request_and_its_quota_moves()
    {
        var list = new DistributedList<string>(Client, "p/list");
        await list.AppendAsync("first", Cancel);
        var before = (await list.AppendAsync(new string('x', 1_400_000), Cancel)).Revision;
        await list.RemoveAsync((await list.ReadAsync(Cancel))[0], Cancel);
        await SetQuotaAsync(new Kv.PrefixQuota("p/"u8.ToArray()) { BytesMax = 1_400_200, KeysMax = 2 });

        Assert.Equal(new UndoTally { Written = 2 }, await UndoAsync(before));
        Assert.Equal([5, 1_400_000], (await list.ReadAsync(Cancel)).Select(item => item.Value.Length));
    }

    [Theory]
    [InlineData("p/hashes/", "aaaaaaaaaaaa4aaaaaaaaaaaaaaaaaaa0000", "ffffffffffffffffffffffffffffffffffff")]
    [InlineData("p/queue/items/", "000000000001400000000000000700000000", "other")] // Held under a lease.
    [InlineData("p/users/", "1234567890123456790", "other")]
    public async Task Keys_that_only_resemble_items_keep_their_names(string folder, string name, string sibling)
    {
        string[] firsts = [$"{folder}bbbbbbbbbbbb4bbbbbbbbbbbbbbbbbbb0000", $"{folder}1234567890123456789"];
        string[] keys = [.. firsts, folder + name, folder + sibling];
        var before = 0L;
        foreach (var key in keys)
        {
            before = await Client.PutAsync(key, "old", cancellationToken: Cancel);
        }

        await Client.CommitAsync(new Transaction().Then([.. firsts.Select(key => Step.Delete(key))]), Cancel);
        await Client.PutAsync(folder + name, "new", cancellationToken: Cancel);
        await UndoAsync(before);

        Assert.Equal(
            keys.Order(StringComparer.Ordinal).Select(key => $"{key}=old"),
            (await Client.ListAsync(Range, cancellationToken: Cancel)).Items.Select(item => $"{item.Key}={item.Text}"));
    }

    [Theory]
    [InlineData("p/a", true)]
    [InlineData("elsewhere", false)]
    public async Task A_time_is_doubtful_only_if_the_prefix_was_written_around_it(string key, bool isDoubtful)
    {
        var before = await Client.PutAsync("p/a", "1", cancellationToken: Cancel);
        var around = await Client.PutAsync(key, "2", cancellationToken: Cancel);
        await Client.PutAsync("p/a", "3", cancellationToken: Cancel);
        var (past, _) = await PastKeys.InHistoryAsync(Client, Range, new PointInTime(before), Cancel);

        var doubtful = Assert.IsType<PastKeys>(past) with { RevisionMax = around };

        Assert.Equal(isDoubtful, await doubtful.IsDoubtfulAsync(Client, Range, Cancel));
    }

    [Fact]
    public async Task An_item_that_is_removed_after_the_preview_is_not_moved_back()
    {
        var before = await FillAsync();
        var items = await List.ReadAsync(Cancel);
        await List.RemoveAsync(items[0], Cancel);
        using var plan = await PlanAsync(before, path: null);
        await List.RemoveAsync(items[1], Cancel);

        await new UndoRun(Client, plan, TextWriter.Null, Cancel).RunAsync();

        Assert.Equal(new UndoTally { Written = 79, Changed = 1 }, plan.Tally);
        Assert.Equal([0, .. Numbers[2..]], (await List.ReadAsync(Cancel)).Select(item => item.Value));
    }

    [Fact]
    public async Task An_undo_completes_if_its_result_fits_the_quota()
    {
        var large = new byte[300_000]; // Each gets a transaction of its own.
        await Client.PutAsync("p/a", large, cancellationToken: Cancel);
        await Client.PutAsync("p/b", large, cancellationToken: Cancel);
        var before = await Client.PutAsync("p/y", "", cancellationToken: Cancel);
        await Client.DeleteAsync("p/a", cancellationToken: Cancel);
        await Client.PutAsync("p/b", "", cancellationToken: Cancel);
        await Client.PutAsync("p/y", large, cancellationToken: Cancel);
        await Client.PutAsync("p/z", large, cancellationToken: Cancel);
        await SetQuotaAsync(new Kv.PrefixQuota("p/"u8.ToArray()) { BytesMax = 600_009, KeysMax = 3 });

        Assert.Equal(new UndoTally { Written = 4 }, await UndoAsync(before));
    }

    /// <summary>Release 0.3 wrote it, and stopped at a quota after deleting p/z.</summary>
    [Fact]
    public void A_plan_of_the_first_format_resumes()
    {
        File.Copy(Repository.At("tests/Kvorum.Commands.Tests/Undo/Version1.plan"), Plan);
        using var plan = UndoPlan.Open(Plan);

        Assert.Equal((3, 1), (plan.Count, plan.Tally.Written));
        Assert.Equal(["recreate p/a", "recreate p/b"], plan.Next(64, 1_000).Select(one => $"{one.Action} {one.Key}"));
    }

    [Fact]
    public void Without_a_writable_directory_a_large_undo_asks_for_one()
    {
        Assert.Equal((true, false), (UndoPlan.IsWritable(Plan), UndoPlan.IsWritable($"{Plan}/missing/plan")));
        using var plan = UndoPlan.Draft(null, new("", "p/", "1", ""), 2, 1, "");

        var refusal = Assert.Throws<IOException>(() => plan.Add(new("p/a", new byte[32 << 20], 0, 0)));

        Assert.EndsWith("name a file in a writable directory.", refusal.Message);
    }

    /// <summary>Single appends around one that is larger than a transaction of an undo.</summary>
    private async Task<long> FillAsync()
    {
        var last = default(ListPosition);
        foreach (var items in Numbers[..5].Chunk(1).Append(Numbers[5..75]).Concat(Numbers[75..].Chunk(1)))
        {
            last = await List.AppendAsync(items, Cancel);
        }

        return last.Revision;
    }

    private async Task SetQuotaAsync(Kv.PrefixQuota quota)
    {
        await Wait.UntilAsync(
            "the cluster version", Wait.Usual,
            () => _node.Server.Context.Status.ClusterVersion >= Kv.ClusterVersion.Quotas);
        await _node.Server.Context.Gate.RunningNode.ProposeAsync(new Kv.SetQuota(quota), Wait.Usual, Cancel);
    }

    private async Task<string> ValuesAsync(string prefix, Func<KeyValue, long> order) => string.Concat(
        (await Client.ListAsync(KeyRange.Prefix(prefix), Cancel)).Items.OrderBy(order).Select(one => one.Text));

    private async Task<UndoPlan> PlanAsync(long revision, string? path, bool keepsOrder = true)
    {
        var (past, _) = await PastKeys.InHistoryAsync(Client, Range, new PointInTime(revision), Cancel);
        var now = await UndoPreview.RevisionAsync(Client, Range, Cancel);
        var plan = UndoPlan.Draft(path, new("", "p/", "", ""), now, revision, "");
        await new UndoPreview(Assert.IsType<PastKeys>(past), now) { KeepsOrder = keepsOrder }
            .CompareAsync(Client.ScanAsync(Range, new ReadOptions { AtRevision = now }, Cancel), plan.Add);
        plan.Confirm();
        return plan;
    }

    private async Task<UndoTally> UndoAsync(long revision, bool keepsOrder = true)
    {
        using var plan = await PlanAsync(revision, path: null, keepsOrder);
        await new UndoRun(Client, plan, TextWriter.Null, Cancel).RunAsync();
        return plan.Tally;
    }
}
