using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

/// <summary>put, get, append, del and compact as programs use them.</summary>
[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class KeyCommandTests(CommandFixture kvorum)
{
    [Fact]
    public async Task Every_write_tells_its_revision()
    {
        var first = (await kvorum.JsonAsync(["put", "write/a", "1"])).GetProperty("revision").GetInt64();
        var appended = await kvorum.JsonAsync(["append", "write/list", "x"]);
        Assert.Equal((first + 1, 1), (
            appended.GetProperty("revision").GetInt64(), appended.GetProperty("items").GetInt64()));
        var deleted = await kvorum.JsonAsync(["del", "write/", "--prefix"]);
        Assert.Equal((first + 2, 2), (
            deleted.GetProperty("revision").GetInt64(), deleted.GetProperty("deleted").GetInt64()));
        Assert.Equal(3, (await kvorum.TryAsync(["del", "write/", "--prefix"])).Code);
    }

    [Fact]
    public async Task A_key_comes_with_its_revisions_and_bytes_that_are_no_text_as_base64()
    {
        using (var put = await KvorumProcess.RunAsync(["put", "bytes", "-", "--endpoints", kvorum.Endpoint], [0xFF, 0]))
        {
            Assert.Equal(0, put.ExitCode);
        }

        var item = await kvorum.JsonAsync(["get", "bytes"]);
        Assert.Equal("bytes", item.GetProperty("key").GetString());
        Assert.Equal([0xFF, 0], item.GetProperty("value").GetBytesFromBase64());
        Assert.Equal("base64", item.GetProperty("value_encoding").GetString());
        Assert.Equal(item.GetProperty("create_revision").GetInt64(), item.GetProperty("mod_revision").GetInt64());
        Assert.Equal(1, item.GetProperty("version").GetInt64());
    }

    [Fact]
    public async Task A_prefix_lists_keys_with_a_limit_and_without_values()
    {
        for (var i = 0; i < 3; i++)
        {
            await kvorum.RunAsync(["put", $"list/{i}", $"line one\nof {i}"]);
        }

        var all = await kvorum.JsonAsync(["get", "list/", "--prefix"]);
        Assert.Equal(
            ["line one\nof 0", "line one\nof 1", "line one\nof 2"],
            all.GetProperty("items").EnumerateArray().Select(item => item.GetProperty("value").GetString()));
        Assert.False(all.GetProperty("more").GetBoolean());

        var some = await kvorum.JsonAsync(["get", "list/", "--prefix", "--limit", "2", "--keys-only"]);
        Assert.Equal((3, true), (some.GetProperty("count").GetInt64(), some.GetProperty("more").GetBoolean()));
        Assert.Equal(2, some.GetProperty("items").GetArrayLength());
        Assert.False(some.GetProperty("items")[0].TryGetProperty("value", out _));

        Assert.Equal(
            "list/0, line one\\nof 0\nlist/1, line one\\nof 1\nlist/2, line one\\nof 2",
            await kvorum.RunAsync(["get", "list/", "--prefix", "--output", "simple"]));
        var table = await kvorum.RunAsync(["get", "list/", "--prefix"]);
        Assert.Contains("line one\\nof 2", table, StringComparison.Ordinal);
    }

    /// <summary>More than are asked for at once, while others write.</summary>
    [Fact]
    public async Task A_long_list_is_of_one_revision()
    {
        var steps = Enumerable.Range(0, 1_100).Select(i => $"put many/{i:0000} x").Chunk(100);
        foreach (var some in steps)
        {
            await kvorum.RunAsync(["txn"], $"\n{string.Join('\n', some)}\n");
        }

        var command =
            $"'{KvorumProcess.Binary}' get many/ --prefix --keys-only --endpoints {kvorum.Endpoint} --output ";
        using var shell = KvorumProcess.Start(
            "bash", ["-c", $"{command} simple | awk 'END {{ print NR, $0 }}'; {command} json | grep -c '\"key\"'"],
            new Dictionary<string, string>());
        Assert.Equal(0, await shell.WaitForExitAsync(Wait.Usual));
        Assert.Equal("1100 many/1099\n1100", shell.Output);
    }

    [Fact]
    public async Task A_compacted_revision_is_read_no_more()
    {
        await kvorum.RunAsync(["put", "old", "1"]);
        var revision = (await kvorum.JsonAsync(["put", "old", "2"])).GetProperty("revision").GetInt64();
        var done = await kvorum.JsonAsync(["compact", $"{revision}"]);
        Assert.Equal(revision, done.GetProperty("compacted_revision").GetInt64());
        Assert.Equal("2", await kvorum.RunAsync(["get", "old", "--at", $"{revision}"]));
        Assert.Equal(1, (await kvorum.TryAsync(["get", "old", "--at", $"{revision - 1}"])).Code);
        Assert.Equal(1, (await kvorum.TryAsync(["compact", $"{revision}"])).Code);
    }

    [Fact]
    public async Task Wrong_words_are_named_with_what_was_expected()
    {
        (string Expected, string[] Arguments)[] cases =
        [
            ("--lease: expected a hexadecimal lease id", ["put", "a", "b", "--lease", "mine"]),
            ("require --prefix", ["get", "a", "--limit", "1"]),
            ("REVISION: expected a whole number of 1 or more, found 'new'", ["compact", "new"]),
            ("KEY: expected at least one character", ["watch", ""]),
            ("ID: expected a hexadecimal lease id", ["lease", "show", "xyz"]),
            ("TTL: expected a whole number of seconds from 1", ["lease", "grant", "0"]),
        ];
        foreach (var (expected, arguments) in cases)
        {
            var (code, _, errors) = await kvorum.TryAsync(arguments);
            Assert.Equal(2, code);
            Assert.Contains(expected, errors, StringComparison.Ordinal);
        }
    }
}
