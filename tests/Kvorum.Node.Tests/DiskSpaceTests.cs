using Kvorum.Kv;

namespace Kvorum.Node.Tests;

/// <summary>Which entries a filling disk still takes.</summary>
public sealed class DiskSpaceTests
{
    private const long MiB = 1 << 20;

    private static readonly Put Put = TestCluster.PutOf("key", "value");
    private static readonly DeleteRange Delete = new("a"u8.ToArray(), "b"u8.ToArray());

    [Fact]
    public void Puts_and_renewals_leave_room_in_the_log_for_a_delete()
    {
        var space = new LogSpace(reserveBytes: 1000);
        space.OnWritten(0, available: 1000);
        space.OnFull();

        Assert.False(space.LeaderAdmits((SpaceUses.Of(Put), 1)));
        Assert.False(space.LeaderAdmits((SpaceUse.Logs, 1)));
        Assert.True(space.LeaderAdmits((SpaceUses.Of(Delete), 500)));
        Assert.True(space.FollowerAdmits((SpaceUses.Of(new Compact(1)), 500)));
        Assert.False(space.LeaderAdmits((SpaceUse.Frees, 501)));
    }

    [Fact]
    public void A_batch_counts_as_its_greediest_command()
    {
        Assert.Equal(SpaceUse.Frees, SpaceUses.Of([Encode(Delete), Encode(new Compact(1))]).Use);
        Assert.Equal(SpaceUse.Grows, SpaceUses.Of([Encode(Put), Encode(Delete)]).Use);
        Assert.Equal(SpaceUse.Grows, SpaceUses.Of([Encode(Delete), Encode(Put)]).Use);

        static ReadOnlyMemory<byte> Encode(Command command)
        {
            var bytes = new byte[CommandCodec.Size(command)];
            CommandCodec.Encode(command, bytes);
            return bytes;
        }
    }

    [Fact]
    public void A_filling_engine_is_reported_first_then_stops_a_leaders_puts_and_then_a_followers()
    {
        var space = new LogSpace(reserveBytes: 1000);
        space.Engine.OnMeasured(appliedBytes: 0, spareBytes: 300 * MiB, usedBytes: 0);
        var states = new List<(bool IsFull, bool Leader, bool Follower)>();
        while (space.Engine.AppendedBytes <= 100 * MiB)
        {
            space.OnQueued(MiB);
            states.Add((
                space.IsFull, space.LeaderAdmits((SpaceUse.Grows, 1)), space.FollowerAdmits((SpaceUse.Grows, 1))));
        }

        Assert.Equal(
            [(false, true, true), (true, true, true), (true, false, true), (true, false, false)], states.Distinct());
        Assert.True(space.LeaderAdmits((SpaceUse.Logs, 1)));

        space.Engine.OnMeasured(space.Engine.AppendedBytes, spareBytes: 300 * MiB, usedBytes: 0);
        Assert.False(space.IsFull || space.IsRefusing);
    }

    [Fact]
    public void An_empty_engine_on_a_nearly_full_disk_takes_writes_and_the_segments_that_fit()
    {
        var space = new EngineSpace();

        Assert.True(space.OnMeasured(appliedBytes: 0, spareBytes: 20 * MiB, usedBytes: 0, segmentBytes: 8 * MiB));
        Assert.False(space.OnMeasured(appliedBytes: 0, spareBytes: 20 * MiB, usedBytes: 0, segmentBytes: 16 * MiB));
        Assert.False(space.IsFull);
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(10, false)] // An archive may still read the log.
    public async Task A_disk_that_runs_low_drops_the_trailing_log_and_refuses_nothing(int cutDelaySeconds, bool drops)
    {
        var free = 100_000 * MiB;
        await using var cluster = await TestCluster.StartAsync(1, options => options with
        {
            FreeDiskBytes = () => Volatile.Read(ref free),
            LogCutDelay = TimeSpan.FromSeconds(cutDelaySeconds),
            SnapshotEntries = 10,
            TrailingEntries = 10_000,
        });
        var node = cluster[1];
        await WriteUntilAsync(() => node.Metrics.SnapshotsTaken > 1);
        Assert.Equal(0UL, node.Status.LogStartIndex);

        Volatile.Write(ref free, MiB);
        var until = TimeProvider.System.GetUtcNow().AddSeconds(2);
        await WriteUntilAsync(() => drops ? node.Status.LogStartIndex > 0 : TimeProvider.System.GetUtcNow() > until);

        Assert.Equal(drops, node.Status.LogStartIndex > 0);

        Task WriteUntilAsync(Func<bool> condition) => Wait.UntilAsync("the log's state", Wait.Usual, async () =>
        {
            Assert.Equal(CommandStatus.Ok, (await TestCluster.PutAsync(node, "key", "value")).Status);
            return condition();
        });
    }
}
