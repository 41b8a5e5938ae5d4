using System.Security.Cryptography;
using Kvorum.Raft;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>Lists stored as deltas behave like lists stored whole, and cost what was appended.</summary>
public abstract partial class EngineContractTests
{
    private const string ListItem = "item-000000000000001";

    private static readonly RangeQuery AllKeys = new(Bytes("\0"), Bytes("\0"));

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void Random_list_histories_match_a_model_that_stores_whole_values(int seed)
    {
        var random = new Random(seed);
        using var model = new TestMachine(); // Stays at the initial cluster version.
        using var tested = new TestMachine(engine: Open());
        using var memory = new TestMachine(engine: MemoryEngine.Create());
        using var withoutDeltas = new TestMachine();
        TestMachine[] replicas = [tested, memory, withoutDeltas];
        var hadDeltas = false;
        for (var round = 0; round < 16; round++)
        {
            using var modelBefore = model.Engine.OpenView();
            using var testedBefore = random.Next(3) == 0 ? tested.Engine.OpenView() : null;
            for (var step = 0; step < 30; step++)
            {
                var command = NextListCommand(random, model.Machine.Revision);
                var expected = Observe(model, command);
                Assert.All(replicas, replica => Assert.Equal(expected, Observe(replica, command)));
                tested.Engine.DoMaintenance();
            }

            Assert.All(replicas, replica => replica.Apply(new SetClusterVersion(ClusterVersion.IncrementalAppend)));
            var snapshot = tested.Snapshot();
            hadDeltas = hadDeltas || snapshot.Length < withoutDeltas.Snapshot().Length;
            Assert.True(snapshot.AsSpan().SequenceEqual(memory.Snapshot()));
            Assert.Equal(withoutDeltas.Machine.StateHash, tested.Machine.StateHash);
            tested.Engine.DoMaintenance();
            replicas[random.Next(3)].Machine.Restore(Source(snapshot), new Term(1));
            Assert.Equal(Observe(model), Observe(tested));
            Assert.Equal(Observe(model), Observe(withoutDeltas));
            Assert.Equal(DeltaHash(memory), DeltaHash(tested));
            if (testedBefore is not null)
            {
                Assert.Equal(Observe(modelBefore), Observe(testedBefore));
            }
        }

        Assert.True(hadDeltas);
    }

    [Fact]
    public void Ten_thousand_appends_cost_what_they_append()
    {
        using var test = new TestMachine(engine: Open());
        test.Apply(new SetClusterVersion(ClusterVersion.IncrementalAppend));
        var (wholeBytes, chain, chainMax) = (0L, 0, 0);
        test.Machine.Written = (in row) =>
        {
            wholeBytes += row.IsDelta ? 0 : row.ValueLength;
            chain = row.IsDelta ? chain + 1 : 0;
            chainMax = Math.Max(chain, chainMax);
        };
        var allocated = GC.GetAllocatedBytesForCurrentThread();
        for (var count = 1; count <= 10_000; count++)
        {
            var append = new Append(Bytes("a"), Bytes(ListItem));
            using var view = test.Engine.OpenView();
            CommandCost.Of(append, view);
            Assert.True(test.Apply(append).Count == count);
            test.Machine.Publish();
        }

        // Assembling the list for every append would allocate 1,150 MB.
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocated, 0, 50_000_000);
        Assert.InRange(wholeBytes, 1, 10_000 * 256);
        Assert.InRange(chainMax, 1, 1_024);
        Assert.InRange(test.Machine.BytesUsed, 1, 10_000_000);
        Assert.InRange(test.Snapshot().Length, 1, 3_000_000);
        Assert.Equal(Text(StringList.Encode(Enumerable.Repeat(ListItem, 10_000))), test.Get("a"));
        Assert.Equal(Text(StringList.Encode(Enumerable.Repeat(ListItem, 4_999))), test.Get("a", atRevision: 5_000));
    }

    private static uint DeltaHash(TestMachine test)
    {
        test.Machine.Publish();
        using var view = test.Engine.OpenView();
        return new HashQuery(0) { HashesDeltas = true }.Execute(view).Hash;
    }

    private static Command NextListCommand(Random random, long revision)
    {
        var key = Bytes(random.GetItems(["a", "a", "a\0", "b"], 1)[0]);
        var append = new Append(key, Bytes($"{revision}\"é\n" + new string('x', random.Next(400))));
        var list = $"[ \"{new string('y', random.Next(3_000))}\"{random.GetItems(["]", "]", " ]\n", ""], 1)[0]}";
        return random.Next(50) switch
        {
            0 or 1 => new Put(key, Bytes(list)) { ReturnPrevious = true },
            2 => new Put(key, default) { KeepsValue = true, Lease = 7 },
            3 => new DeleteRange(key, random.Next(2) == 0 ? default : Bytes("b")) { ReturnPrevious = true },
            4 => random.Next(3) == 0 ? new LeaseRevoke(7) : new LeaseGrant(7, 60),
            5 or 6 => new Compact(revision - (random.Next(3) * random.Next(20))),
            < 12 => new Txn(
                [new Compare(key, CompareTarget.Value, CompareOperator.Greater) { Value = Bytes("[\"2") }],
                [new() { Append = append with { Key = Bytes("c") } }, new() { Append = append }],
                [
                    new() { Append = append },
                    new() { Range = AllKeys with { AtRevision = random.Next(2) * (revision - 1) } },
                ]),
            _ => append,
        };
    }

    /// <summary>A command's result and watch events.</summary>
    private static string Observe(TestMachine test, Command command)
    {
        var events = new List<KeyValue>();
        test.Machine.Written = (in row) => events.Add(KeyEvent.Of(row).Row);
        return Digest(test.Apply(command)) + Digest(events);
    }

    private static string[] Observe(TestMachine test)
    {
        test.Machine.Publish();
        using var view = test.Engine.OpenView();
        return Observe(view);
    }

    private static string[] Observe(IEngineView view)
    {
        long[] revisions = [view.CompactedRevision, (view.CompactedRevision + view.Revision) / 2, view.Revision];
        return
        [
            .. revisions.SelectMany(at => new object?[]
            {
                (AllKeys with { AtRevision = at }).Execute(view),
                (AllKeys with { AtRevision = at, SortOrder = SortOrder.Descend, Limit = 2 }).Execute(view),
                new RangeQuery(Bytes("a"), default) { AtRevision = at }.Execute(view),
                new HistoryQuery(AllKeys.Key, AllKeys.RangeEnd, at).Execute(view)?.Events.Select(found => found.Row),
                new HashQuery(at).Execute(view),
            }).Select(Digest),
        ];
    }

    private static string Digest(object? result) => result switch
    {
        CommandResult command => $"{command.Status} {command.Revision} {command.Count} {Digest(command.Detail)}",
        TxnResult txn => $"{txn.Succeeded} {Digest(txn.Results)}",
        RangeResult range => $"{range.Status} {range.Count} {Digest(range.Rows)}",
        KeyValue row => $"{Text(row.Key)} {row.CreateRevision} {row.ModRevision} {row.Version} {row.Lease} "
            + Convert.ToHexString(SHA256.HashData(row.Value), 0, 8),
        IEnumerable<object> parts => string.Join(", ", parts.Select(Digest)),
        _ => $"{result}",
    };
}
