using System.CommandLine;
using Kvorum.Cli;
using Kvorum.Commands.Parsing;
using Kvorum.Commands.Serve;
using Kvorum.Commands.Shell;

namespace Kvorum.Commands.Tests;

/// <summary>No command takes an unknown option for an argument, and values with dashes remain values.</summary>
public sealed class UnknownOptionTests
{
    private readonly RootCommand _root = CommandLine.Root();
    private readonly List<string> _warnings = [];

    [Fact]
    public void Every_command_refuses_unknown_options_in_every_position() => Assert.All(Under(_root), command =>
    {
        var path = Help.PathOf(command).Split(' ')[1..];
        for (var count = 0; count <= command.Arguments.Count; count++)
        {
            string[] words = [.. path, .. Enumerable.Repeat("1", count)];
            var last = path is ["lock"] ? Math.Min(words.Length, 2) : words.Length; // The rest is another program's.
            for (var at = 0; at <= last; at++)
            {
                var isValue = count < command.Arguments.Count
                    && command.Arguments.ElementAtOrDefault(at - path.Length)?.Name is "VALUE" or "ITEM";
                string[] options = !isValue ? ["--dryrun", "--write-out=json", "-w", "--xyzzy", "-z"]
                    : path is ["append"] ? ["--timeuot"]
                    : ["--timeuot", "--write-out=json", "-w"];
                foreach (var option in options)
                {
                    Assert.StartsWith(
                        $"Unknown option '{option.Split('=')[0]}'.", Refusal([.. words[..at], option, .. words[at..]]));
                }
            }
        }
    });

    [Fact]
    public void No_option_of_etcdctls_put_is_stored_as_a_value() => Assert.All(
        ForeignOptions.EtcdctlFor("put").Except(["-h", "--help"]),
        option => Assert.Contains(option, Refusal(["put", "k", option])));

    [Fact]
    public void Recorded_command_lines_keep_their_meaning() => Assert.All(
        Repository.Read("tests/Kvorum.Commands.Tests/ReleasedCommandLines.txt").Split('\n')
            .Where(line => line is [not '#', ..]).Select(line => line.Split(' ')),
        row =>
        {
            if (row[0] == "refused")
            {
                Assert.StartsWith("Unknown option", Refusal(row[1..]));
                return;
            }

            Assert.Equal(row[^1], Parse(row[1..]).GetValue<string>(row[0]));
        });

    [Fact]
    public void A_new_flag_changes_nothing_for_another_command()
    {
        _root.Subcommands.Add(new Command("novel") { new Option<bool>("--brand-new") });

        Assert.Equal("--brand-new", Parse(["put", "k", "--brand-new"]).GetValue<string>("VALUE"));
        Assert.Equal("-brand-new", Parse(["get", "-brand-new"]).GetValue<string>("KEY"));
        Assert.Equal("k --brand-new", Shell("put k --brand-new"));
    }

    [Theory]
    [InlineData("-", 0)]
    [InlineData("-5", 0)]
    [InlineData("-1.5e3", 0)]
    [InlineData("-Xmx2g", 0)]
    [InlineData("-Dkey=value", 0)]
    [InlineData("-o", 0)]
    [InlineData("-x", 0)]
    [InlineData("-name", 0)]
    [InlineData("- item", 0)]
    [InlineData("---\na: 1", 0)]
    [InlineData("-----BEGIN CERTIFICATE-----\nMIIB==\n-----END CERTIFICATE-----", 0)]
    [InlineData("--foo", 1)]
    [InlineData("--release", 1)]
    [InlineData("--max-old-space-size=4096", 1)]
    [InlineData("--prefix=/usr --enable-shared", 1)]
    [InlineData("-- a comment", 1)]
    public void A_value_may_begin_with_dashes(string value, int warnings)
    {
        Assert.Equal(value, Parse(["put", "k", value]).GetValue<string>("VALUE"));
        Assert.Equal(value, Parse(["append", "k", value]).GetValue<string>("ITEM"));
        Assert.Equal(value, Parse(["elect", "k", value]).GetValue<string>("VALUE"));
        Assert.Equal(3 * warnings, _warnings.Count);
    }

    [Theory]
    [InlineData("put -- --prefix --ignore-value")]
    [InlineData("get -5")]
    [InlineData("get -Nx3_aB")]
    [InlineData("ls -Nx3_aB")]
    [InlineData("lock -Nx3_aB date")]
    [InlineData("quota remove prefix -Nx3_aB")]
    [InlineData("elect -Nx3_aB v")]
    [InlineData("role grant-permission r read -Nx3_aB -Nx3_aC")]
    [InlineData("lock a rsync --dryrun -l -o json")]
    [InlineData("lock a --help")]
    [InlineData("lock a -- pg_dump -h db")]
    [InlineData("lock a -- --odd")]
    [InlineData("undo --prefix a --to -10m")]
    [InlineData("serve --quota-backend-bytes -1")]
    [InlineData("serve --join-password=--debug", "serve --join-password --debug")]
    [InlineData("undo --prefix=--yes --to 1", "undo --prefix --yes --to 1")]
    [InlineData("get --prefix=app/", "get --prefix app/")]
    [InlineData("ls -o=json", "ls --output json")]
    [InlineData("member prune n2 -o json", "member prune n2 --output json")]
    [InlineData("--user get -o json get a", "get --user get --output json a")]
    [InlineData("migrate --from a:1 cut-over", "migrate cut-over --from a:1")]
    [InlineData("--endpoints a:1 help get", "help get")]
    [InlineData("-name status", "serve --as-etcd --name status")]
    public void A_correct_line_is_read_without_a_warning(string line, string? read = null)
    {
        Assert.Equal(read ?? line, string.Join(' ', Parse(line.Split(' ')).Tokens));
        Assert.Empty(_warnings);
    }

    [Fact]
    public void Connection_options_may_precede_each_word_of_every_client_command() => Assert.All(
        Under(_root).Where(command => command.Options.Any(option => option.Name == "--endpoints")), command =>
        {
            var path = Help.PathOf(command).Split(' ')[1..];
            string[] options = ["--endpoints", "a:1", "--cacert=ca.crt", "--allow-plaintext"];
            for (var at = 0; at < path.Length; at++)
            {
                string[] line = [.. path[..at], .. options, .. path[at..]];
                Assert.Equal([.. path, .. options], CommandPath.MoveToFront(_root, line));
            }
        });

    [Theory]
    [InlineData("--debug status", true)]
    [InlineData("--allow-plaintext status", true)]
    [InlineData("--data-dir d up", true)]
    [InlineData("--name=n1 serve", true)]
    [InlineData("--name status --data-dir backup", false)]
    [InlineData("serve --lab true", false)]
    public void Flags_before_a_command_start_no_node(string line, bool hasCommand) =>
        Assert.Equal(hasCommand, CommandPath.FollowsFlags(_root, line.Split(' ')));

    [Fact]
    public void Every_shell_command_refuses_an_unknown_option_in_every_position() => Assert.All(
        ShellVerb.All.Where(verb => verb.Name != "txn"), verb =>
        {
            for (var at = 0; at <= verb.ArgumentsMax; at++)
            {
                var option = verb.Name == "append" && at == 1 ? "--timeout" : "--prev-kv";
                var line = $"{verb.Name} {string.Join(' ', Enumerable.Repeat("1", at))} {option}";
                Assert.StartsWith(
                    $"Unknown option '{option}'.", Assert.Throws<UsageException>(() => Shell(line)).Message);
            }
        });

    [Theory]
    [InlineData("put a '--lease'", "a --lease", 0)]
    [InlineData("put a -- --lease", "a --lease", 0)]
    [InlineData("put -- -5", "-- -5", 0)]
    [InlineData("put a -- --lease 1", "a --", 0)]
    [InlineData("put a -Xmx2g", "a -Xmx2g", 0)]
    [InlineData("put a --foo", "a --foo", 1)]
    [InlineData("watch -Nx3_aB", "-Nx3_aB", 0)]
    [InlineData("dump --limit 5 a", "a", 0)]
    public void The_shell_keeps_values_with_dashes(string line, string arguments, int warnings) =>
        Assert.Equal((arguments, warnings), (Shell(line), _warnings.Count));

    internal static IEnumerable<Command> Under(Command command) =>
        command.Subcommands.SelectMany(Under).Prepend(command);

    private ParseResult Parse(string[] words) => CommandParser.Parse(
        _root, EtcdCommandLine.Translate(words, isNamedEtcd: false, _ => null), words, _warnings.Add);

    private string Refusal(string[] words) => Assert.Throws<UsageException>(() => Parse(words)).Message;

    private string Shell(string line)
    {
        var words = CommandWords.Read(line).Words;
        var verb = Assert.IsType<ShellVerb>(ShellVerb.Find(words[0].Text));
        var (arguments, _) = ShellArguments.Read(_root, verb, [.. words.Skip(1)], _warnings.Add);
        return string.Join(' ', arguments.Select(word => word.Text));
    }
}
