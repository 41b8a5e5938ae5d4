using Kvorum.Commands.Serve;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Tests.Settings;

/// <summary>The messages about a settings file are short, however long the file is.</summary>
public sealed class WrongFileTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly List<string> _warnings = [];

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", "key{0}: 1\n", "has 4980 more such problems")]
    [InlineData("", "name: n{0}\n", "has 4979 more such problems")]
    [InlineData("nodes:\n", "  n {0}: \n", "[4961 lines omitted]")]
    public void Only_the_first_of_many_problems_are_named(string head, string line, string expected)
    {
        var message = Assert.Throws<UsageException>(() => Read(head + Repeat(line))).Message;

        Assert.Contains(expected, message, StringComparison.Ordinal);
        Assert.InRange(message.Length, 1, 10_000);
    }

    [Theory]
    [InlineData("""{"LONG": 1}""", "'kvorum serve --help' lists them")]
    [InlineData("""{"initial-cluster": "LONG"}""", "(from file '")]
    [InlineData("""{"name": "b", "nodes": {"LONG": {}}}""", "expected a node's name")]
    public void A_long_key_or_value_is_shortened_and_the_advice_stays(string file, string expected)
    {
        var message = Assert.Throws<UsageException>(
            () => Read(file.Replace("LONG", new string('x', 500_000), StringComparison.Ordinal))).Message;

        Assert.Contains(expected, message, StringComparison.Ordinal);
        Assert.InRange(message.Length, 1, MessageLimits.LineLengthMax);
    }

    [Fact]
    public void A_file_of_etcd_is_read_to_its_end_after_many_unknown_keys()
    {
        Assert.Equal("last", Read($"{Repeat("key{0}: 1\n")}name: last\n", isEtcd: true).Name);
        Assert.Equal(SettingsFile.ReportsMax + 1, _warnings.Count);
    }

    [Fact]
    public void Shortening_splits_no_character()
    {
        var text = $"a{string.Concat(Enumerable.Repeat("😀", 100))}b";

        Assert.Equal("a😀[196 characters omitted]😀b", UserInputText.Shorten(text, 16));
    }

    private static string Repeat(string line) =>
        string.Concat(Enumerable.Range(0, 5_000).Select(i => line.Replace("{0}", $"{i}", StringComparison.Ordinal)));

    private ServeSettings Read(string content, bool isEtcd = false)
    {
        var flags = new Dictionary<string, string> { ["config-file"] = _directory.At("settings") };
        if (isEtcd)
        {
            flags[EtcdCommandLine.AsEtcd] = "true";
        }

        File.WriteAllText(flags["config-file"], content);
        return ServeSettingsReader.Read(flags, new Dictionary<string, string>(), _warnings);
    }
}
