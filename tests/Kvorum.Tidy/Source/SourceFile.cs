using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Kvorum.Tidy.Source;

/// <summary>A C# file and its syntax tree.</summary>
internal sealed class SourceFile(string path, string text)
{
    private static readonly CSharpParseOptions Options = new(LanguageVersion.Preview, DocumentationMode.None);

    private readonly Lazy<SyntaxTree> _tree =
        new(() => CSharpSyntaxTree.ParseText(WithAllBranches(text), Options, path));

    public static IReadOnlyList<SourceFile> All { get; } =
        [.. Repository.SourceFiles().Select(file => new SourceFile(file, Repository.Read(file)))];

    public string Path => path;

    public string Text => text;

    public SyntaxTree Tree => _tree.Value;

    public int CodeLines => CountCodeLines(Tree.GetRoot().DescendantTokens());

    /// <summary>Namespaces, types, their members, and top-level statements.</summary>
    public IEnumerable<MemberDeclarationSyntax> Declarations => Tree.GetRoot()
        .DescendantNodes(node =>
            node is CompilationUnitSyntax or BaseNamespaceDeclarationSyntax or TypeDeclarationSyntax)
        .OfType<MemberDeclarationSyntax>();

    public static IEnumerable<SourceFile> Under(params string[] folders) =>
        All.Where(file => folders.Any(folder => file.Path.StartsWith(folder + "/", StringComparison.Ordinal)));

    public string PlaceOf(int offset) => $"{path}:{LineOf(offset)}";

    public SyntaxToken? IdentifierAt(int offset) => Tree.GetRoot().FindToken(offset) is var token
        && token.IsKind(SyntaxKind.IdentifierToken) && token.Span.Contains(offset) ? token : null;

    /// <summary>The matches that start in an identifier, and so not in a comment or a string.</summary>
    public IEnumerable<string> FindInCode(Regex pattern) => pattern.Matches(text)
        .Where(match => IdentifierAt(match.Index) is not null)
        .Select(match => $"{PlaceOf(match.Index)}: {match.Value}");

    /// <summary>The lines of code of each method, property and top-level statement, without attributes.</summary>
    public IEnumerable<(string Name, int Lines)> Methods() =>
        from member in Declarations
        where member is BaseMethodDeclarationSyntax or BasePropertyDeclarationSyntax
            or GlobalStatementSyntax { Statement: not LocalDeclarationStatementSyntax }
        let first = member.AttributeLists.LastOrDefault()?.GetLastToken().GetNextToken() ?? member.GetFirstToken()
        let owner = (member.Parent as TypeDeclarationSyntax)?.Identifier
        let name = member.ChildTokens().LastOrDefault(token => token.IsKind(SyntaxKind.IdentifierToken))
        select ($"{owner}.{name}", CountCodeLines(member.DescendantTokens().SkipWhile(token => token != first)));

    /// <summary>The lines of code of each outermost type, including its nested types.</summary>
    public IEnumerable<(string Name, int Lines)> Types() =>
        from type in Declarations.OfType<TypeDeclarationSyntax>()
        where type.Parent is not TypeDeclarationSyntax
        let space = (type.Parent as BaseNamespaceDeclarationSyntax)?.Name
        let lines = CountCodeLines(type.DescendantTokens())
        select ($"{space}.{type.Identifier}{type.TypeParameterList}", lines);

    /// <summary>Turns conditional directives into comments, or the parser would skip the inactive branches.</summary>
    private static string WithAllBranches(string code) =>
        Regex.Replace(code, "(?m)^#(?:i(?=f)|e(?=lse|lif|ndif))", "//");

    /// <summary>Counts the lines that hold a part of a token, which leaves out comments and blank lines.</summary>
    private int CountCodeLines(IEnumerable<SyntaxToken> tokens)
    {
        var count = 0;
        var lastCounted = 0;
        foreach (var token in tokens.Where(token => !token.Span.IsEmpty))
        {
            var last = LineOf(token.Span.End - 1);
            count += last - Math.Max(lastCounted, LineOf(token.SpanStart) - 1);
            lastCounted = last;
        }

        return count;
    }

    private int LineOf(int offset) => Tree.GetText().Lines.IndexOf(offset) + 1;
}
