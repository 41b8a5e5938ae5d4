using System.Net.Sockets;
using Kvorum.Client;
using Kvorum.Server.Cluster;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

/// <summary>Commands accept the words that a new user tries, and respond without the program's internals.</summary>
[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class WordingTests(CommandFixture kvorum)
{
    [Fact]
    public async Task Set_ls_delete_and_the_short_output_option_work()
    {
        Assert.Equal("OK", await kvorum.RunAsync(["set", "words/a", "-oops"]));
        Assert.Equal("-oops", await kvorum.RunAsync(["get", "words/a"]));
        Assert.Equal("words/a", await kvorum.RunAsync(["ls", "words/", "-o", "simple"]));
        Assert.Equal(1, (await kvorum.JsonAsync(["ls", "--limit", "1"])).GetProperty("items").GetArrayLength());
        Assert.Equal("OK", await kvorum.RunAsync(["delete", "words/a"]));
    }

    [Fact]
    public async Task The_short_output_option_stays_an_argument_where_it_was_one()
    {
        Assert.Equal("OK", await kvorum.RunAsync(["put", "short", "-o"]));
        Assert.Equal("-o", await kvorum.RunAsync(["get", "short"]));
        Assert.StartsWith("{", await kvorum.RunAsync(["get", "short", "-o=json"]));
        Assert.EndsWith("a -o json", await kvorum.RunAsync(["lock", "short-lock", "echo", "a", "-o", "json"]));
    }

    [Fact]
    public async Task Status_mentions_rollback_only_during_an_upgrade()
    {
        await kvorum.RunAsync(["upgrade", "finalize"]);
        Assert.Matches(@"\nCluster version \d+\.$", await kvorum.RunAsync(["status"]));
    }

    [Fact]
    public async Task Errors_name_no_method_and_no_parameter()
    {
        var (code, _, errors) = await kvorum.TryAsync(["put", new string('k', 70_000), "v"]);
        Assert.Equal(1, code);
        Assert.Contains("65535", errors);
        Assert.DoesNotContain("Parameter", errors);
        using var get = await KvorumProcess.RunAsync(["get", "a", "--endpoints", $"127.0.0.1:{FreePorts.Block(1)}"]);
        Assert.StartsWith("Unavailable. No endpoint could serve", get.Errors);
    }

    [Fact]
    public void A_failing_name_server_is_named()
    {
        var cause = new SocketException((int)SocketError.TryAgain);
        Assert.Contains("name server", MemberClient.ProblemOf(new HttpRequestException(cause.Message, cause)));
    }

    [Fact]
    public async Task A_dictionary_prints_its_first_entries()
    {
        using var client = new KvorumClient(kvorum.Endpoint);
        await using var printed = await DistributedDictionary<string>.OpenAsync(client, "printed");
        Assert.Equal("{}", printed.ToString());
        await printed.SetAsync("tea", "green");
        await printed.SetAsync("coffee", "black");
        Assert.Equal("{coffee: black, tea: green}", $"{printed}");

        await Task.WhenAll(Enumerable.Range(100, 101).Select(i => printed.SetAsync($"{i}", new string('x', 300))));
        Assert.EndsWith($", 199: {new string('x', 195)}…, … 3 more}}", printed.ToString());
    }
}
