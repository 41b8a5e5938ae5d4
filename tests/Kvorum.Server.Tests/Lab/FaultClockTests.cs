using System.Text.Json;
using Kvorum.Server.Lab;

namespace Kvorum.Server.Tests.Lab;

/// <summary>Nodes on machines whose clocks differ tell each other of faults.</summary>
public sealed class FaultClockTests
{
    private static readonly DateTimeOffset Noon = new(2026, 1, 31, 12, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData(-3600)]
    [InlineData(0)]
    [InlineData(3600)]
    public void A_fault_lasts_as_long_on_a_node_whose_clock_is_wrong(int secondsAhead)
    {
        var fault = new Fault
        {
            Id = "n1-1",
            Kind = FaultKind.Stop,
            Nodes = ["n2"],
            Owner = "test",
            Started = Noon.AddSeconds(-20),
            Until = Noon.AddSeconds(10),
        };
        var endless = fault with { Id = "n1-2", Nodes = ["n3"], Until = null };
        var sent = new LabState("n1", 1, Running: true, Noon, [FaultJson.ReportOf(fault), FaultJson.ReportOf(endless)]);

        using var book = JsonDocument.Parse(LabJson.ToBytes(sent));
        var there = Noon.AddSeconds(secondsAhead);
        var heard = FaultJson.ReadState(book.RootElement, there);
        Assert.Equal(TimeSpan.FromSeconds(10), heard[0].Until - there);
        Assert.Null(heard[1].Until);

        // It is the same fault for all: its end is known by its id and its beginning.
        Assert.True(heard[0].IsSame(fault));
    }
}
