using System.Text;
using Kvorum.Commands;
using Kvorum.Commands.Transactions;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class TxnCommandTests(CommandFixture kvorum)
{
    [Fact]
    public async Task Text_as_etcdctl_takes_it_is_run()
    {
        const string Take = """
            mod("seat 12") = "0"

            put "seat 12" "Ada \"Countess\" L.\n"
            get 'seat ' --prefix

            get "seat 12" --keys-only

            """;
        var taken = await kvorum.JsonAsync(["txn"], Take);
        Assert.True(taken.GetProperty("succeeded").GetBoolean());
        var found = taken.GetProperty("results")[1].GetProperty("get").GetProperty("items")[0];
        Assert.Equal("Ada \"Countess\" L.\n", found.GetProperty("value").GetString());

        var late = await kvorum.JsonAsync(["txn"], Take.ReplaceLineEndings("\r\n"));
        Assert.False(late.GetProperty("succeeded").GetBoolean());
        found = late.GetProperty("results")[0].GetProperty("get").GetProperty("items")[0];
        Assert.Equal("seat 12", found.GetProperty("key").GetString());
        Assert.False(found.TryGetProperty("value", out _));
        Assert.StartsWith("FAILURE\n", await kvorum.RunAsync(["txn"], Take), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Every_kind_of_condition_and_step_reaches_the_cluster()
    {
        var lease = await kvorum.RunAsync(["lease", "grant", "600"]);
        await kvorum.RunAsync(["txn"], $"\nput txn/a red --lease={lease}\nput txn/b -- --blue\n");
        var done = await kvorum.RunAsync(
            ["txn", "--output", "simple"],
            $"""
            create("txn/a") > "1"
            version("txn/a") = "1"
            ver("txn/a") < "2"
            val("txn/b") = "--blue"
            value("txn/b") != "x"
            lease("txn/a") = "{lease}"
            m("txn/none") = "0"

            get txn/ --prefix --limit=1
            del txn/ --prefix
            get txn/a
            """);
        Assert.Matches("^SUCCESS, [0-9]+\nget, txn/a, red\ndelete, txn/, 2\nget, txn/a, -$", done);
    }

    [Fact]
    public async Task JSON_as_over_HTTP_is_run()
    {
        const string Json = """
            {"compare": [{"key": "json", "target": "version", "operator": "=", "value": 0}],
             "then": [{"put": {"key": "json", "value": {"base64": "/x=="}}}, {"get": {"prefix": "json", "limit": 1}}],
             "else": [{"delete": {"key": "json"}}]}
            """;
        var first = (await kvorum.JsonAsync(["txn"], Json)).GetProperty("results")[1].GetProperty("get");
        Assert.Equal([0xFF], first.GetProperty("items")[0].GetProperty("value").GetBytesFromBase64());
        var second = (await kvorum.JsonAsync(["txn"], Json)).GetProperty("results")[0].GetProperty("delete");
        Assert.Equal(1, second.GetProperty("deleted").GetInt64());
    }

    [Fact]
    public async Task JSON_may_have_leases()
    {
        var lease = await kvorum.RunAsync(["lease", "grant", "600"]);
        var json = $$$"""
            {"compare": [{"key": "leased", "target": "lease", "operator": "!=", "value": "{{{lease}}}"}],
             "then": [{"put": {"key": "leased", "value": "v", "lease": "{{{lease}}}"}}]}
            """;
        Assert.True((await kvorum.JsonAsync(["txn"], json)).GetProperty("succeeded").GetBoolean());
        Assert.False((await kvorum.JsonAsync(["txn"], json)).GetProperty("succeeded").GetBoolean());
    }

    [Theory]
    [InlineData("key", "\0")]
    [InlineData("prefix", "\0")]
    [InlineData("prefix", "")]
    [InlineData("prefix", "a/")]
    public void JSON_keeps_a_key_or_prefix_and_sets_no_limit(string kind, string key)
    {
        var json = $$$"""{"then": [{"get": {"{{{kind}}}": "{{{System.Text.Json.JsonEncodedText.Encode(key)}}}"}}]}""";
        var step = Assert.Single(TxnJson.Read(Encoding.UTF8.GetBytes(json)).Then);
        Assert.Equal((key, kind == "prefix", null), (step.Key.ToString(), step.IsPrefix, step.Limit));
    }

    [Fact]
    public async Task What_is_no_transaction_ends_it_with_code_2()
    {
        var (code, _, errors) = await kvorum.TryAsync(["txn"], "mod(\"a\") = \"0\"\n\npt a 1\n");
        Assert.Equal(2, code);
        Assert.Contains("stdin, line 3, column 1: expected put KEY VALUE", errors, StringComparison.Ordinal);
        Assert.Equal(2, (await kvorum.TryAsync(["txn"], "mod(\"a\") = \"0\"\n")).Code);
    }

    [Theory]
    [InlineData("put a b\n", 1, 1, "a condition such as mod(")]
    [InlineData("mod(\"a\") ~ \"0\"", 1, 10, "=, !=, < or >")]
    [InlineData("mod(\"a\") = \"x\"", 1, 12, "a whole number of 0 or more")]
    [InlineData("mod(\"a\") = \"0\" x", 1, 16, "the end of the line")]
    [InlineData("size(\"a\") = \"0\"", 1, 1, "create, mod, version, value or lease")]
    [InlineData("\nput a \"b\n", 2, 7, "a closing \"")]
    [InlineData("\nput a \"\\q\"\n", 2, 8, "\\n, \\r, \\t")]
    [InlineData("\nput a\n", 2, 1, "put KEY VALUE")]
    [InlineData("\nget a b\n", 2, 1, "get KEY")]
    [InlineData("\nget a --limit=0\n", 2, 7, "a whole number of 1 or more")]
    [InlineData("\nput a b --prefix\n", 2, 9, "--lease=ID for put")]
    [InlineData("\nget a\n\nget b\n\nget c\n", 6, 1, "the end of input after the failure operations")]
    public void Text_that_cannot_be_understood_is_named_by_its_place(string text, int line, int column, string expected)
    {
        var wrong = Assert.Throws<UsageException>(() => TxnText.Read(text));
        Assert.Contains($"line {line}, column {column}: expected {expected}", wrong.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("{\"then\": [\n{\"put\" 1}]}", 2, 8, "JSON")]
    [InlineData("{\"then\": [\n  {\"put\": {\"key\": \"ü\", \"value\": 1}}]}", 2, 33, "a string or")]
    [InlineData("{\"if\": []}", 1, 8, "compare, then, else")]
    [InlineData("{\"then\": {}}", 1, 10, "an array for 'then'")]
    [InlineData("{\"then\": [{\"get\": {}}]}", 1, 19, "either 'key' or 'prefix'")]
    [InlineData("{\"then\": [{\"get\": {\"key\": \"\"}}]}", 1, 27, "a key of at least one byte")]
    [InlineData("{\"compare\": [{\"key\": \"a\"}]}", 1, 14, "a property 'target'")]
    [InlineData("{\"then\": [], \"then\": []}", 1, 22, "compare, then, else, each once, found 'then'")]
    [InlineData("{\"then\": [{\"append\": {}}]}", 1, 22, "put, delete, get, found 'append'")]
    [InlineData("{\"then\": [{\"get\": {\"key\": \"\\ud800\"}}]}", 1, 27, "text without unpaired surrogates")]
    [InlineData("{\"then\": [{\"get\": {\"key\": {\"base64\": \"/x=\"}}}]}", 1, 27, "a string or")]
    [InlineData("{\"then\": []", 1, 12, "JSON")]
    [InlineData("{} {}", 1, 4, "JSON")]
    public void JSON_that_cannot_be_understood_is_named_by_its_place(string json, int line, int column, string expected)
    {
        var wrong = Assert.Throws<UsageException>(() => TxnJson.Read(Encoding.UTF8.GetBytes(json)));
        Assert.Contains($"line {line}, column {column}: expected {expected}", wrong.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("\n", "put some/longer/key/123456 'a value of a realistic length'\n", "")]
    [InlineData("{\"then\": [", "{\"put\": {\"key\": \"some/key/123456\", \"value\": \"value 123456\"}},\n", "]}")]
    public async Task Half_a_million_operations_are_refused_in_a_small_heap(string head, string item, string tail)
    {
        using var txn = KvorumProcess.Start(
            KvorumProcess.Binary, ["txn", "--endpoints", "127.0.0.1:1"],
            new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{192 << 20:x}" });

        await txn.FeedAsync(Encoding.UTF8.GetBytes(head + string.Concat(Enumerable.Repeat(item, 500_000)) + tail));

        Assert.Equal(2, await txn.WaitForExitAsync(Wait.Usual));
        Assert.Contains("accepts at most 65535", txn.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("\n", "put k v\n", "")]
    [InlineData("\nget k\n\n", "del k\n", "")]
    [InlineData("", "mod(k) = 0\n", "\nget k")]
    [InlineData("{\"then\": [\n", "{\"put\": {\"key\": \"k\", \"value\": \"v\"}},\n", "]}")]
    public void More_items_than_a_node_accepts_are_read_for_etcd(string head, string item, string tail)
    {
        const int Items = 70_000;
        var plan = TxnCommand.Read(Encoding.UTF8.GetBytes(head + string.Concat(Enumerable.Repeat(item, Items)) + tail));

        Assert.Contains(Items, (int[])[plan.If.Count, plan.Then.Count, plan.Else.Count]);
    }
}
