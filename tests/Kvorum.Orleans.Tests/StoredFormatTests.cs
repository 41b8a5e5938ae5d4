using System.Net;

namespace Kvorum.Orleans.Tests;

/// <summary>Keys and values as docs/layouts.md specifies them. Later versions must keep reading these.</summary>
[Collection(nameof(NodeCollection))]
public sealed class StoredFormatTests(NodeFixture node)
{
    private static readonly DateTime Noon = new(2026, 1, 1, 12, 0, 0, DateTimeKind.Utc);

    [Fact]
    public async Task Stored_rows_are_read()
    {
        var grain = GrainId.Create("cart", "a/ü+1");
        var (silo, voter) = ("127.0.0.1:11111@7", "127.0.0.1:11112@8");
        await Task.WhenAll(new Dictionary<string, string>
        {
            ["members/c/version"] = "3",
            [$"members/c/silos/{silo}"] = $$"""
                {"address":"{{silo}}","status":3,"proxyPort":30000,"hostName":"h","siloName":"s","roleName":"r",
                "updateZone":0,"faultZone":0,"startTime":"2026-01-01T11:00:00Z","aliveTime":"2026-01-01T11:00:00Z",
                "suspicions":[{"by":"{{voter}}","time":"2026-01-01T12:00:00Z"}]}
                """,
            [$"members/c/heartbeats/{silo}"] = "\"2026-01-01T12:00:00Z\"",
            [$"reminders/{grain.GetUniformHashCode():X8}/cart/a%2Fü%2B1/r"] =
                """{"startAt":"2026-01-01T12:00:00Z","period":"00:01:00"}""",
            ["state/cart/a%2Fü%2B1/s"] = """{"Entries":["tea"]}""",
            ["state/cart/a%2Fü%2B1/cleared"] = "\0cleared\0",
        }.Select(pair => node.Client.PutAsync($"orleans/format/{pair.Key}", pair.Value)));
        using var host = node.Silo("format");
        var (state, cleared) = (new GrainState<Journal>(), new GrainState<Journal>());

        var table = await host.Get<IMembershipTable>().ReadAllAsync();
        var reminder = await host.Get<IReminderTable>().ReadRow(grain, "r");
        await host.Storage().ReadStateAsync("s", grain, state);
        await host.Storage().ReadStateAsync("cleared", grain, cleared);

        var member = Assert.Single(table.Members).Item1;
        Assert.Equal((3, SiloStatus.Active, Noon), (table.Version.Version, member.Status, member.IAmAliveTime));
        Assert.Equal([Tuple.Create(SiloAddress.New(IPAddress.Loopback, 11112, 8), Noon)], member.SuspectTimes);
        Assert.Equal((Noon, TimeSpan.FromMinutes(1)), (reminder?.StartAt, reminder?.Period));
        Assert.Equal(["tea"], state.State?.Entries);
        Assert.False(cleared.RecordExists);
        Assert.NotNull(cleared.ETag);
    }
}
