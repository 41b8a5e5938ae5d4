using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Kvorum.Tidy.Assemblies;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Kvorum.Tidy.Source;

/// <summary>Finds where a first-level folder of a project names a type or an extension method of another.</summary>
internal static class FolderUses
{
    /// <summary>The folder of the files beside the project file.</summary>
    public const string Root = ".";

    private static readonly Regex CapitalizedWord = new(@"\b[A-Z]\w*", RegexOptions.Compiled);

    /// <summary>Compilations that share a reference also share the symbols read from it.</summary>
    private static readonly ConcurrentDictionary<string, MetadataReference> References = new(StringComparer.Ordinal);

    private static readonly SourceFile ImplicitUsings = new("Usings.cs", """
        global using System;
        global using System.Collections.Generic;
        global using System.Linq;
        global using System.Threading;
        global using System.Threading.Tasks;
        """);

    /// <summary>Binding is slow, so only the names that a forbidden folder declares are bound.</summary>
    /// <param name="isForbidden">Whether the first folder may not use the second.</param>
    public static IEnumerable<(string User, string Used, string Type)> Find(
        string assembly, IReadOnlyList<SourceFile> files, Func<string, string, bool> isForbidden)
    {
        var compilation = new Lazy<Compilation>(() => CSharpCompilation.Create(
            assembly, files.Append(ImplicitUsings).Select(file => file.Tree), ReferencesOf(assembly)));
        var homes = files.SelectMany(file => file.Declarations.Select(NameOf).Select(name => (name, file.Path)))
            .ToLookup(declared => declared.name, declared => FolderOf(declared.Path));
        var namespaces = files.SelectMany(file => file.Declarations.OfType<BaseNamespaceDeclarationSyntax>())
            .Select(declared => declared.Name.GetLastToken().Text).ToHashSet(StringComparer.Ordinal);
        return (
            from file in files
            let folder = FolderOf(file.Path)
            let model = new Lazy<SemanticModel>(() => compilation.Value.GetSemanticModel(file.Tree))
            from word in CapitalizedWord.Matches(file.Text)
            where homes[word.Value].Concat(homes["." + word.Value]).Any(home => isForbidden(folder, home))
            let name = file.IdentifierAt(word.Index)?.Parent as SimpleNameSyntax
            where name is not null && homes[NameOf(name, namespaces)].Any(home => isForbidden(folder, home))
            from type in Bind(model.Value, name).Select(TypeOf).OfType<INamedTypeSymbol>()
            let parts = type.DeclaringSyntaxReferences.Select(part => FolderOf(part.SyntaxTree.FilePath)).ToList()
            where parts.Count > 0 && parts.All(part => isForbidden(folder, part))
            select (folder, parts[0], type.Name)).Distinct();
    }

    private static string FolderOf(string path) => path.Split('/') is [_, _, var folder, _, ..] ? folder : Root;

    /// <summary>The name of a top-level type, or a dot and the name of an extension method.</summary>
    private static string NameOf(MemberDeclarationSyntax declaration) => declaration switch
    {
        BaseTypeDeclarationSyntax { Parent: not TypeDeclarationSyntax } type => type.Identifier.Text,
        DelegateDeclarationSyntax type => type.Identifier.Text,
        MethodDeclarationSyntax { ParameterList.Parameters: [var first, ..] } method
            when first.Modifiers.Any(SyntaxKind.ThisKeyword) => "." + method.Identifier.Text,
        _ => "",
    };

    /// <summary>The same for a use: a name that can only be a member starts with a dot.</summary>
    private static string NameOf(SimpleNameSyntax name, HashSet<string> namespaces)
    {
        var isMember = name.Parent switch
        {
            MemberAccessExpressionSyntax when name.FirstAncestorOrSelf<ExpressionColonSyntax>() is not null => true,
            MemberAccessExpressionSyntax access when access.Name == name =>
                !namespaces.Contains(access.Expression.GetLastToken().Text),
            AssignmentExpressionSyntax assignment => assignment.Left == name,
            var parent => parent is MemberBindingExpressionSyntax or BaseExpressionColonSyntax or NameEqualsSyntax,
        };
        return isMember ? "." + name.Identifier.Text : name.Identifier.Text;
    }

    /// <summary>Looks an unqualified name up in its type's scope, which is much faster than binding a method.</summary>
    private static ImmutableArray<ISymbol> Bind(SemanticModel model, SimpleNameSyntax name)
    {
        if (name.Identifier.GetPreviousToken().IsKind(SyntaxKind.DotToken)
            || name.FirstAncestorOrSelf<TypeDeclarationSyntax>() is not { OpenBraceToken.Span.IsEmpty: false } scope)
        {
            var bound = model.GetSymbolInfo(name);
            return bound.Symbol is { } symbol ? [symbol] : bound.CandidateSymbols;
        }

        return SyntaxFacts.IsInTypeOnlyContext(name)
            ? model.LookupNamespacesAndTypes(scope.OpenBraceToken.SpanStart, name: name.Identifier.Text)
            : model.LookupSymbols(scope.OpenBraceToken.SpanStart, name: name.Identifier.Text);
    }

    private static ISymbol TypeOf(ISymbol symbol) =>
        symbol is IMethodSymbol { IsExtensionMethod: true } ? symbol.ContainingType : symbol;

    /// <summary>What the built assembly references, and the runtime's assemblies that those forward to.</summary>
    private static IEnumerable<MetadataReference> ReferencesOf(string assembly)
    {
        var referenced = BuiltAssembly.References(assembly);
        return $"{AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")}".Split(Path.PathSeparator)
            .Where(path => Path.GetFileNameWithoutExtension(path) is var name
                && (referenced.Contains(name) || name is "System.Private.CoreLib" or "System.Private.Uri"))
            .Select(path => References.GetOrAdd(path, file => MetadataReference.CreateFromFile(file)));
    }
}
