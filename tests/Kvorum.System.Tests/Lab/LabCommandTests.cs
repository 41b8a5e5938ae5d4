using System.Text.Json;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Lab;

/// <summary>'kvorum up --lab' and 'kvorum lab': real processes, broken on purpose.</summary>
[Trait("Campaign", "long")]
public sealed class LabCommandTests(LabCluster cluster) : IClassFixture<LabCluster>
{
    [Fact]
    public async Task A_process_is_killed_started_again_paused_and_goes_on()
    {
        var pid = (await cluster.NodeAsync("n2")).GetProperty("pid").GetInt32();
        await cluster.JsonAsync("kill", "n2");
        await Wait.UntilAsync("word of it", Wait.Usual, () =>
            cluster.Up.Errors.Contains($"n2 (pid {pid}) was killed", StringComparison.Ordinal));
        Assert.False(await cluster.IsUpAsync("n2"));
        Assert.False(cluster.Up.HasExited);

        await cluster.JsonAsync("restart", "n2");
        await Wait.UntilAsync("another process", Wait.Usual, async () =>
            await cluster.NodeAsync("n2") is var node && node.GetProperty("up").GetBoolean()
                && node.GetProperty("pid").GetInt32() != pid);

        // A pause may be over before anybody can look: who does it tells of both ends.
        pid = (await cluster.NodeAsync("n3")).GetProperty("pid").GetInt32();
        await cluster.JsonAsync("pause", "n3", "--for", "1s");
        await Wait.UntilAsync("the pause and its end", Wait.Usual, () =>
            cluster.Up.Errors.Contains($"n3 (pid {pid}) was paused", StringComparison.Ordinal)
            && cluster.Up.Errors.Contains($"n3 (pid {pid}) was resumed", StringComparison.Ordinal));
        await Wait.UntilAsync("n3 at work", Wait.Usual, () => cluster.IsUpAsync("n3"));
    }

    /// <summary>Twice, because the second node finds the name, the ports and the directory of the first.</summary>
    [Fact]
    public async Task A_node_that_is_added_gets_a_vote_that_counts_and_can_be_taken_away_twice()
    {
        for (var round = 1; round <= 2; round++)
        {
            Assert.Equal("n6", (await cluster.JsonAsync("add")).GetProperty("node").GetString());
            await Wait.UntilAsync("the vote of n6", Wait.Usual, async () => (await VotersAsync()).Contains("n6"));
            await Wait.UntilAsync("the client port of n6", Wait.Usual, () => cluster.IsUpAsync("n6"));

            // Four of six decide: with two stopped, nothing is written without n6.
            await cluster.JsonAsync("stop", "n1,n2");
            var (code, _, errors) = await cluster.RunAsync("put", $"added/{round}", "by four");
            Assert.True(code == 0, errors);
            await cluster.JsonAsync("heal");

            var pid = (await cluster.NodeAsync("n6")).GetProperty("pid").GetInt32();
            (code, _, errors) = await cluster.RunAsync("member", "remove", "n6");
            Assert.True(code == 0, errors);
            Assert.Equal(["n1", "n2", "n3", "n4", "n5"], await VotersAsync());
            await Wait.UntilAsync("the end of its process", Wait.Usual, () =>
                cluster.Up.Errors.Contains($"n6 (pid {pid}) exited", StringComparison.Ordinal));
        }
    }

    [Theory]
    [InlineData("kill")]
    [InlineData("stop")]
    public async Task A_member_that_never_heard_of_its_removal_takes_its_faults_along_and_is_replaced(string fault)
    {
        await cluster.JsonAsync("delay", "n1", "n2", "1ms");
        await cluster.JsonAsync("cut", "n1", "n5");
        await cluster.JsonAsync(fault, "n5");
        var (code, _, errors) = await cluster.RunAsync("member", "remove", "n5");
        Assert.True(code == 0, errors);
        await Wait.UntilAsync("only the delay", Wait.Usual, async () =>
            (await cluster.JsonAsync("status")).GetProperty("faults").EnumerateArray()
                .Select(one => one.GetProperty("kind").GetString()).ToArray() is ["delay"]);

        Assert.Equal("n5", (await cluster.JsonAsync("add")).GetProperty("node").GetString());

        await Wait.UntilAsync("the vote of n5", Wait.Usual, async () => (await VotersAsync()).Contains("n5"));
        await Wait.UntilAsync("the client port of n5", Wait.Usual, () => cluster.IsUpAsync("n5"));
        await cluster.JsonAsync("heal");
    }

    [Fact]
    public async Task A_faults_id_is_labelled_and_a_restart_mentions_no_fault()
    {
        var (_, output, _) = await cluster.TryAsync("isolate", "n5");
        Assert.Matches(@"^n\d-\d+ is the id of the fault that isolates n5\.$", output);
        await cluster.JsonAsync("end", output.Split(' ')[0]);
        await cluster.JsonAsync("kill", "n5");
        await Wait.UntilAsync("the end of n5", Wait.Usual, async () => !await cluster.IsUpAsync("n5"));

        (_, output, var errors) = await cluster.TryAsync("restart", "n5");

        await Wait.UntilAsync("n5 at work", Wait.Usual, () => cluster.IsUpAsync("n5"));
        Assert.Equal("n5 was restarted.", output);
        Assert.DoesNotMatch("n5|fault", errors);
    }

    [Fact]
    public async Task A_partition_is_told_lasts_and_is_healed()
    {
        var (code, output, errors) = await cluster.TryAsync("partition", "n1,n2", "n3,n4,n5", "--for", "1m");
        Assert.True(code == 0, errors);
        Assert.Contains("splits n1, n2 | n3, n4, n5 for 60 s.", output, StringComparison.Ordinal);
        var fault = Assert.Single((await cluster.JsonAsync("status")).GetProperty("faults").EnumerateArray());
        Assert.Equal("partition", fault.GetProperty("kind").GetString());
        Assert.Equal("kvorum lab", fault.GetProperty("owner").GetString());

        await cluster.JsonAsync("heal");
        Assert.Empty((await cluster.JsonAsync("status")).GetProperty("faults").EnumerateArray());
    }

    [Fact]
    public async Task Programs_are_told_as_much_of_each_node_as_people()
    {
        JsonElement[] nodes = [];
        await Wait.UntilAsync("a leader", Wait.Usual, async () =>
        {
            nodes = [.. (await cluster.JsonAsync("status")).GetProperty("nodes").EnumerateArray()];
            return nodes.Count(node => node.GetProperty("role").GetString() == "leader") == 1;
        });
        Assert.Equal(5, nodes.Length);
        Assert.All(nodes, node => Assert.True(node.GetProperty("term").GetInt64() > 0));
        Assert.All(nodes, node => Assert.True(node.GetProperty("commit_index").GetInt64() > 0));
    }

    [Theory]
    [InlineData("TIME: expected a time with its unit", "delay", "n1", "n2", "200")]
    [InlineData("SHARE: expected a fraction such as 30% or 0.3", "drop", "n1", "n2", "130%")]
    [InlineData("TIME: expected milliseconds from 1", "slow-disk", "n1", "0")]
    [InlineData("SHARE: expected a fraction such as 30% or 0.3, above 0", "drop", "n1", "n2", "0")]
    [InlineData("BYTES: expected bytes from 100", "bandwidth", "n1", "n2", "1")]
    [InlineData("COUNT: expected a whole number from 1", "drop-next", "n1", "n2", "0")]
    [InlineData("FACTOR: expected a factor from 0.05 to 3, found '99'", "clock", "n3", "99")]
    [InlineData("--for: expected", "isolate", "n1", "--for", "0")]
    [InlineData("NODE: expected node names (n1, n2, n3, n4, n5), found 'n9'", "isolate", "n9")]
    [InlineData("NODE: expected node names (n1, n2, n3, n4, n5), found 'n9'", "kill", "n1,n9")]
    [InlineData("FROM: expected node names (n1, n2, n3, n4, n5), found 'n9'", "cut", "n9", "n1")]
    [InlineData("TO: expected a node that is not in from (n1)", "cut", "n1", "n1")]
    [InlineData("GROUP: expected each node once, found 'n1' twice", "partition", "n1,n2", "n1,n3")]
    [InlineData("GROUP: expected two or more", "partition", "n1,n2")]
    [InlineData("FAULT: expected an active one (there are none), found 'n9-1'", "end", "n9-1")]
    public async Task What_cannot_be_done_is_refused_with_what_was_expected(string message, params string[] arguments)
    {
        var (code, _, errors) = await cluster.TryAsync(arguments);
        Assert.Equal(2, code);
        Assert.Contains(message, errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_path_that_the_lab_lacks_does_not_count_as_a_disabled_lab()
    {
        var (code, _, errors) = await cluster.TryAsync("end", "");
        Assert.Equal(1, code);
        Assert.StartsWith("Path: expected", errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_report_finds_all_eleven_experiments_as_expected()
    {
        var (code, output, errors) = await cluster.TryAsync("report", cluster.At("report"));
        Assert.True(code == 0, $"{output}\n{errors}");
        var report = await File.ReadAllTextAsync(Path.Combine(cluster.At("report"), "report.md"));
        Assert.Contains("**11 of 11 experiments went as expected.**", report, StringComparison.Ordinal);
        Assert.Equal(11, Directory.GetFiles(cluster.At("report"), "experiment-*.svg").Length);
    }

    [Fact]
    public async Task A_partition_that_is_none_is_found_out()
    {
        var (code, output, errors) = await cluster.TryAsync(
            "report", cluster.At("bad-report"), "--only", "9", "--partition-with", "true", "--reconnect-with", "true");
        Assert.True(code == 1, $"{code}: {output}\n{errors}");
        Assert.Contains("no write is acknowledged", output, StringComparison.Ordinal);
    }

    private async Task<string[]> VotersAsync()
    {
        var (_, output, _) = await cluster.RunAsync("member", "list", "--output", "json");
        return [.. CommandFixture.Parse(output).GetProperty("members").EnumerateArray()
            .Where(member => member.GetProperty("kind").GetString() == "voter")
            .Select(member => member.GetProperty("name").ToString()).Order(StringComparer.Ordinal)];
    }
}
