using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Kvorum.Server.Hosting.Dashboard;
using Kvorum.Server.Lab;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Lab;
using Kvorum.Server.Tests.Peers;
using Kvorum.Server.Tests.Rest;

namespace Kvorum.Server.Tests.Dashboard;

/// <summary>What the pages of a node hear.</summary>
public sealed class DashboardStreamTests
{
    [Fact]
    public async Task A_page_hears_of_every_node_and_of_those_that_go_and_come_back()
    {
        await using var cluster = new TestCluster(3);
        await cluster.StartAllAsync();
        using var page = await EventReader.OpenAsync(cluster.Http, cluster.Url(1, "/dashboard/stream"));
        await page.UntilStatesAsync("n1", "n2", "n3");

        await cluster.Servers[2].StopAsync();
        var gone = await page.UntilReachAsync("n3", isUp: false);
        Assert.NotEmpty(gone.GetProperty("why").GetString()!);
        Assert.True(gone.GetProperty("seen").GetInt64() > 0);

        // A page that comes now hears the last words of the node, and that it is gone.
        using var late = await EventReader.OpenAsync(cluster.Http, cluster.Url(1, "/dashboard/stream"));
        await late.UntilStatesAsync("n1", "n2", "n3");
        await late.UntilReachAsync("n3", isUp: false);

        await cluster.StartAsync(cluster.Options(3));
        await page.UntilReachAsync("n3", isUp: true);
        await late.UntilReachAsync("n3", isUp: true);
        await page.UntilStatesAsync("n3");
    }

    [Fact]
    public async Task The_recorded_size_of_the_store_leaves_out_unused_space_as_the_status_does()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        await cluster.PutUntilDoneAsync(1, "key", "value");

        await LabCluster.WaitAsync("the size of the data", () => cluster.StatusOf(1) is { UnusedBytes: > 0 } status
            && cluster.EventsOf(1, "metrics") is [.., var last]
            && last.Contains($"\"store_bytes\":{status.DataBytes},", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_page_hears_of_a_node_that_joins_while_it_is_open()
    {
        await using var cluster = new TestCluster(2);
        var alone = cluster.Options(1);
        await cluster.StartAsync(alone with { InitialCluster = [alone.InitialCluster[0]] });
        await cluster.GetUntilAsync(1, "/readyz", 200);
        using var page = await EventReader.OpenAsync(cluster.Http, cluster.Url(1, "/dashboard/stream"));
        await page.UntilStatesAsync("n1");

        var second = cluster.Options(2);
        await cluster.StartAsync(
            second with { InitialCluster = [second.InitialCluster[1]], JoinUrls = [cluster.Url(1, "/")] });
        await page.UntilStatesAsync("n2");
    }

    [Fact]
    public async Task A_lab_follows_a_connected_member_whose_client_url_leads_elsewhere()
    {
        await using var cluster = new TestCluster(2);
        await cluster.StartAsync(cluster.Options(1).With(new LabOptions()));
        await cluster.StartAsync(
            cluster.Options(2).With(new LabOptions()) with { AdvertiseClientUrls = [cluster.Url(1, "/")] });
        await cluster.GetUntilAsync(1, "/readyz", 200);
        using var page = await EventReader.OpenAsync(cluster.Http, cluster.Url(1, "/dashboard/stream"));
        await page.UntilStatesAsync("n1", "n2");
        await cluster.GetUntilAsync(
            1, "/dashboard/backups", body => body.Contains("\"silent\":[]", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Nodes_that_speak_tls_are_followed_too()
    {
        using var certificates = new Security.TestCertificates();
        await using var cluster = new TestCluster(2, certificates);
        await cluster.StartAllAsync();
        using var page = await EventReader.OpenAsync(cluster.Http, cluster.Url(2, "/dashboard/stream"));
        await page.UntilStatesAsync("n1", "n2");
    }

    [Fact]
    public async Task The_last_page_ends_the_watching_and_the_next_begins_it_anew()
    {
        await using var host = await RestHost.StartAsync();
        for (var i = 0; i < 2; i++)
        {
            using (var page = await EventReader.OpenAsync(host.Client, new Uri(host.Url, "/dashboard/stream")))
            {
                host.Context.Recording.Add("note", json => json.WriteString("text", "hello"));
                await page.UntilAsync(found => found.GetProperty("k").GetString() == "note");
                Assert.Equal(1, host.Pages.Count);
            }

            await UntilAsync(() => host.Pages.Count == 0);
        }
    }

    [Fact]
    public async Task A_feed_goes_on_after_the_event_that_is_named_and_says_when_nothing_happens()
    {
        await using var host = await RestHost.StartAsync();
        var recording = host.Context.Recording;
        recording.Add("note", json => json.WriteString("text", "first"));
        var first = recording.Newest;
        recording.Add("note", json => json.WriteString("text", "second"));
        using var feed = await EventReader.OpenAsync(host.Client, new Uri(host.Url, $"/dashboard/feed?after={first}"));
        Assert.Contains("second", await feed.LineAsync(), StringComparison.Ordinal);
        Assert.Equal("", await feed.LineAsync());
        Assert.Equal(":", await feed.LineAsync());
    }

    [Fact]
    public async Task A_feed_begins_anew_after_an_event_that_never_was()
    {
        await using var host = await RestHost.StartAsync();
        host.Context.Recording.Add("note", json => json.WriteString("text", "hello"));
        using var feed = await EventReader.OpenAsync(
            host.Client, new Uri(host.Url, $"/dashboard/feed?after={long.MaxValue}"));
        Assert.Contains("hello", await feed.LineAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_page_hears_what_the_doctor_finds()
    {
        await using var cluster = new TestCluster(3);
        await cluster.StartAllAsync();
        await cluster.GetUntilAsync(1, "/readyz", 200);
        using var page = await EventReader.OpenAsync(cluster.Http, cluster.Url(1, "/dashboard/stream"));
        var well = await page.UntilAsync(found => LevelOf(found) == "ok");
        Assert.Contains("n1, n2, n3", TextOf(well), StringComparison.Ordinal);

        await cluster.Servers[1].StopAsync();
        var weak = await page.UntilAsync(found => LevelOf(found) == "warning");
        Assert.Contains("n2", TextOf(weak), StringComparison.Ordinal);

        static string? LevelOf(JsonElement found) => found.TryGetProperty("findings", out var findings)
            ? findings[0].GetProperty("level").GetString()
            : null;
        static string TextOf(JsonElement found) => found.GetProperty("findings")[0].GetProperty("text").GetString()!;
    }

    [Fact]
    public async Task A_page_that_does_not_read_is_cut_off_and_may_come_again()
    {
        await using var host = await RestHost.StartAsync();
        using var tcp = new TcpClient { ReceiveBufferSize = 4096 };
        await tcp.ConnectAsync(host.Url.Host, host.Url.Port, RestHost.Cancel);
        var request = "GET /dashboard/stream HTTP/1.1\r\nHost: node\r\n\r\n";
        await tcp.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request), RestHost.Cancel);
        await UntilAsync(() => host.Pages.Count == 1);

        var text = new string('x', 32 * 1024);
        await UntilAsync(() =>
        {
            host.Context.Recording.Add("note", json => json.WriteString("text", text));
            return host.Pages.Count == 0;
        });

        using var again = await EventReader.OpenAsync(host.Client, new Uri(host.Url, "/dashboard/stream"));
        await again.UntilAsync(found => found.GetProperty("k").GetString() == "note");
    }

    [Fact]
    public async Task There_are_so_many_pages_and_no_more()
    {
        await using var host = await RestHost.StartAsync();
        var pages = new List<EventReader>();
        for (var i = 0; i < DashboardLimits.PagesMax; i++)
        {
            pages.Add(await EventReader.OpenAsync(host.Client, new Uri(host.Url, "/dashboard/stream")));
        }

        using var refused = await host.GetAsync("/dashboard/stream");
        await refused.IsProblemAsync(429, "overloaded");
        pages.ForEach(page => page.Dispose());
    }

    [Fact]
    public async Task A_recording_holds_the_events_of_all_nodes_that_answer_in_the_order_of_their_times()
    {
        await using var cluster = new TestCluster(3);
        await cluster.StartAllAsync();
        await cluster.GetUntilAsync(1, "/readyz", 200);
        await cluster.Servers[2].StopAsync();

        var (status, text) = await cluster.GetAsync(1, "/dashboard/recording");
        Assert.Equal(200, status);
        var lines = text.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => JsonElement.Parse(line)).ToArray();
        Assert.Equal("recording", lines[0].GetProperty("kvorum").GetString());
        Assert.Equal("cluster", lines[0].GetProperty("source").GetString());
        var events = lines[1..];
        Assert.Equal(["n1", "n2"], events.Select(one => one.GetProperty("n").GetString()).Distinct().Order());
        var times = events.Select(one => one.GetProperty("t").GetDouble()).ToArray();
        Assert.Equal(times.Order(), times);
    }

    [Fact]
    public async Task The_page_is_told_where_the_nodes_are()
    {
        await using var host = await RestHost.StartAsync("http://127.0.0.1:2389");
        using var answer = await host.GetAsync("/dashboard/info");
        var told = await answer.JsonAsync();
        Assert.Equal("n1", told.GetProperty("node").GetString());
        Assert.Equal(
            ["n1 http://127.0.0.1:2379", "n2 http://127.0.0.1:2389", "n3 http://127.0.0.1:2389"],
            told.GetProperty("nodes").EnumerateArray().Select(
                node => $"{node.GetProperty("name").GetString()} {node.GetProperty("url").GetString()}"));
    }

    private static Task UntilAsync(Func<bool> holds) =>
        Wait.UntilAsync("the condition", TestNode.Patience, holds);
}
