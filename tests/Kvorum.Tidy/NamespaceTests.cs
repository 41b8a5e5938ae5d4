using Kvorum.Tidy.Source;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Kvorum.Tidy;

/// <summary>In the server, the using lines of a file show which projects and folders it depends on.</summary>
public sealed class NamespaceTests
{
    /// <summary>A public type keeps the namespace that programs know, wherever its file is.</summary>
    [Fact]
    public void A_server_file_without_a_public_type_has_the_namespace_of_its_folder() => Findings.MustBeEmpty(
        [
            .. from file in SourceFile.All
               where file.Path.StartsWith("src/Kvorum.Server", StringComparison.Ordinal)
               let folder = string.Join('.', file.Path.Split('/')[1..^1])
               from declared in file.Declarations.OfType<BaseNamespaceDeclarationSyntax>()
               where $"{declared.Name}" != folder
                   && !declared.Members.Any(type => type.Modifiers.Any(SyntaxKind.PublicKeyword))
               select $"{file.Path}: {declared.Name} instead of {folder}",
        ],
        "Name the namespace after the project and the folder:");
}
