using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>Results of about 6 MB: measured, cut by a replica with little memory, and read again for a retry.</summary>
public class LargeResultTests
{
    private static readonly RangeQuery All = RangeQuery.Prefix(Bytes("k"));
    private static readonly DeleteRange DeleteAll = new(All.Key, All.RangeEnd) { ReturnPrevious = true };

    [Theory]
    [InlineData("delete")]
    [InlineData("nested")]
    [InlineData("puts")]
    [InlineData("ranges")]
    [InlineData("sorted")]
    [InlineData("keys by value")]
    public void Replicas_with_different_memory_keep_the_same_state(string name)
    {
        using var large = Filled();
        using var small = Filled();
        small.Machine.ResultBytesMax = KvMachine.ResultBytesMin;
        var command = CommandOf(name);
        using var view = large.Engine.OpenView();
        var cost = CommandCost.Of(command, view);

        Assert.False(large.Apply(command).IsDetailDropped);
        Assert.Equal(large.Machine.LastResultBytes, cost.ResponseBytes);
        var isCut = small.Apply(command).IsDetailDropped;
        Assert.Equal(name != "keys by value", isCut);
        Assert.Equal(isCut, small.Machine.LastResultBytes <= KvMachine.ResultBytesMin);
        Assert.Equal(large.Machine.StateHash, small.Machine.StateHash);
        Assert.True(large.Snapshot().AsSpan().SequenceEqual(small.Snapshot()));
    }

    [Theory]
    [InlineData("put")]
    [InlineData("delete")]
    [InlineData("puts")]
    [InlineData("ranges")]
    [InlineData("sorted")]
    public void A_retry_gets_its_first_result_from_the_history_until_that_is_compacted(string name)
    {
        using var machine = Filled();
        var command = CommandOf(name);
        var first = machine.Apply(command);
        var later = machine.Put("k10", "later").Revision;
        Assert.Equal(Show(first), Show(Retry()));
        machine.Apply(new Compact(later));
        Assert.True(Retry().IsDetailDropped);

        CommandResult Retry()
        {
            var repeated = machine.Apply(command);
            machine.Machine.Publish();
            using var view = machine.Engine.OpenView();
            return DroppedDetail.Restore(command, repeated, view, long.MaxValue);
        }
    }

    private static string Show(object? part) => part switch
    {
        CommandResult result => $"{result with { Detail = Show(result.Detail) }}",
        TxnResult txn => $"{txn.Succeeded} {Show(txn.Results)}",
        RangeResult range => $"{range} {Show(range.Rows)}",
        IEnumerable<object> parts => string.Join(',', parts.Select(Show)),
        _ => $"{part}",
    };

    [Fact]
    public void The_last_row_of_a_range_costs_its_own_size()
    {
        using var machine = Filled();
        machine.Apply(new Put(Bytes("k99"), new byte[10]));
        machine.Machine.Publish();
        var last = new Txn([], [new() { Range = All with { SortOrder = SortOrder.Descend, Limit = 1 } }], []);
        using var view = machine.Engine.OpenView();

        machine.Apply(last);

        Assert.Equal(machine.Machine.LastResultBytes, CommandCost.Of(last, view).ResponseBytes);
    }

    private static Command CommandOf(string name)
    {
        Command command = name switch
        {
            "put" => Overwrite(10),
            "delete" => DeleteAll,
            "nested" => Of([new() { Txn = Of([new() { DeleteRange = DeleteAll }]) }]),
            "puts" => Of([.. Enumerable.Range(10, 60).Select(i => new TxnOperation { Put = Overwrite(i) })]),
            "ranges" => Of([new() { Range = All }, new() { Put = Overwrite(10) }, new() { Range = All }]),
            "sorted" => Of([new() { Range = All with { SortOrder = SortOrder.Descend, Limit = 50 } }]),
            _ => Of([new() { Range = All with { SortTarget = SortTarget.Value, KeysOnly = true } }]),
        };
        return command with { Session = new SessionStamp(1, 1) };

        static Txn Of(TxnOperation[] operations) => new([], operations, []);
        static Put Overwrite(int i) => new(Bytes($"k{i}"), default) { KeepsValue = true, ReturnPrevious = true };
    }

    private static TestMachine Filled()
    {
        var machine = new TestMachine(engine: MemoryEngine.Create());
        for (var i = 10; i < 70; i++)
        {
            machine.Apply(new Put(Bytes($"k{i}"), new byte[100_000]));
        }

        machine.Machine.Publish();
        return machine;
    }
}
