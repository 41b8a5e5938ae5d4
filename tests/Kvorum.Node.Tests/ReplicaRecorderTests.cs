using System.Buffers;
using System.Text;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

public sealed class ReplicaRecorderTests
{
    private static readonly NodeId One = new(1);
    private static readonly NodeId Two = new(2);

    private readonly Recording _recording = new("n1", TimeProvider.System);
    private readonly RaftNode _raft = new(
        new RaftOptions { Node = One, Group = new GroupId(1), Seed = 7, HeartbeatTicks = 10, ElectionTicks = 100 },
        new RecoveredState(
            default, EntryId.Start, null, LogIndex.Zero, new Membership([One, Two, new NodeId(3)], []), [], true, []));

    [Fact]
    public async Task A_cluster_tells_its_election_its_log_and_who_has_what()
    {
        Recording[] recordings =
            [.. Enumerable.Range(1, 3).Select(node => new Recording($"n{node}", TimeProvider.System))];
        await using var cluster = await TestCluster.StartAsync(
            3, options => options with { Recording = recordings[options.Node - 1] });
        var leader = await cluster.LeaderAsync();
        await TestCluster.PutAsync(leader, "colour", "green");
        await cluster.ConvergedAsync();

        var name = leader.Status.Name;

        // A node that has not met every voter yet refuses its vote, so only one follower is sure to have voted.
        var follower = cluster.Nodes.Select(node => node.Status.Name)
            .First(other => other != name && Fold(recordings, other)["vote"].ValueKind is JsonValueKind.String);
        await TestCluster.UntilAsync("all of it in both recordings", () =>
        {
            var (leads, follows) = (Fold(recordings, name), Fold(recordings, follower));
            return leads["role"].GetString() == "leader" && follows["role"].GetString() == "follower"
                && follows["leader"].GetString() == name && follows["vote"].ValueKind is JsonValueKind.String
                && follows["log"].ToString().EndsWith("\"put colour\"]]", StringComparison.Ordinal)
                && leads["log"].ToString() == follows["log"].ToString()
                && leads["peers"].GetProperty(follower).GetProperty("match").GetUInt64() == leads["last"].GetUInt64()
                && follows["commit"].GetUInt64() == follows["last"].GetUInt64()
                && follows["applied"].GetUInt64() == follows["last"].GetUInt64();
        });

        var events = Read(recordings[(int)leader.Status.Node - 1]);
        Assert.Contains(events, Is("note", "event", "campaign"));
        Assert.Contains(events, Is("message", "m", "VoteReply"));
        Assert.Contains(events, line => Is("state", "role", "candidate")(line) && line.TryGetProperty("votes", out _));
        Assert.Contains(events, Is("note", "text", $"leads term {leader.Status.Term}"));
    }

    [Fact]
    public async Task A_node_that_is_stopped_and_opened_again_goes_on_in_the_same_recording()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with { Recording = _recording });
        await cluster.StopAsync(1);
        Assert.Equal("stopped", Fold([_recording], "n1")["role"].GetString());
        cluster.Start(1);
        await cluster.LeaderAsync();

        var events = Read(_recording);
        Assert.Equal(2, events.Count(line => Is("note", "event", "started")(line)));
        Assert.Single(events, Is("note", "event", "stopped"));
        var numbers = events.ConvertAll(static line => line.GetProperty("i").GetInt64());
        Assert.Equal(numbers.Order(), numbers);
    }

    [Fact]
    public void Of_many_messages_a_sample_is_told_and_how_many_were_not()
    {
        var recorder = Recorder();
        var heartbeat = new Receive(new Heartbeat(new GroupId(1), Two, One, new Term(1), EntryId.Start, 0));
        for (var tick = 0; tick < 500; tick++)
        {
            recorder.Stepped(_raft, Tick.Instance, _raft.Step(Tick.Instance));
            for (var i = 0; i < 20; i++)
            {
                recorder.Stepped(_raft, heartbeat, _raft.Step(heartbeat));
            }
        }

        // 5 seconds: 40 a second, and four at once in the beginning.
        var messages = Read(_recording).Where(static line => line.GetProperty("k").GetString() == "message").ToList();
        Assert.InRange(messages.Count, 195, 204);
        var skipped = messages.Sum(static line => line.TryGetProperty("skipped", out var some) ? some.GetInt32() : 0);
        Assert.InRange(messages.Count + skipped, 9_900, 10_000);
    }

    [Fact]
    public void History_keeps_a_silent_leader_but_no_idle_follower_former_leader_or_repeated_pre_vote()
    {
        var recorder = Recorder();
        Follow(new NodeId(3), term: 1);
        Follow(Two, term: 2);
        Assert.DoesNotContain("contact", History(), StringComparison.Ordinal);

        for (var tick = 0; tick < 5_000; tick++)
        {
            Take(Tick.Instance);
        }

        Take(new ConnectionLost(Two));
        Follow(Two, term: 2);
        var filler = new string('x', Recording.EventBytesMax / 2);
        for (var bytes = 0; bytes < Recording.BytesMax; bytes += filler.Length)
        {
            _recording.Add("metrics", json => json.WriteString("text", filler));
        }

        var notes = History().TrimEnd().Split('\n').Select(line => JsonElement.Parse(line)).ToArray();
        Assert.Single(notes, Is("note", "event", "campaign"));
        Assert.Single(notes, Is("note", "text", "is in contact with n2 again"));
        var loss = Assert.Single(notes, Is("note", "event", "contact-lost"));
        Assert.Equal("n2 2", $"{loss.GetProperty("peer")} {loss.GetProperty("led")}");
        Assert.InRange(loss.GetProperty("silent").GetInt32(), 2000, 3100);

        // Messages that were on their way when the connection broke are no new contact.
        Take(new ConnectionLost(Two));
        Follow(Two, term: 2);
        Assert.Equal(1, History().AsSpan().Count("contact-regained"));

        void Follow(NodeId leader, ulong term)
        {
            for (var tick = 0; tick < 500; tick++)
            {
                Take(Tick.Instance);
                Take(new Receive(new Heartbeat(new GroupId(1), leader, One, new Term(term), EntryId.Start, 0)));
            }
        }

        void Take(Input input) => recorder.Stepped(_raft, input, _raft.Step(input));

        string History() => Encoding.UTF8.GetString(_recording.ReadHistory().Span);
    }

    [Fact]
    public void A_refusal_is_told_however_much_else_comes()
    {
        var recorder = Recorder();
        var reply = new VoteReply(new GroupId(1), Two, One, new Term(1), IsPreVote: true, Granted: false);
        var refusal = new Receive(reply);
        for (var i = 0; i < 100; i++)
        {
            recorder.Stepped(_raft, refusal, _raft.Step(refusal));
        }

        Assert.Equal(100, Read(_recording).Count(line => Is("message", "m", "VoteReply")(line)));
    }

    [Fact]
    public void A_state_tells_to_whom_the_connection_is_lost_until_there_is_one_again()
    {
        var recorder = Recorder();
        Assert.Empty(Unconnected());
        Take(new ConnectionLost(Two));
        Assert.Equal(["n2"], Unconnected());
        Take(new ConnectionLost(new NodeId(3)));
        Take(new ConnectionMade(Two));
        Assert.Equal(["n3"], Unconnected());

        void Take(Input input)
        {
            recorder.Stepped(_raft, input, _raft.Step(input));
            recorder.RecordState(_raft);
        }

        IEnumerable<string?> Unconnected() =>
            Fold([_recording], "n1")["unconnected"].EnumerateArray().Select(static name => name.GetString());
    }

    [Fact]
    public void A_state_is_told_at_once_when_the_leader_changes_and_else_ten_times_a_second_when_there_is_news()
    {
        var recorder = Recorder();
        Pass(ticks: 5);
        Assert.Equal(1, States());
        Hear(new Heartbeat(new GroupId(1), Two, One, new Term(1), EntryId.Start, 0));
        Assert.Equal(2, States());

        for (var index = 0UL; index < 60; index++)
        {
            LogEntry[] entries = [new(new EntryId(new Term(1), new LogIndex(index + 1)), EntryKind.NoOp, default)];
            var previous = index == 0 ? EntryId.Start : new EntryId(new Term(1), new LogIndex(index));
            Hear(new AppendEntries(new GroupId(1), Two, One, new Term(1), previous, new LogIndex(index), entries));
            Pass(ticks: 1);
        }

        Assert.Equal(2 + 6, States());

        // An idle follower, whose election timer begins anew ten times a second, tells that once a second.
        for (var i = 0; i < 30; i++)
        {
            Hear(new Heartbeat(new GroupId(1), Two, One, new Term(1), EntryId.Start, 0));
            Pass(ticks: 10);
        }

        Assert.InRange(States(), 2 + 6 + 2, 2 + 6 + 4);

        void Pass(int ticks)
        {
            for (var i = 0; i < ticks; i++)
            {
                recorder.Stepped(_raft, Tick.Instance, _raft.Step(Tick.Instance));
            }
        }

        void Hear(Message message) =>
            recorder.Stepped(_raft, new Receive(message), _raft.Step(new Receive(message)));

        int States() => Read(_recording).Count(static line => line.GetProperty("k").GetString() == "state");
    }

    [Fact]
    public void A_step_of_which_nothing_is_told_allocates_nothing()
    {
        var recorder = Recorder();
        var heartbeat = new Receive(new Heartbeat(new GroupId(1), Two, One, new Term(1), EntryId.Start, 0));
        _raft.Step(heartbeat);
        var effects = _raft.Step(heartbeat); // Nothing is new in it.
        for (var i = 0; i < 100; i++)
        {
            recorder.Stepped(_raft, heartbeat, effects);
        }

        var before = GC.GetAllocatedBytesForCurrentThread();
        for (var i = 0; i < 10_000; i++)
        {
            recorder.Stepped(_raft, heartbeat, effects);
        }

        Assert.Equal(0, GC.GetAllocatedBytesForCurrentThread() - before);
    }

    [Fact]
    public void Entries_are_told_in_words()
    {
        Assert.Equal("put colour", Words(new Put(Bytes("colour"), Bytes("green"))));
        Assert.Equal("append to colours", Words(new Append(Bytes("colours"), Bytes("green"))));
        Assert.Equal("delete a", Words(new DeleteRange(Bytes("a"), default)));
        Assert.Equal("delete user/…", Words(new DeleteRange(Bytes("user/"), Bytes("user0"))));
        Assert.Equal("delete a to c", Words(new DeleteRange(Bytes("a"), Bytes("c"))));
        Assert.Equal("delete from a on", Words(new DeleteRange(Bytes("a"), new byte[] { 0 })));
        Assert.Equal("delete all keys", Words(new DeleteRange(new byte[] { 0 }, new byte[] { 0 })));
        Assert.Equal("lease granted", Words(new LeaseGrant(1, 60)));
        var put = new TxnOperation { Put = new Put(Bytes("a"), Bytes("b")) };
        Assert.Equal("transaction of 3", Words(new Txn([], [put, put with { }, put with { }], [])));
        Assert.Equal("session opened", Words(new Txn([], [], []) { Session = new SessionStamp(1, 1) }));
        Assert.Equal("append to a", Words(new Txn([], [new() { Append = new Append(Bytes("a"), Bytes("b")) }], [])));
        Assert.Equal("conditional put a", Words(new Txn([new Compare(Bytes("a"), default, default)], [put], [])));

        Assert.Equal("new leader's first entry", Words(EntryKind.NoOp, default));
        Assert.Equal("unknown to this version", Words(EntryKind.Command, new byte[] { 99 }));
        var membership = new Membership([One, Two], [new NodeId(3)]);
        var payload = new byte[MembershipCodec.Size(membership)];
        MembershipCodec.Encode(membership, payload);
        Assert.Equal("membership: n1 and n2; learners n3", Words(EntryKind.Membership, payload));
    }

    [Theory]
    [InlineData("twenty-four-characters..", "twenty-four-characters..")]
    [InlineData("twenty-five-characters...", "twenty-five-characters.…")]
    [InlineData("a b\u00e9\u4e16", "a b\u00e9\u4e16")]
    [InlineData("a\nb\u202e\0", @"a\x0ab\xe2\x80\xae\x00")]
    [InlineData("twenty-characters...\0", "twenty-characters...\\x00")]
    [InlineData("twenty1-characters...\0", "twenty1-characters...…")]
    public void A_key_is_shown_as_short_and_harmless_text(string key, string shown) =>
        Assert.Equal(shown, EntryDescriptions.Key(Encoding.UTF8.GetBytes(key)));

    [Fact]
    public void A_key_is_not_cut_within_a_character()
    {
        var faces = string.Concat(Enumerable.Repeat("\U0001f600", 11));
        Assert.Equal($"{faces}…", EntryDescriptions.Key(Encoding.UTF8.GetBytes($"{faces}\U0001f600\U0001f600")));
    }

    [Fact]
    public void Bytes_that_are_no_text_are_escaped() =>
        Assert.Equal(@"a\xff\xc3", EntryDescriptions.Key([97, 255, 0xc3]));

    private ReplicaRecorder Recorder()
    {
        var recorder = new ReplicaRecorder(
            new NodeOptions { Name = "n1", Node = 1, ClusterId = 1, DataPath = "x", Voters = [1, 2, 3] }, _recording);
        recorder.Started(_raft);
        return recorder;
    }

    private static string Words(Command command)
    {
        var payload = new byte[CommandCodec.Size(command)];
        CommandCodec.Encode(command, payload);
        return Words(EntryKind.Command, payload);
    }

    private static string Words(EntryKind kind, ReadOnlyMemory<byte> payload)
    {
        var names = new NodeNames(1, "n1", []);
        var words = EntryDescriptions.Of(new LogEntry(new EntryId(new Term(1), new LogIndex(1)), kind, payload), names);
        Assert.InRange(words.Length, 1, EntryDescriptions.CharactersMax);
        return words;
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static Predicate<JsonElement> Is(string kind, string field, string value) => line =>
        line.GetProperty("k").GetString() == kind && line.TryGetProperty(field, out var found)
        && found.ToString() == value;

    /// <summary>The newest value of each field of the node's state, as a reader puts it together.</summary>
    private static Dictionary<string, JsonElement> Fold(Recording[] recordings, string node)
    {
        var state = new Dictionary<string, JsonElement>();
        foreach (var line in recordings.SelectMany(Read))
        {
            if (line.GetProperty("k").GetString() == "state" && line.GetProperty("n").GetString() == node)
            {
                foreach (var field in line.EnumerateObject())
                {
                    state[field.Name] = field.Value;
                }
            }
        }

        return state;
    }

    private static List<JsonElement> Read(Recording recording)
    {
        var lines = new ArrayBufferWriter<byte>();
        var after = 0L;
        while (recording.Read(after, lines, int.MaxValue) is var last && last != after)
        {
            after = last;
        }

        var events = new List<JsonElement>();
        var text = Encoding.UTF8.GetString(lines.WrittenSpan);
        foreach (var line in text.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            events.Add(JsonElement.Parse(line));
        }

        return events;
    }
}
