using System.Text.RegularExpressions;
using Kvorum.Commands.Serve;

namespace Kvorum.SystemTests.Released;

/// <summary>
/// interface.txt lists probes, each followed by the names that the last release returned. Names may be added to a
/// result, but none may disappear or change its type.
/// </summary>
public sealed class ReleasedInterfaceTests
{
    /// <summary>Released names that have changed on purpose. Each has its step in the changelog.</summary>
    private static readonly Dictionary<string, string> Changed = new()
    {
        [".items[].lease:number"] = ".items[].lease:string",
    };

    [Fact]
    [Trait("Campaign", "sample")]
    public Task Commands_flags_routes_fields_metrics_and_codes_are_kept() =>
        AssertKeptAsync(KvorumProcess.Binary, _ => true);

    [Fact]
    public void Every_released_flag_of_serve_is_also_a_variable_and_a_file_key() => Assert.All(
        Recorded().Single(entry => entry.Probe == "kvorum serve --help").Names
            .Except(["exit=0", "-h", "--help", "--config-file=", "kvorum/serve"]).Select(flag => flag.Trim('-', '=')),
        key => Assert.Equal(
            $"KVORUM_{key.Replace('-', '_').ToUpperInvariant()}", ServeSettingsTable.Find(key)?.Variable));

    /// <summary>Replaying an archive applies its log, so the program must support its cluster version.</summary>
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_released_command_line_works_against_this_server() => await AssertKeptAsync(
        await ReleasedBuild.ProgramAsync(),
        probe => !Regex.IsMatch(probe, @"--help|^kvorum sim|^kvorum (backup verify|snapshot restore) \$DIR/archive "));

    /// <summary>KVORUM_REWRITE=1 records the names of a new probe.</summary>
    [Fact]
    [Trait("Campaign", "long")]
    public async Task The_list_is_what_the_released_program_returns()
    {
        var program = await ReleasedBuild.ProgramAsync();
        using var session = new InterfaceProbe(program, program, NodeSettings);
        var entries = new List<string>();
        foreach (var (probe, _) in Recorded())
        {
            var names = string.Join(' ', (await session.RunAsync(probe)).Distinct());
            entries.Add($"{probe}\n{Regex.Replace(names.TrimEnd(), "(.{1,116})(?: |$)", "    $1\n")}");
        }

        GeneratedPage.AssertCurrent(ListPath, "# begin\n", "# end\n", string.Concat(entries));
    }

    private static string ListPath =>
        $"tests/Kvorum.System.Tests/Released/{ReleasedBuild.CommitOf(ReleasedBuild.Last)}/interface.txt";

    private static string NodeSettings => Regex.Match(Repository.Read(ListPath), "(?m)^# serve( .*)").Groups[1].Value;

    private static (string Probe, string[] Names)[] Recorded() =>
    [
        .. Regex.Matches(Repository.Read(ListPath), @"(?m)^(\w.*)\n(?:(?: +(\S+))+\n)*")
            .Select(entry => (entry.Groups[1].Value, entry.Groups[2].Captures.Select(name => name.Value).ToArray())),
    ];

    /// <summary>A field that was null or empty has no recorded type.</summary>
    private static bool Covers(string found, string name) => found.StartsWith(name, StringComparison.Ordinal)
        && (found.Length == name.Length || found[name.Length] is ':' or '.' or '[');

    private static async Task AssertKeptAsync(string client, Func<string, bool> includes)
    {
        using var session = new InterfaceProbe(KvorumProcess.Binary, client, NodeSettings);
        var missing = new List<string>();
        Assert.NotEmpty(Recorded());
        foreach (var (probe, names) in Recorded().Where(entry => includes(entry.Probe)))
        {
            Assert.NotEmpty(names);
            var found = (await session.RunAsync(probe)).ToHashSet();
            missing.AddRange(names.Select(name => Changed.GetValueOrDefault(name, name))
                .Where(name => !found.Any(one => Covers(one, name))).Select(name => $"{probe}: {name}"));
        }

        Assert.True(missing.Count == 0, $"Missing from the released interface:\n{string.Join('\n', missing)}");
    }
}
