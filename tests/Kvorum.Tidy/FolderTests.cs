using System.Text.RegularExpressions;
using Kvorum.Tidy.Source;

namespace Kvorum.Tidy;

/// <summary>Dependencies between the first-level folders of a project point one way.</summary>
public sealed partial class FolderTests
{
    [GeneratedRegex(@"^(?:[a-z]+ )+(?:class|struct|record|interface|enum) ([A-Z]\w*)", RegexOptions.Multiline)]
    private static partial Regex TopLevelType();

    /// <summary>A name where only a type can stand: created, inherited, before a variable or before a member.</summary>
    [GeneratedRegex(@"(?<=new |[\w)] : |<)[A-Z]\w*|(?<![\w.])[A-Z]\w*(?=\.|(?:\?|\[\])? (?!is |or |with |switch)\w)")]
    private static partial Regex TypeUse();

    [Theory]
    [InlineData("Kvorum.Server")]
    [InlineData("Kvorum.Node")]
    [InlineData("Kvorum.Commands")]
    [InlineData("Kvorum.Harness")]
    public void No_two_folders_use_each_other(string project)
    {
        var uses = Uses(project);
        Assert.Contains(uses, use => use.Key.From != use.Key.To);
        Findings.MustBeEmpty(
            [
                .. uses.Where(use => use.Key.From != use.Key.To && uses.Contains((use.Key.To, use.Key.From)))
                    .Select(use => $"{use.Key.From} uses {use.Key.To}: {string.Join(", ", use)}"),
            ],
            "Move what both folders need into one that uses neither:");
    }

    [Fact]
    public void Front_ends_do_not_use_each_other()
    {
        string[] frontEnds = ["Etcd", "Rest", "Dashboard", "Lab", "Embedding"];
        Findings.MustBeEmpty(
            [
                .. Uses("Kvorum.Server").Where(use => frontEnds.Intersect([use.Key.From, use.Key.To]).Count() == 2)
                    .Select(use => $"{use.Key.From} uses {use.Key.To}: {string.Join(", ", use)}"),
            ],
            "Move what front ends share into Requests, Http or Status:");
    }

    [Fact]
    public void Network_front_ends_reach_the_node_only_as_an_admitted_request() => Findings.MustBeEmpty(
        [
            .. Repository.SourceFiles().Where(path =>
                Regex.IsMatch(path, "^src/Kvorum.Server/(Etcd|Grpc|Rest|Status|Dashboard|Metrics)/")
                && Regex.IsMatch(
                    CodeText.Strip(Repository.Read(path)), @"\b(IKvorum|KvorumNode|RunningNode|ForServer)\b")),
        ],
        "Call the node through ClientRequest:");

    private static ILookup<(string From, string To), string> Uses(string project)
    {
        var files = Repository.SourceFiles().Where(path => path.StartsWith($"src/{project}/", StringComparison.Ordinal))
            .Select(path => (
                Folder: path.Split('/') is [_, _, var folder, _, ..] ? folder : ".",
                Code: CodeText.Strip(Regex.Replace(Repository.Read(path), @"(?m)^(using|namespace) .*", ""))))
            .ToList();
        var homes = files
            .SelectMany(file => TopLevelType().Matches(file.Code).Select(type => (type.Groups[1].Value, file.Folder)))
            .Distinct().ToLookup(type => type.Value, type => type.Folder);
        var declared = Repository.SourceFiles().Where(path => path.StartsWith("src/", StringComparison.Ordinal))
            .SelectMany(path => TopLevelType().Matches(Repository.Read(path))
                .Select(type => (type.Groups[1].Value, Folder: Path.GetDirectoryName(path))))
            .Distinct().CountBy(type => type.Value).ToDictionary();
        return files
            .SelectMany(file => TypeUse().Matches(file.Code).Select(use => use.Value)
                .Except(Regex.Matches(file.Code, @"(?<=class |struct |record )[A-Z]\w*").Select(own => own.Value))
                .Select(type => (file.Folder, Type: type)))
            .Distinct().Where(use => homes.Contains(use.Type) && declared[use.Type] == 1) // Else it is ambiguous.
            .ToLookup(use => (From: use.Folder, To: homes[use.Type].First()), use => use.Type);
    }
}
