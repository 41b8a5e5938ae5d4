using Kvorum.Cli;
using Kvorum.Commands.Client;
using Kvorum.Commands.Shell;
using Spectre.Console;

namespace Kvorum.Commands.Tests;

/// <summary>What a new user sees after a typo, and on a narrow terminal.</summary>
public sealed class UsageTests
{
    [Theory]
    [InlineData("gett a", "Unknown command 'gett'. Did you mean 'get'?")]
    [InlineData("GET a", "Unknown command 'GET'. Did you mean 'get'?")]
    [InlineData("stauts", "Unknown command 'stauts'. Did you mean 'status'?")]
    [InlineData("delet a", "Unknown command 'delet'. Did you mean 'del'?")]
    [InlineData("lease grnt 5", "Unknown command 'grnt'. Did you mean 'grant'?")]
    [InlineData("xyzzy", "Unknown command 'xyzzy'.")]
    [InlineData("leader", "Expected a command: show or move.")]
    [InlineData(
        "--limit=1 ls", "Expected a command before '--limit': only connection options and --output may precede it.")]
    [InlineData("member prune n2 --dryrun", "Unknown option '--dryrun'. Did you mean '--dry-run'?")]
    [InlineData("member prune n2 \u2014dry-run", "Unknown option '\u2014dry-run'. Did you mean '--dry-run'?")]
    [InlineData("member prune n2 --dry-run=no", "--dry-run: expected true, false or no value.")]
    [InlineData("elect a -l", "Unknown option '-l'. Did you mean '--listen'?")]
    [InlineData("put a -ttl=5", "Unknown option '-ttl'. Did you mean '--ttl'?")]
    [InlineData("put a --tll=5", "Unknown option '--tll'. Did you mean '--ttl'?")]
    [InlineData("lock a --tll 5 -- date", "Unknown option '--tll'. Did you mean '--ttl'?")]
    [InlineData("lock a pg_dump -?", "To pass -h or --help to COMMAND, write '--' before COMMAND.")]
    [InlineData("lock a pg_dump -h db", "To pass -h or --help to COMMAND, write '--' before COMMAND.")]
    [InlineData("ls -la", "Unknown option '-la'.")]
    [InlineData("lock -ttl60 a", "Unknown option '-ttl60'. Did you mean '--ttl'?")]
    [InlineData("member prune n2 -WhatIf", "Unknown option '-WhatIf'.")]
    [InlineData("ls --json", "Unknown option '--json'. Did you mean '--output json'?")]
    [InlineData("ls --keys-only", "Unknown option '--keys-only'. It belongs to another command.")]
    [InlineData("ls --prefix=app/", "Unknown option '--prefix'. PREFIX is an argument: kvorum ls [PREFIX]")]
    [InlineData("watch a --rev 5", "Unknown option '--rev'. Did you mean '--from'?")]
    [InlineData("up --data-dir --lab", "--data-dir needs a value, but is followed by '--lab'.")]
    [InlineData("--endpoint a:1 get a", "Unknown option '--endpoint'. Did you mean '--endpoints'?")]
    [InlineData("--nmae n1", "Unknown option '--nmae'. Did you mean '--name'?")]
    [InlineData("start", "Unknown command 'start'. Did you mean 'up' or 'serve'?")]
    [InlineData("restore --help", "Unknown command 'restore'. Did you mean 'snapshot restore'?")]
    [InlineData("rm a", "Unknown command 'rm'. Did you mean 'del'?")]
    [InlineData("list", "Unknown command 'list'. Did you mean 'ls'?")]
    [InlineData("KEYS *", "Unknown command 'KEYS'. Did you mean 'ls'?")]
    [InlineData("member ls", "Unknown command 'ls'. Did you mean 'list'?")]
    [InlineData("user rm a", "Unknown command 'rm'. Did you mean 'delete'?")]
    [InlineData("kv get a", "Unknown command 'kv'. Did you mean 'get'?")]
    [InlineData("cluster remove n2", "Unknown command 'cluster'. Did you mean 'member remove'?")]
    [InlineData("cluster create", "Unknown command 'cluster'. Did you mean 'up'?")]
    [InlineData("endpoint health", "Unknown command 'endpoint'. Did you mean 'health'?")]
    [InlineData("snapshot status f", "Unknown command 'status'. Did you mean 'inspect'?")]
    [InlineData("lease timetolive 1", "Unknown command 'timetolive'. Did you mean 'lease show'?")]
    [InlineData("operator raft list-peers", "Unknown command 'operator'. Did you mean 'member list'?")]
    [InlineData("get --prefx a", "Unknown option '--prefx'. Did you mean '--prefix'?")]
    [InlineData("get a --keys_only", "Unknown option '--keys_only'. Did you mean '--keys-only'?")]
    [InlineData("get a --usr=root:secret", "Unknown option '--usr'. Did you mean '--user'?")]
    [InlineData("put a", "VALUE is missing. Usage: kvorum put KEY VALUE")]
    [InlineData("get a --endpoints", "--endpoints needs a value: --endpoints URLS")]
    [InlineData("status --output xml", "--output: expected json, simple or table, found 'xml'.")]
    [InlineData(
        "role grant-permission r raed k",
        "TYPE: expected read, readwrite or write, found 'raed'. Did you mean 'read'?")]
    [InlineData(
        "put a hello big world",
        "Unexpected argument 'big'. Usage: kvorum put KEY VALUE|"
            + "Quote text that contains spaces: kvorum put a 'hello big world'")]
    public void A_mistake_is_named(string line, string expected)
    {
        var words = line.Split(' ');
        var refusal = Assert.Throws<UsageException>(
            () => CommandParser.Parse(CommandLine.Root(), words, words, warning => Assert.Fail(warning)));
        Assert.StartsWith($"{expected}|", refusal.Message.ReplaceLineEndings("|"));
    }

    [Theory]
    [InlineData("app/", "For all keys with this prefix: get app/ --prefix")]
    [InlineData("my app*", "For all keys with this prefix: get 'my app' --prefix")]
    [InlineData("app", null)]
    [InlineData("*", null)]
    public void A_missing_key_that_looks_like_a_prefix_gets_a_hint(string key, string? hint) =>
        Assert.Equal(hint, KeyCalls.PrefixHint("get", key));

    [Theory]
    [InlineData(200, "NAME  ID        VALUE|n1    12345678  漢字 and words|n2              x|")]
    [InlineData(22, "NAME  VALUE|n1    漢字 and words|n2    x|Widen the terminal to|see ID.|")]
    [InlineData(15, "NAME  VALUE|n1    漢字 and|      words|n2    x|Widen the|terminal to see|ID.|")]
    public void A_table_hides_optional_columns_and_then_wraps(int width, string expected)
    {
        var table = Terminal.Table("NAME", "ID", "VALUE").Optional("ID");
        table.AddRow(new Text("n1"), new Text("12345678"), new Text("漢字 and words"));
        table.AddRow(new Text("n2"), new Text(""), new Text("x"));
        using var text = new StringWriter();
        var console = AnsiConsole.Create(new() { Out = new AnsiConsoleOutput(text), Ansi = AnsiSupport.No });
        console.Profile.Width = width;

        console.Write(table);

        var lines = text.ToString().Split('\n');
        Assert.Equal(expected.Split('|'), lines.Select(line => line.TrimEnd()));
        Assert.All(lines, line => Assert.InRange(ShownText.CellsOf(line), 0, width));
    }

    [Theory]
    [InlineData(FittedTable.PartRowsMax - 1, 0)]
    [InlineData(FittedTable.PartRowsMax, 1)]
    [InlineData(2 * FittedTable.PartRowsMax, 2)]
    public void A_long_table_is_printed_in_parts_with_one_heading_and_the_same_columns(int rows, int earlyParts)
    {
        using var text = new StringWriter { NewLine = "\n" };
        var console = AnsiConsole.Create(new() { Out = new AnsiConsoleOutput(text), Ansi = AnsiSupport.No });
        console.Profile.Width = 40;
        var table = new FittedTable(["NAME", "ID", "VALUE"], console).Optional("ID");
        var names = Enumerable.Range(0, rows).Select(i => i == 0 ? "longest" : $"{i}").ToList();

        names.ForEach(name => table.AddRow(new Text(name), new Text(name == "1" ? new('7', 40) : "7"), new Text("x")));
        Assert.Equal(earlyParts * FittedTable.PartRowsMax, text.ToString().Count('\n'));
        console.Write(table);

        Assert.Equal(
            ["NAME     VALUE", .. names.Select(name => $"{name,-9}x"), "Widen the terminal to see ID.", ""],
            text.ToString().Split('\n'));
    }

    [Fact]
    public void A_long_JSON_document_is_printed_in_parts()
    {
        string[] items = [.. Enumerable.Range(0, 20_000).Select(i => $"漢字 {i}"), new('x', 100_000)];
        using var text = new StringWriter();

        OutputFormat.PrintDocument(text, json =>
        {
            items.ToJson().WriteTo(json);
            Assert.InRange(json.BytesCommitted, 20_000 * 12, long.MaxValue);
        });

        Assert.Equal(OutputFormat.Document(items.ToJson()) + Environment.NewLine, text.ToString());
    }

    [Theory]
    [InlineData("put a 1 and del b", "0: put a, delete b; ")]
    [InlineData("""if mod("my key") = "0" and value("b") = "and" then put a "then" else get a""", "2: put a; get a")]
    [InlineData("""if mod("a") > "0" else put a 1""", "1: ; put a")]
    [InlineData("""{"then": [{"get": {"key": "a"}}]}""", "0: get a; ")]
    public void The_shell_reads_a_transaction_from_one_line(string line, string expected)
    {
        var plan = ShellTxn.Read(line, [.. CommandWords.Read(line).Words]);
        Assert.Equal(expected, $"{plan.If.Count}: {string.Join(", ", plan.Then)}; {string.Join(", ", plan.Else)}");
    }

    [Theory]
    [InlineData("if", "expected [if CONDITION")]
    [InlineData("put a and", "expected [if CONDITION")]
    [InlineData("put a 1 then put b 2", "expected [if CONDITION")]
    [InlineData("""if mod("a") = "0" """, "expected 'then'")]
    [InlineData("set a 1", "txn: expected put KEY VALUE, get KEY or del KEY, found")]
    public void The_shell_refuses_a_malformed_transaction(string line, string expected) => Assert.Contains(
        expected, Assert.Throws<UsageException>(() => ShellTxn.Read(line, [.. CommandWords.Read(line).Words])).Message);
}
