using System.Text.RegularExpressions;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

/// <summary>Logs and errors identify nodes by name.</summary>
public sealed class LogNameTests
{
    private const ulong IdBase = 0xfeed_face_cafe_0000;

    [Fact]
    public async Task Elections_snapshots_and_membership_changes_log_no_bare_member_id()
    {
        using var log = new LineLogger();
        MemberAddress[] founders = [Member(1), Member(2), Member(3)];
        await using var cluster = new TestCluster(0, options => options with
        {
            Name = $"n{options.Node - IdBase}",
            InitialMembers = founders,
            SnapshotLogBytes = 1024,
            TrailingEntries = 1,
        })
        { Loggers = log };
        Array.ForEach(founders, member => cluster.Start(member.Node));
        var leader = await cluster.LeaderAsync();
        while (cluster.Nodes.Any(node => node.Status.LogStartIndex == 0))
        {
            await TestCluster.PutAsync(leader, "key", new string('v', 1024));
        }

        // The leader loses its directory: the others elect a new one, which demotes it and sends it a snapshot.
        var wiped = leader.Status.Node;
        await cluster.StopAsync(wiped);
        Directory.Delete(cluster.PathOf(wiped), recursive: true);
        leader = await cluster.LeaderAsync();
        cluster.Start(wiped);
        await cluster.ConvergedAsync();
        await cluster.VotesAsync(wiped);

        var added = Member(4);
        await leader.ChangeMembersAsync(
            new MemberChange(MemberChangeKind.Replace, wiped, added), isDryRun: false, TestCluster.Patience,
            TestContext.Current.CancellationToken);
        await cluster.ConvergedAsync(); // Every node knows the new name before that node connects.
        cluster.Join(added.Node);
        await cluster.VotesAsync(added.Node);

        var text = string.Join('\n', log.Lines);
        Assert.All(
            ["Waiting for: n", "Leader is n", "transfer to n4", "transfer from n", "reported by n", "learners n4"],
            part => Assert.Contains(part, text, StringComparison.Ordinal));
        Assert.DoesNotContain(log.Lines, line => Regex.IsMatch(line, @"(?<!n\d \()feedfacecafe"));
    }

    [Fact]
    public void A_removed_member_keeps_its_name_and_an_unknown_node_keeps_its_id()
    {
        var names = new NodeNames(IdBase + 1, "n1", []) { Membership = Membership.Initial([Member(2).ToRecord()]) };
        names.Membership = Membership.Initial([Member(3).ToRecord()]);
        Assert.Equal(
            "node n2 and node feedfacecafe0009 follow node n3.",
            names.Resolve("node feedfacecafe0002 and node feedfacecafe0009 follow node feedfacecafe0003."));
    }

    private static MemberAddress Member(ulong number) => new(IdBase + number, $"n{number}", $"http://n{number}", []);
}
