using System.Text.RegularExpressions;
using Kvorum.Tidy.Source;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Kvorum.Tidy;

/// <summary>Names that fit everything say nothing (docs/internals/style.md, "Names").</summary>
public sealed partial class NamingTests
{
    private static readonly string[] ForbiddenFolders =
        ["Interfaces", "Models", "Enums", "Helpers", "Extensions", "Utils", "Common", "Misc"];

    [GeneratedRegex("(Manager|Helpers?|Utils?|Utility|Utilities|Info)$")]
    private static partial Regex EmptySuffix();

    /// <summary>A list's number in a name. After "Etcd", 3.x is a version, unless a new sentence follows it.</summary>
    [GeneratedRegex(@"^Etcd_(?!3_\d+_(?!(an?|the)_))\d+_\d+_|(^L|_l)ines?_\d+_\d+(_|$)")]
    private static partial Regex CitationInName();

    /// <summary>A dotted line number, a line "of the interface", or a working note outside the repository.</summary>
    [GeneratedRegex(@"\b[Ll]ines? \d+(\.\d+\b(?! times)|((,| and| to) \d+)* of the interface)"
        + @"|\bconformance\.md|(/work|\.\.)/shared/[\w/-]+\.md")]
    private static partial Regex CitationInComment();

    [Fact]
    public void No_type_or_file_is_called_manager_helper_util_or_info()
    {
        var findings = new List<string>();
        foreach (var file in SourceFile.All)
        {
            findings.AddRange(file.Declarations.OfType<BaseTypeDeclarationSyntax>()
                .Where(type => EmptySuffix().IsMatch(type.Identifier.Text))
                .Select(type => $"{file.PlaceOf(type.SpanStart)}: type {type.Identifier}"));
            if (EmptySuffix().IsMatch(Path.GetFileNameWithoutExtension(file.Path).Split('.')[0]))
            {
                findings.Add($"{file.Path}: file name");
            }
        }

        Findings.MustBeEmpty(findings, "Name it by what it does, in words of docs/glossary.md:");
    }

    [Fact]
    public void No_folder_is_named_by_the_kind_of_its_code()
    {
        var findings = Repository.Files("*")
            .Select(path => path.Split('/')[..^1].FirstOrDefault(part => ForbiddenFolders.Contains(part)) is { } folder
                ? $"{path}: folder {folder}"
                : null)
            .OfType<string>()
            .ToList();

        Findings.MustBeEmpty(findings, "A folder is named by its subject, not by the kind of code in it:");
    }

    [Fact]
    public void No_name_or_comment_cites_a_list_outside_the_repository()
    {
        var findings = SourceFile.All.SelectMany(Citations).ToList();

        Findings.MustBeEmpty(findings, "Readers do not have that list: state the rule instead of its number:");
    }

    [Theory]
    [InlineData("void Etcd_7_3_renewals_are_answered() { }", true)]
    [InlineData("void Etcd_3_5_an_unknown_lease_is_refused() { }", true)]
    [InlineData("void A_snapshot_follows_line_8_11() { }", true)]
    [InlineData("/// <summary>Line 8.11: snapshots.</summary>", true)]
    [InlineData("// Lines 0, 1 and 9 of the interface.", true)]
    [InlineData("// See etcd/conformance.md.", true)]
    [InlineData("void Etcd_3_5_opens_the_snapshot() { }", false)]
    [InlineData("void Release_0_7_reads_the_log() { }", false)]
    [InlineData("void Http_1_1_is_served() { }", false)]
    [InlineData("// As in etcd 3.5, the error names line 2.", false)]
    [InlineData("string _text = \"Line 8.11\";", false)]
    public void A_citation_is_distinguished_from_a_version_or_a_position(string member, bool isCitation)
    {
        var file = new SourceFile("A.cs", "class A\n{\n" + member + "\n}");

        Assert.Equal(isCitation ? 1 : 0, Citations(file).Count);
    }

    private static List<string> Citations(SourceFile file)
    {
        var names = file.Declarations.OfType<MethodDeclarationSyntax>()
            .Select(method => method.Identifier)
            .Where(name => CitationInName().IsMatch(name.Text))
            .Select(name => $"{file.PlaceOf(name.SpanStart)}: {name.Text}");
        var comments = CitationInComment().Matches(file.Text)
            .Where(match => !file.Tree.GetRoot().FindTrivia(match.Index).Span.IsEmpty)
            .Select(match => $"{file.PlaceOf(match.Index)}: {match.Value}");
        return [.. names, .. comments];
    }
}
