using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Archive;
using Kvorum.Commands.Undo;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;

namespace Kvorum.SystemTests.Archive;

[Trait("Campaign", "sample")]
public sealed class UndoTests : IDisposable
{
    private readonly TemporaryDirectory _folder = new();

    private string Plan => _folder.At("plan");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public Task It_asks_first_and_spares_what_was_written_after_the_preview() => RunAsync(async (url, client) =>
    {
        await PutAsync(client, "p/changed", "p/deleted", "p/raced", "p/reborn", "p/same", "p/\e[31m", "q");
        var before = await client.PutAsync("p/twice", "old");
        await client.DeleteAsync(KeyRange.Prefix("p/"));
        await PutAsync(client, "p/same", "p/new");
        foreach (var key in (string[])["p/changed", "p/raced", "q"])
        {
            await client.PutAsync(key, "bad");
        }

        var damaged = await DumpAsync(client);
        string[] undo = ["undo", "--prefix=p/", $"--to={before}", $"--endpoints={url}", $"--plan={Plan}"];
        using var unanswered = await KvorumProcess.RunAsync(undo);
        using var dry = await KvorumProcess.RunAsync([.. undo, "--dry-run", "--output=json"]);
        Assert.True(unanswered.ExitCode == 1 && unanswered.Errors.Contains("Use --yes"), unanswered.Errors);
        Assert.Contains("4 to recreate, 2 to revert, 1 to delete.", unanswered.Output);
        Assert.DoesNotContain('\e', unanswered.Output);
        Assert.Equal(7, JsonNode.Parse(dry.Output)?["changes"]?.AsArray().Count);
        Assert.Equal(damaged, await DumpAsync(client));
        Assert.Empty(Directory.GetFiles(_folder.At("")));

        using var run = KvorumProcess.Start(undo);
        await Wait.UntilAsync("the preview", Wait.Usual, () => run.Output.Contains("to delete."));
        await client.PutAsync("p/raced", "later");
        await client.PutAsync("p/reborn", "later");
        await client.PutAsync("p/twice", "later");
        await client.DeleteAsync("p/twice");
        var watch = client.Watch(KeyRange.All, new() { FromRevision = await client.PutAsync("q", "later") + 1 });
        await run.FeedAsync("Y\r\n"u8.ToArray());

        Assert.True(await run.WaitForExitAsync(Wait.Usual) == 0, run.Errors);
        Assert.Contains("Put back 4 of 7 keys. Skipped 3 written after the preview.", run.Output);
        Assert.Equal(
            "p/\e[31m=old p/changed=old p/deleted=old p/raced=later p/reborn=later p/same=old q=later",
            await DumpAsync(client));
        Assert.Equal(
            ["p/new", "p/changed", "p/deleted", "p/\e[31m"], // Deletes first, and last the recreated keys by age.
            await watch.SelectMany(batch => batch.Changes).Select(one => $"{one.Key}").Take(4).ToListAsync());
        Assert.Empty(Directory.GetFiles(_folder.At("")));
    });

    [Fact]
    public Task A_time_is_read_from_the_history_and_after_a_compaction_from_the_archive() => RunAsync(
        async (url, client) =>
        {
            var large = new byte[1_500_000];
            new Random(1).NextBytes(large);
            await PutAsync(client, [.. Enumerable.Range(0, 150).Select(i => $"p/{i}")]);
            foreach (var key in (byte[][])[[.. "p/"u8, 0], [.. "p/"u8, 0, 0], [.. "p/"u8, 1], [.. "p/"u8, 0xFF]])
            {
                await client.PutAsync(key, large);
            }

            var expected = (await client.ListAsync(KeyRange.All)).Items.Select(item => (item.Key, item.Value)).ToList();
            using var archive = ArchiveSource.Open(_folder.At("archive"), null, null);
            await archive.ReachesAsync(await client.PutAsync("z", "so that time passes"));
            var to = DateTimeOffset.UtcNow;
            await archive.ReachesAsync(await client.PutAsync("z", "on both sides"));
            foreach (var source in (string[])["history", "archive"])
            {
                await client.DeleteAsync(KeyRange.Prefix("p/"));
                var revision = await client.PutAsync("p/new", "bad");
                await archive.ReachesAsync(revision);
                await (source == "archive" ? client.CompactAsync(revision) : Task.CompletedTask);

                var result = await UndoAsync(url, $"--to={to:O}");

                Assert.Equal((source, 155), ((string?)result["source"], (int?)result["written"]));
                var found = await client.ListAsync(KeyRange.Prefix("p/"));
                Assert.Equal(expected, found.Items.Select(item => (item.Key, item.Value)));
            }

            using var scratch = ReplayEngine.Temporary(isOnDisk: false);
            var foreign = Assert.Throws<ArchiveException>(() => PastKeys.InArchive(
                archive, scratch, "another cluster", KeyRange.All, new PointInTime(2), CancellationToken.None));
            Assert.Contains("name it with --timeline", foreign.Message);
        },
        $"--archive={_folder.At("archive")}");

    [Fact]
    public Task Keys_with_a_lease_change_only_on_request_and_never_outlive_it() => RunAsync(async (url, client) =>
    {
        var hour = TimeSpan.FromHours(1);
        var (alive, ended) = (await client.GrantFixedLeaseAsync(hour), await client.GrantFixedLeaseAsync(hour));
        await client.PutAsync("p/alive", "old", new PutOptions { LeaseId = alive });
        await client.PutAsync("p/ended", "old", new PutOptions { LeaseId = ended });
        var before = await client.PutAsync("p/plain", "old");
        await client.DeleteAsync(KeyRange.Prefix("p/"));
        await client.RevokeLeaseAsync(ended);
        await client.PutAsync("p/lock", "held", new PutOptions { LeaseId = alive });

        Assert.Equal(3, (int?)(await UndoAsync(url, $"--to={before}"))["leased"]);
        Assert.Equal("p/lock=held p/plain=old", await DumpAsync(client));
        Assert.Equal(1, (int?)(await UndoAsync(url, $"--to={before}", "--include-leased"))["lease_ended"]);
        Assert.Equal("p/alive=old p/plain=old", await DumpAsync(client));
        Assert.Equal(alive, (await client.GetAsync("p/alive"))?.LeaseId);
    });

    [Fact]
    public Task A_stopped_undo_resumes_from_its_plan_without_the_history() => RunAsync(async (url, client) =>
    {
        await PutAsync(client, [.. Enumerable.Range(100, 200).Select(i => $"p/{i}")]);
        var before = (await client.ListAsync(KeyRange.All)).Revision;
        await client.DeleteAsync(KeyRange.Prefix("p/"));
        string[] quota = ["prefix", "p/", $"--endpoints={url}"];
        using var limited = await KvorumProcess.RunAsync(["quota", "set", .. quota, "--keys=100"]);
        string[] undo = ["undo", "--prefix=p/", $"--endpoints={url}", $"--plan={Plan}", "--yes"];

        using var first = await KvorumProcess.RunAsync([.. undo, $"--to={before}"]);
        Assert.True(first.ExitCode == 1 && first.Errors.Contains("Stopped after 100 of 200"), first.Errors);
        using var lifted = await KvorumProcess.RunAsync(["quota", "remove", .. quota]);
        await client.DeleteAsync("p/100");
        await client.CompactAsync(await client.PutAsync("p/299", "later"));
        using var other = await KvorumProcess.RunAsync([.. undo, "--to=2"]);
        Assert.True(other.ExitCode == 1 && other.Errors.Contains($"--to '{before}'"), other.Errors);

        var latest = await client.PutAsync("p/299", "later");
        using var dry = await KvorumProcess.RunAsync([.. undo, $"--to={latest}", "--dry-run"]);
        Assert.Contains("would resume instead", dry.Errors);

        var whole = await File.ReadAllBytesAsync(Plan);
        await File.WriteAllBytesAsync(Plan, [.. whole[..20], (byte)~whole[20], .. whole[21..]]);
        using var damaged = await KvorumProcess.RunAsync([.. undo, $"--to={before}"]);
        Assert.True(damaged.ExitCode == 1 && damaged.Errors.Contains("damaged or foreign"), damaged.Errors);
        await File.WriteAllBytesAsync(Plan, whole);
        using var declined = await KvorumProcess.RunAsync([.. undo[..^1], $"--to={before}"], "n"u8.ToArray());
        Assert.True(declined.ExitCode == 1 && declined.Errors.Contains("100 of 200"), declined.Errors);

        using var second = await KvorumProcess.RunAsync([.. undo, $"--to={before}"]);
        Assert.True(second.Output.Contains("Put back 199 of 200 keys."), second.Output + second.Errors);
        Assert.Contains("was compacted", second.Errors);
        Assert.Equal((null, "later"), (await client.GetAsync("p/100"), (await client.GetAsync("p/299"))?.Text));
        Assert.Equal(199, await client.CountAsync(KeyRange.All));

        using var future = await KvorumProcess.RunAsync([.. undo, "--to=1430"]);
        Assert.True(future.ExitCode == 1 && future.Errors.Contains("A number is a revision"), future.Errors);
        using var gone = await KvorumProcess.RunAsync([.. undo, $"--to={before}"]);
        Assert.True(gone.ExitCode == 1 && gone.Errors.Contains("has no archive"), gone.Errors);
    });

    [Fact]
    public Task A_key_created_and_deleted_just_before_the_write_stays_deleted() => RunAsync(async (_, client) =>
    {
        using (var draft = UndoPlan.Draft(Plan, new("", "p/", "1", ""), await client.PutAsync("q", "old"), 1, ""))
        {
            draft.Add(new("p/a", "old", Lease: 0, ExpectedRevision: 0));
            draft.Add(new("p/b", "old", Lease: 0, ExpectedRevision: 0));
            draft.Confirm();
        }

        using var plan = UndoPlan.Open(Plan);
        await new UndoRun(client, plan, TextWriter.Null, CancellationToken.None)
        {
            BeforeWrite = async () =>
            {
                await client.PutAsync("p/a", "later");
                await client.DeleteAsync("p/a");
            },
        }.RunAsync();

        Assert.Equal(new UndoTally(Written: 1, Changed: 1, 0, 0), plan.Tally);
        Assert.Equal("p/b=old q=old", await DumpAsync(client));
    });

    [Fact]
    public Task A_user_undoes_only_the_prefixes_that_it_may_write() => RunAsync(async (url, client) =>
    {
        await PutAsync(client, [.. Enumerable.Range(0, 25).Select(i => $"p/{i}")]);
        var before = await client.PutAsync("q/a", "old");
        await client.DeleteAsync(KeyRange.All);
        await client.Auth.AddUserAsync("root", "pw");
        await client.Auth.GrantRoleAsync("root", "root");
        await client.Auth.AddRoleAsync("team");
        await client.Auth.GrantPermissionAsync("team", PermissionType.ReadWrite, KeyRange.Prefix("p/"));
        await client.Auth.AddUserAsync("ann", "pw");
        await client.Auth.GrantRoleAsync("ann", "team");
        await client.Auth.EnableAsync();

        var result = await UndoAsync(url, $"--to={before}", "--user=ann:pw", "--unordered");
        Assert.Equal(25, (int?)result["written"]);
        using var foreign = await KvorumProcess.RunAsync(
            ["undo", "--prefix=q/", $"--to={before}", $"--endpoints={url}", "--user=ann:pw", "--dry-run"]);
        Assert.True(foreign.ExitCode == 1 && foreign.Errors.Contains("ermission"), foreign.Errors);
        Assert.DoesNotContain("old", foreign.Output);
    }, "--max-txn-ops=20");

    [Fact]
    public Task A_time_that_a_restarted_node_does_not_know_comes_from_another() => Cluster.RunAsync(3, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        using var client = new KvorumClient(leader.ClientUrl);
        var written = await client.PutAsync("p/a", "old");

        // A node dates a write when it applies it, and a follower may do that after the response.
        foreach (var node in cluster.Nodes)
        {
            await Wait.UntilAsync($"the time of the write on {node.Name}", Wait.Usual, async () =>
                await node.SendAsync(HttpMethod.Get, $"/v1/revision?at={written}") is (200, _));
        }

        var (to, follower) = (DateTimeOffset.UtcNow, cluster.Nodes.First(node => node != leader));
        follower.Kill();
        follower.Start();
        await Wait.UntilAsync(
            "the follower", Wait.Usual, async () => await follower.StateAsync() is { HasQuorum: true });
        await client.DeleteAsync("p/a");

        Assert.Equal(1, (int?)(await UndoAsync(follower.ClientUrl, $"--to={to:O}"))["written"]);
    });

    [Fact]
    public Task A_write_that_no_node_can_place_is_reverted_only_on_request() => Cluster.RunAsync(3, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        ClusterNode[] followers = [.. cluster.Nodes.Where(node => node != leader)];
        using var client = new KvorumClient(leader.ClientUrl);
        var written = 0L;
        long?[] applied = [];
        await Wait.UntilAsync("a write that the followers apply on time", Wait.Usual, async () =>
        {
            written = await client.PutAsync("p/a", $"after {written}");
            applied = await Task.WhenAll(followers.Select(async node =>
                await node.SendAsync(HttpMethod.Get, $"/v1/revision?at={written}") is (200, var body)
                && JsonNode.Parse(body) is { } mark && (bool?)mark["exact"] is true
                    ? ((DateTimeOffset?)mark["time"])?.ToUnixTimeMilliseconds()
                    : null));
            return applied[0] - applied[1] is > -500 and < 500;
        });

        // Only the leader knew whether it had acknowledged the write by then.
        leader.Kill();
        await cluster.LeaderAsync();
        string[] undo =
        [
            "undo", "--prefix=p/", $"--to=@{applied.Min() - 1}", $"--endpoints={followers[0].ClientUrl}",
            $"--plan={Plan}",
        ];
        using var refused = await KvorumProcess.RunAsync([.. undo, "--yes"]);

        Assert.True(refused.ExitCode == 1 && refused.Errors.Contains("Nothing was changed"), refused.Errors);
        Assert.Contains($"--to {written} to keep them", refused.Output);
        using var asked = await KvorumProcess.RunAsync(undo, "y"u8.ToArray());
        Assert.True(asked.ExitCode == 0, asked.Errors);
    });

    [Fact]
    public Task A_restarted_node_offers_no_revision_that_it_cannot_date() => Cluster.RunAsync(1, async cluster =>
    {
        var node = await cluster.LeaderAsync();
        await node.PutAsync("key", "old");
        var to = DateTimeOffset.UtcNow;
        node.Kill();
        node.Start();
        await cluster.LeaderAsync();

        using var undo = await KvorumProcess.RunAsync(
            ["undo", "--prefix=key", $"--to={to:O}", $"--endpoints={node.ClientUrl}", "--dry-run"]);

        Assert.Equal(1, undo.ExitCode);
        Assert.Contains("No node can tell its revision", undo.Errors);
        Assert.DoesNotContain("nearest", undo.Errors);
    });

    private static Task RunAsync(Func<string, KvorumClient, Task> story, params string[] flags) => Cluster.RunAsync(
        1,
        async cluster =>
        {
            var url = (await cluster.LeaderAsync()).ClientUrl;
            using var client = new KvorumClient(url);
            await story(url, client);
        },
        flags);

    private static async Task PutAsync(KvorumClient client, params string[] keys)
    {
        foreach (var key in keys)
        {
            await client.PutAsync(key, "old");
        }
    }

    private static async Task<string> DumpAsync(KvorumClient client) =>
        string.Join(' ', (await client.ListAsync(KeyRange.All)).Items.Select(item => $"{item.Key}={item.Text}"));

    private async Task<JsonNode> UndoAsync(string url, params string[] arguments)
    {
        using var run = await KvorumProcess.RunAsync(
            ["undo", "--prefix=p/", $"--endpoints={url}", $"--plan={Plan}", "--yes", "--output=json", .. arguments]);
        Assert.True(run.ExitCode == 0, run.Errors);
        return Assert.IsType<JsonObject>(JsonNode.Parse(run.Output));
    }
}
