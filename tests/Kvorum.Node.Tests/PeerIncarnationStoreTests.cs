using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Node.Tests;

/// <summary>What a node remembers of its peers' directories.</summary>
public sealed class PeerIncarnationStoreTests : IDisposable
{
    private readonly NodeNames _names = new(1, "n1", []);
    private readonly string _path = Directory.CreateTempSubdirectory("kvorum-ledger-").FullName;
    private readonly List<Input> _posted = [];

    public void Dispose() => Directory.Delete(_path, recursive: true);

    [Fact]
    public async Task The_identity_is_read_while_the_disk_hangs_and_shows_only_what_is_durable()
    {
        var disk = new UnwellDisk();
        using var directory = Open(disk);
        var ledger = new PeerIncarnationStore(directory, 12, _names, NullLogger.Instance, static _ => { });
        var members = new Membership([new NodeId(1), new NodeId(2)], []);
        ledger.SetMembership(members, members.Members);

        disk.HangSyncs("identity.tmp");
        var hello = new PeerHello(77, Node: 2, To: 1, Incarnation: 22, RememberedIncarnation: 0);
        var judged = Task.Run(() => ledger.Judge(hello), TestContext.Current.CancellationToken);
        await TestCluster.UntilAsync("the gate waits for the disk", () => disk.Waiting == 1);
        var read = Task.Run(() => ledger.Identity, TestContext.Current.CancellationToken);
        await TestCluster.UntilAsync("the identity was read meanwhile", () => read.IsCompleted);
        Assert.Empty((await read).Peers);
        Assert.False(judged.IsCompleted);

        disk.LetSyncsGo();
        Assert.Null(await judged);
        Assert.Equal([new PeerIdentity(new NodeId(2), 22, IsReplaced: false)], ledger.Identity.Peers);
    }

    [Theory]
    [InlineData(5, 0, 0, false)] // It voted in the term it was found with.
    [InlineData(6, 0, 0, true)] // It voted in a later one.
    [InlineData(5, 5, 40, false)]
    [InlineData(5, 5, 41, true)] // It acknowledged more in this term.
    [InlineData(5, 4, 41, false)] // In an older term: a later leader may have replaced it since.
    [InlineData(5, 6, 41, true)]
    [InlineData(5, 6, 40, false)] // An older entry, acknowledged before the term was on the disk.
    public void A_directory_with_less_than_a_peer_remembers_has_lost_something(
        ulong term, ulong acknowledgedTerm, ulong acknowledgedIndex, bool isLost)
    {
        using var directory = Open(new FileDisk());
        var ledger = new PeerIncarnationStore(directory, 12, _names, NullLogger.Instance, _posted.Add)
        {
            Found = (5, 40),
        };
        var members = new Membership([new NodeId(1), new NodeId(2)], []);
        ledger.SetMembership(members, members.Members);
        var hello = new PeerHello(77, Node: 2, To: 1, Incarnation: 22, RememberedIncarnation: 11)
        {
            Promise = new PeerPromise(term, acknowledgedTerm, acknowledgedIndex),
        };
        Assert.Equal(isLost, ledger.Judge(hello) is not null);
        Assert.Equal(!isLost, ledger.Identity.MayVote);
        Assert.Equal(isLost, ledger.Identity.Incarnation != 11);
        Assert.Equal(isLost, _posted.Contains(new Standing(new NodeId(1), MayVote: false, 12)));

        // Of another directory, or after the first words, it means nothing.
        Assert.Null(ledger.Judge(hello with { Promise = new PeerPromise(99, 99, 99) }));
    }

    [Fact]
    public void A_directory_that_replaced_another_begins_anew_under_an_incarnation_that_nobody_met()
    {
        using var directory = Open(new FileDisk());
        var ledger = new PeerIncarnationStore(directory, 12, _names, NullLogger.Instance, _posted.Add);
        var members = new Membership([new NodeId(1), new NodeId(2)], []);
        ledger.SetMembership(members, members.Members);
        var hello = new PeerHello(77, Node: 2, To: 1, Incarnation: 22, RememberedIncarnation: 10);

        Assert.NotNull(ledger.Judge(hello)); // The peer must see the next incarnation, so it must come again.
        Assert.Equal((12UL, false), (ledger.Identity.Incarnation, ledger.Identity.MayVote));
        Assert.Contains(new Standing(new NodeId(1), MayVote: false, 12), _posted);
        Assert.Null(ledger.Judge(hello)); // Once is enough.
        Assert.Equal(12UL, ledger.Identity.Incarnation);
    }

    [Fact]
    public void A_voter_that_was_sent_the_log_waits_for_nobody_it_has_not_met()
    {
        using var directory = Open(new FileDisk());
        var ledger = new PeerIncarnationStore(directory, 12, _names, NullLogger.Instance, _posted.Add)
        {
            Awaited = [2, 3],
        };
        var members = new Membership([new NodeId(1), new NodeId(2), new NodeId(3)], []);
        ledger.SetMembership(members, members.Members);
        Assert.Null(ledger.Judge(new PeerHello(77, Node: 2, To: 1, Incarnation: 22, RememberedIncarnation: 11)));
        Assert.Equal([3UL], ledger.Awaited);
        Assert.EndsWith("Waiting for: 3.", ledger.Reason, StringComparison.Ordinal);
        var vote = new Standing(new NodeId(1), MayVote: true, 11);
        Assert.DoesNotContain(vote, _posted);

        ledger.RecordClusterStarted();
        Assert.Empty(ledger.Awaited);
        Assert.Null(ledger.Reason);
        Assert.Contains(vote, _posted);
    }

    [Fact]
    public void A_directory_that_replaced_another_gets_no_vote_by_being_sent_the_log()
    {
        using var directory = Open(new FileDisk());
        var ledger = new PeerIncarnationStore(directory, 12, _names, NullLogger.Instance, _posted.Add)
        {
            Awaited = [2, 3],
        };
        Assert.NotNull(ledger.Judge(new PeerHello(77, Node: 2, To: 1, Incarnation: 22, RememberedIncarnation: 10)));
        _posted.Clear();

        ledger.RecordClusterStarted();
        Assert.Empty(_posted);
        Assert.False(ledger.Identity.MayVote);
        Assert.Contains("another directory", ledger.Reason!, StringComparison.Ordinal);
    }

    [Fact]
    public void A_hello_tells_what_the_same_directory_promised_and_nothing_of_another_one()
    {
        var book = new PeerDurabilityTracker();
        var raft = new RaftNode(
            new RaftOptions { Node = new NodeId(1), Group = new GroupId(1), Seed = 1 },
            new RecoveredState(
                default, EntryId.Start, null, LogIndex.Zero, new Membership([new NodeId(1), new NodeId(2)], []),
                [new LogEntry(new EntryId(new Term(3), new LogIndex(1)), EntryKind.NoOp, default)], MayVote: true, []));
        var two = new NodeId(2);
        var group = new GroupId(1);
        book.Begin(two, 22);
        book.Record(new AppendReply(group, two, raft.Node, new Term(4), true, new LogIndex(1), EntryId.Start), raft);
        Assert.Equal(new PeerPromise(0, 4, 1), book.Of(two, 22));
        book.Record(new AppendReply(group, two, raft.Node, new Term(3), true, new LogIndex(1), EntryId.Start), raft);
        book.Record(new VoteReply(group, two, raft.Node, new Term(6), IsPreVote: false, Granted: false), raft);
        book.Record(new VoteReply(group, two, raft.Node, new Term(9), IsPreVote: true, Granted: true), raft);
        Assert.Equal(new PeerPromise(6, 4, 1), book.Of(two, 22));
        Assert.Equal(default, book.Of(two, 23));
        book.Begin(two, 22);
        Assert.Equal(new PeerPromise(6, 4, 1), book.Of(two, 22));
        book.Begin(two, 23);
        Assert.Equal(default, book.Of(two, 23));
    }

    private DataDirectory Open(IDisk disk) =>
        DataDirectory.Open(disk, _path, 77, new NodeId(1), newIncarnation: 11, "a test");
}
