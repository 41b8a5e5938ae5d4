using Kvorum.Server.Hosting;
using Kvorum.Server.Lab;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Archive.ArchivingNode;

namespace Kvorum.Server.Tests.Archive;

public sealed class ArchiveGapTests : IAsyncDisposable
{
    private readonly ArchiveRig _rig = new();
    private readonly TestCluster _cluster = new(3);

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await _rig.DisposeAsync();
    }

    [Fact]
    public async Task A_leader_that_just_caught_up_from_a_snapshot_records_the_gap_and_takes_a_full_backup()
    {
        KvorumServer[] others = [await StartAsync(1), await StartAsync(2)];
        var late = await StartAsync(3);
        await _cluster.LeadAsync(others[0].Node);
        var former = _rig.Attach(others[0]);
        await former.PutAsync();

        // The former leader archives none of the writes that the third member gets as a snapshot.
        await late.DisposeAsync();
        var end = others[0].Node.Status.LastLogIndex;
        await Wait.UntilAsync("logs that begin after the stopped member's", Wait.Usual, async () =>
        {
            await former.WriteAsync(bytes: 1);
            return others.All(server => server.Node.Status.LogStartIndex > end + 1);
        });
        late = await _cluster.StartAsync(_cluster.Options(3).With(new LabOptions()));
        await _cluster.LeadAsync(late.Node);
        Assert.NotEqual(0, late.Node.Metrics.SnapshotsInstalled);
        var next = _rig.Attach(late);
        next.Step();
        var revision = late.Node.Status.Revision;

        // The followers commit a write that is not on the leader's disk yet. That is no gap: a later step archives it.
        var disk = late.Sources.Feature<FaultLab>()!.Disk;
        disk.ApplyFaults(delay: 4 * Wait.Usual, failing: null);
        await next.PutAsync();
        var archivedEarly = next.Status.Revision;
        disk.ApplyFaults(delay: TimeSpan.Zero, failing: null);
        Assert.Equal(revision, archivedEarly);
        await Wait.UntilAsync("the write on the leader's disk", Wait.Usual, () =>
            late.Node.TermAt(late.Node.Marks.Last.Index) is not null);
        next.Step();

        var survey = next.Timeline.Survey(Cancel);
        var gap = Assert.Single(survey.Breaks);
        Assert.Equal([former.Timeline.Name], _rig.Timelines);
        Assert.Equal((true, 2, 1), (gap.IsGap, gap.Before.Revision, next.Status.Gaps));
        Assert.Contains("gap after revision 2", Assert.Single(next.Warnings));
        Assert.Equal(
            [(2, 2), (revision, revision + 1)],
            survey.Periods.Select(period => (period.Start.Revision, period.End.Revision)));
    }

    private Task<KvorumServer> StartAsync(int node) =>
        _cluster.StartAsync(_cluster.Options(node).WithNode(node =>
            node with { SnapshotEntries = 20, TrailingEntries = 1 }));
}
