using Kvorum.Cli;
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
    [InlineData("--user=root:secret get a", "Expected a command before '--user': options follow it.")]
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
    public void A_mistake_is_named(string line, string expected) =>
        Assert.Equal(expected.Split('|'), UsageErrors.Of(CommandLine.Root().Parse(line)));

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
