using System.Text;
using Kvorum.Server.Hosting.Dashboard;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Dashboard;

/// <summary>What a page learns about a failure that happened before it was opened.</summary>
public sealed class LatePageTests
{
    [Fact]
    public async Task A_failure_is_dated_even_by_a_node_that_has_restarted_since()
    {
        await using var cluster = new TestCluster(3);
        await cluster.StartAllAsync();
        await cluster.LeadAsync(cluster.Servers[1].Node);
        await cluster.GetUntilAsync(3, "/readyz", 200);
        await cluster.Servers[2].StopAsync();
        await cluster.GetUntilAsync(2, "/dashboard/history?ownOnly=true", HasLoss);
        var noticed = TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();
        await cluster.Servers[0].StopAsync();
        await cluster.StartAsync(cluster.Options(1));
        await cluster.GetUntilAsync(1, "/dashboard/history", HasLoss);

        using var page = await EventReader.OpenAsync(cluster.Http, cluster.Url(1, "/dashboard/stream"));

        Assert.InRange((await page.UntilReachAsync("n3", isUp: false)).GetProperty("seen").GetInt64(), 1, noticed);

        static bool HasLoss(string history) => history.Contains("lost contact with n3", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", null)]
    [InlineData("52 silent", 50L)]
    [InlineData("50 disconnected", 50L)]
    [InlineData("52 silent, 55 disconnected", 50L)]
    [InlineData("52 silent, 90 undated", 50L)]
    [InlineData("52 silent, 90 disconnected", 90L)]
    [InlineData("52 silent, 53 regained", null)]
    [InlineData("52 silent, 53 regained, 55 disconnected", 55L)]
    public void The_last_message_dates_a_failure_better_than_a_connection_that_times_out(string notes, long? second)
    {
        var contact = new LastContact("n3");
        foreach (var note in notes.Split(", ", StringSplitOptions.RemoveEmptyEntries))
        {
            var (time, field) = (note[..2], note[3..]);
            var (kind, value) = (field == "regained" ? field : "lost", field == "silent" ? "2000" : "true");
            contact.Add(Encoding.UTF8.GetBytes(
                $$"""{"t":{{time}}000,"peer":"n3","event":"contact-{{kind}}","{{field}}":{{value}}}"""));
        }

        contact.Add("""{"t":99000,"peer":"n2","event":"contact-lost","silent":0}"""u8.ToArray());
        contact.Add("""{"peer":"n3"}"""u8.ToArray());
        contact.Add("<html>"u8.ToArray());

        Assert.Equal(second, contact.Time?.ToUnixTimeSeconds());
    }
}
