using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Raft;
using Kvorum.Server.Backup.Restore;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>A restored or forced cluster continues above every revision that clients have seen.</summary>
public sealed class RevisionJumpTests
{
    private static readonly DateTimeOffset Noon = new(2030, 1, 1, 12, 0, 0, TimeSpan.Zero);
    private static readonly EtcdImportOptions Restore = new() { IsCompacted = true, JumpsAtStart = true };

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public void Restores_in_quick_succession_rise_whichever_backup_they_use()
    {
        const int WritesPerSecond = 500_000;
        var first = RevisionJump.Target(used: 20, Noon);
        var second = RevisionJump.Target(first + 5, Noon.AddSeconds(1));
        var sameBackup = RevisionJump.Target(first + 5, Noon.AddSeconds(2));
        var olderBackup = RevisionJump.Target(used: 20, Noon.AddSeconds(3));

        long[] all = [first, second, sameBackup, olderBackup];
        Assert.All(all.Zip(all[1..]), pair => Assert.True(pair.First + WritesPerSecond < pair.Second));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(1970)]
    [InlineData(2027)]
    [InlineData(9999)]
    public void A_wrong_clock_still_raises_the_revision_and_keeps_it_exact_in_json(int year)
    {
        var revision = RevisionJump.Target(used: 20, Noon);
        for (var restores = 0; restores < 100; restores++)
        {
            var next = RevisionJump.Target(revision, Noon.AddYears(year - Noon.Year));
            Assert.InRange(next, revision + RevisionJump.Margin, (1L << 53) - 1);
            revision = next;
        }
    }

    [Fact]
    public void Two_restores_of_a_backup_from_a_clock_that_was_ahead_differ()
    {
        var used = RevisionJump.Target(used: 20, Noon.AddYears(10));
        Assert.True(RevisionJump.Target(used, Noon) + 50_000 < RevisionJump.Target(used, Noon.AddMinutes(1)));
    }

    /// <summary>The first leader commits only some of its steps, and the second has not applied them yet.</summary>
    [Theory]
    [InlineData(500)]
    [InlineData(2_000)]
    public void Two_leaders_jump_once_and_no_write_precedes_the_compaction(long second)
    {
        for (var committed = 0; committed <= 4; committed++)
        {
            using var engine = MemoryEngine.Create();
            var machine = Restored(engine);
            var restore = Assert.IsType<Migration>(machine.Migration);
            Command[] log =
                [.. RestoreCompletion.Steps(restore, 1_000)[..committed], .. RestoreCompletion.Steps(restore, second)];
            Array.ForEach(log, step => Apply(machine, step));
            var expected = committed == 0 ? second : 1_000;
            if (RevisionJump.IsPending(machine))
            {
                Assert.Equal(CommandStatus.Migrating, Apply(machine, new Put("k"u8.ToArray(), default)).Status);
                Array.ForEach(RestoreCompletion.Steps(restore, machine.Revision), step => Apply(machine, step));
            }

            Assert.Equal(expected + 1, Apply(machine, new Put("k"u8.ToArray(), default)).Revision);
            Array.ForEach(RestoreCompletion.Steps(restore, 9_000), step => Apply(machine, step));
            Assert.Equal((expected + 1, expected), (machine.Revision, engine.CompactedRevision));
        }
    }

    [Fact]
    public async Task Nothing_is_served_before_the_jump_and_no_restart_repeats_it()
    {
        await using var cluster = new TestCluster(3);
        var backup = await ReplacedClusterTests.WriteAndStopAsync(cluster);
        for (var i = 1; i <= 3; i++)
        {
            Directory.Delete(cluster.Options(i).DataPath, recursive: true);
            Assert.Equal(2, EtcdImport.Run(cluster.Options(i), backup, Restore).Revision);
        }

        var node = (await cluster.StartAsync(cluster.Options(1))).Node;
        var key = "key"u8.ToArray();
        using var resumed = node.Watch(new(key, default, StartRevision: 7), _ => { });
        using var fresh = node.Watch(new(key, default, StartRevision: 0), _ => { });
        List<KeyEvent> events = [];
        Assert.Equal((default, default), (resumed.Take(events), fresh.Take(events)));
        var read = node.ReadAsync(new RangeQuery(key, default), Consistency.Local, Wait.Usual, Cancel);
        var write = node.ProposeAsync(new Put(key, default), Wait.Usual, Cancel);
        var before = RevisionJump.Target(used: 0, DateTimeOffset.UtcNow);

        await Task.WhenAll(cluster.StartAsync(cluster.Options(2)), cluster.StartAsync(cluster.Options(3)));

        var written = (await write).Revision;
        Assert.InRange(written, before, RevisionJump.Target(used: 0, DateTimeOffset.UtcNow));
        Assert.InRange((await read).Revision, written - 1, written);
        Assert.Equal(written - 1, resumed.Take(events).CompactedRevision);
        await Wait.UntilAsync("the event", Wait.Usual, () => fresh.Take(events).Revision == written);
        Assert.Equal(written, Assert.Single(events).Revision);
        Assert.Null(node.Migration);

        await Task.WhenAll(cluster.Servers.Select(server => server.StopAsync()));
        await cluster.StartAllAsync();
        Assert.Equal(written + 1, await cluster.Servers[^1].Node.PutTextAsync("key", "again", Cancel));
    }

    [Fact]
    public async Task A_late_member_is_restored_but_none_twice_beside_the_running_ones()
    {
        await using var cluster = new TestCluster(3);
        var backup = await ReplacedClusterTests.WriteAndStopAsync(cluster);
        RestoreMember(1);
        RestoreMember(2);
        var early = await Task.WhenAll(cluster.StartAsync(cluster.Options(1)), cluster.StartAsync(cluster.Options(2)));
        RestoreMember(3);
        var late = await cluster.StartAsync(cluster.Options(3));
        await late.Node.PutTextAsync("later", "1", Cancel);
        await Task.WhenAll(early.Select(server => server.Node.GetTextAsync("later", Cancel)));
        await late.StopAsync();

        var refusal = Assert.Throws<IOException>(() => RestoreMember(3));
        Assert.Contains("still runs from an earlier restore", refusal.Message, StringComparison.Ordinal);

        await Task.WhenAll(early.Select(server => server.StopAsync()));
        Array.ForEach([1, 2, 3], RestoreMember);
        await cluster.StartAllAsync();
        Assert.Null(await cluster.Servers[^1].Node.GetTextAsync("later", Cancel));

        void RestoreMember(int number)
        {
            var options = cluster.Options(number);
            if (Directory.Exists(options.DataPath))
            {
                Directory.Delete(options.DataPath, recursive: true);
            }

            EtcdImport.Run(options, backup, Restore);
        }
    }

    [Fact]
    public async Task An_archive_with_revisions_ahead_of_the_clock_is_passed()
    {
        const long Used = RevisionJump.ClockRevisionMax;
        await using var cluster = new TestCluster(3);
        var backup = await ReplacedClusterTests.WriteAndStopAsync(cluster);
        var options = cluster.Options(1) with { InitialCluster = [cluster.Options(1).InitialCluster[0]] };
        Directory.Delete(options.DataPath, recursive: true);
        EtcdImport.Run(options, backup, Restore with { UsedRevision = Used });

        var node = (await cluster.StartAsync(options)).Node;

        Assert.InRange(await node.PutTextAsync("key", "new", Cancel), Used + RevisionJump.Margin, 1L << 53);
    }

    [Fact]
    public async Task A_lagging_survivor_is_forced_above_the_lost_writes_once()
    {
        await using var cluster = new TestCluster(3);
        await cluster.StartAllAsync();
        var (survivor, other) = (cluster.Servers[0], cluster.Servers[1].Node);
        await survivor.Node.PutTextAsync("deleted", "1", Cancel);
        await survivor.Node.DeleteAsync("deleted", Cancel);
        await survivor.Node.PutTextAsync("key", "old", Cancel);
        await survivor.Node.PutTextAsync("key", "kept", Cancel);
        var index = survivor.Node.Marks.Last.Index;
        await Wait.UntilAsync("the write on the disk", Wait.Usual, () => survivor.Node.TermAt(index) is not null);
        await survivor.StopAsync();
        await cluster.SettledAsync();
        var lost = await other.PutTextAsync("key", "lost", Cancel);
        await Task.WhenAll(cluster.Servers.Select(server => server.StopAsync()));
        var options = cluster.Options(1) with { ForcesNewCluster = true };

        var forced = await cluster.StartAsync(options);

        Assert.Equal("kept", await forced.Node.GetTextAsync("key", Cancel));
        Assert.Null(await forced.Node.GetTextAsync("deleted", Cancel));
        var first = await forced.Node.PutTextAsync("key", "new", Cancel);
        Assert.True(first > lost + RevisionJump.Margin);
        using var watcher = forced.Node.Watch(new("key"u8.ToArray(), default, lost + 1), _ => { });
        Assert.Equal(first - 1, watcher.Take([]).CompactedRevision);

        await forced.StopAsync();
        Assert.Equal(first + 1, await (await cluster.StartAsync(options)).Node.PutTextAsync("key", "again", Cancel));
    }

    private static KvMachine Restored(IEngine engine)
    {
        using var initial = new InitialState { AwaitsRevision = true };
        using var capture = initial.Capture(revision: 20, compactedRevision: 20);
        using var body = new MemoryStream();
        capture.WriteTo(body.Write);
        body.Position = 0;
        var machine = new KvMachine(engine, new KvOptions());
        machine.Restore(body.Read);
        return machine;
    }

    private static CommandResult Apply(KvMachine machine, Command command)
    {
        var payload = new byte[CommandCodec.Size(command)];
        CommandCodec.Encode(command, payload);
        var result = machine.Apply(new(new EntryId(new Term(1), machine.Applied.Next), EntryKind.Command, payload));
        machine.Publish();
        return result;
    }
}
