namespace Kvorum.Server.Tests.Lab;

/// <summary>Who may use the lab, and what wrong requests are told.</summary>
public sealed class LabAccessCheckTests
{
    [Fact]
    public async Task Only_the_nodes_own_page_may_use_the_lab_from_a_browser()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        var own = cluster.Servers[0].ClientUrls[0].GetLeftPart(UriPartial.Authority);
        (int Status, (string, string)[] Headers)[] cases =
        [
            (200, []),
            (200, [("Origin", own), ("Sec-Fetch-Site", "same-origin"), ("Kvorum-Lab", "1")]),
            (403, [("Origin", own), ("Sec-Fetch-Site", "same-origin")]),
            (403, [("Origin", "http://evil.example"), ("Kvorum-Lab", "1")]),
            (403, [("Sec-Fetch-Site", "cross-site"), ("Kvorum-Lab", "1")]),
            (403, [("Sec-Fetch-Site", "none")]),
            (403, [("User-Agent", "Mozilla/5.0 (X11; Linux x86_64)")]),
            (403, [("Host", "evil.example"), ("Sec-Fetch-Site", "same-origin"), ("Kvorum-Lab", "1")]),
        ];
        foreach (var (status, headers) in cases)
        {
            using var read = await cluster.SendAsync(1, "GET", "/lab/status", null, headers);
            using var heal = await cluster.SendAsync(1, "POST", "/lab/heal", null, headers);
            var found = string.Join("; ", headers);
            Assert.True(status == (int)read.StatusCode, $"GET with {found}: {(int)read.StatusCode}");
            Assert.True(status == (int)heal.StatusCode, $"POST with {found}: {(int)heal.StatusCode}");
        }
    }

    [Fact]
    public async Task No_page_passes_for_a_node()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        var own = cluster.Servers[0].ClientUrls[0].GetLeftPart(UriPartial.Authority);
        const string Nothing = """{"faults":[]}""";

        using var node = await cluster.SendAsync(1, "POST", "/lab/news", Nothing, ("Kvorum-Lab", "1"));
        Assert.Equal(200, (int)node.StatusCode);
        using var stranger = await cluster.SendAsync(1, "POST", "/lab/news", Nothing);
        Assert.Equal(403, (int)stranger.StatusCode);
        using var page = await cluster.SendAsync(1, "POST", "/lab/news", Nothing, ("Kvorum-Lab", "1"), ("Origin", own));
        Assert.Equal(403, (int)page.StatusCode);
    }

    [Fact]
    public async Task A_wrong_wish_is_told_what_was_expected()
    {
        (string Path, string Wish, string Expected)[] cases =
        [
            ("faults", """{"kind":"cut","from":["n1"],"to":["n9"]}""", "to: expected node names (n1), found 'n9'"),
            ("faults", """{"kind":"crush"}""", "kind: expected one of cut, delay"),
            ("faults", """{"kind":"cut","from":["n1"],"to":["n1"]}""", "to: expected a node that is not in from"),
            ("faults", """{"kind":"cut"}""", "from: expected node names"),
            ("faults", """{"kind":"isolate","nodes":["n1"],"amount":3}""", "amount: expected none with 'isolate'"),
            ("faults", """{"kind":"isolate","nodes":["n1"],"seconds":0}""", "seconds: expected seconds, more than 0"),
            ("faults", """{"kind":"isolate","nodes":["n1"],"for":1}""", "expected kind, from, to, nodes, amount"),
            ("partition", """{"groups":[["n1"]]}""", "groups: expected at least two, with a node in each"),
            ("partition", """{"groups":[["n1"],["n1"]]}""", "groups: expected each node once, found 'n1' twice"),
        ];
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        foreach (var (path, wish, expected) in cases)
        {
            using var answer = await cluster.SendAsync(1, "POST", "/lab/" + path, wish);
            Assert.Equal(400, (int)answer.StatusCode);
            var problem = await answer.Content.ReadAsStringAsync(LabCluster.Cancel);
            Assert.Contains(expected, problem, StringComparison.Ordinal);
        }

        Assert.Empty((await cluster.LabAsync(1, "GET", "/status")).GetProperty("faults").EnumerateArray());
    }

    [Fact]
    public async Task A_fault_that_is_not_there_is_told_which_are()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        await cluster.BreakAsync("""{"kind":"isolate","nodes":["n1"]}""");
        using var answer = await cluster.SendAsync(1, "DELETE", "/lab/faults/n7-1");
        Assert.Equal(404, (int)answer.StatusCode);
        Assert.Contains("(n1-1)", await answer.Content.ReadAsStringAsync(LabCluster.Cancel), StringComparison.Ordinal);
        await cluster.LabAsync(1, "DELETE", "/faults/n1-1");
        Assert.Empty((await cluster.LabAsync(1, "GET", "/status")).GetProperty("faults").EnumerateArray());
    }
}
