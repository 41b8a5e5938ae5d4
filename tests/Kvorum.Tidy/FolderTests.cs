using System.Text.RegularExpressions;
using Kvorum.Tidy.Assemblies;
using Kvorum.Tidy.Source;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Kvorum.Tidy;

/// <summary>Dependencies between the first-level folders of a project point one way.</summary>
public sealed class FolderTests
{
    [Fact]
    public void A_folder_uses_only_the_folders_above_it_in_its_table()
    {
        var backward = (
            from table in ArchitectureDocumentTests.FolderTables()
            let order = table.Folders.Union([FolderUses.Root]).ToList()
            from use in Uses(table.Project, (user, used) => order.IndexOf(user) < order.IndexOf(used))
            group use.Type by $"{table.Project}: {use.User}/ uses {use.Used}/").ToList();

        Ratchet.Check(
            "folder-order",
            string.Concat(backward.Select(types => $"{types.Key}: {string.Join(", ", types)}\n"))
                + "A folder uses only those above it in docs/internals/architecture.md. "
                + "Move a type, or reorder the table:",
            backward.ToDictionary(types => types.Key, types => types.Count()));
    }

    /// <summary>A namespace outside the project's is deliberate, as for extension methods of another package.</summary>
    [Fact]
    public void A_namespace_below_the_projects_names_a_folder_of_its_file() => Findings.MustBeEmpty(
        [
            .. from file in SourceFile.Under("src")
               let folders = string.Join('.', file.Path.Split('/')[1..^1])
               from declared in file.Declarations.OfType<BaseNamespaceDeclarationSyntax>()
               where $"{declared.Name}".StartsWith($"{file.Path.Split('/')[1]}.", StringComparison.Ordinal)
                   && !$"{folders}.".StartsWith($"{declared.Name}.", StringComparison.Ordinal)
               select $"{file.Path}: {declared.Name}",
        ],
        "Use the namespace of the project, or of a folder that holds the file:");

    [Fact]
    public void Front_ends_do_not_use_each_other()
    {
        string[] frontEnds = ["Etcd", "Rest", "Dashboard", "Embedding"];
        string[] projects = ["Kvorum.Server.Api", "Kvorum.Server.Hosting"];
        var uses = projects.SelectMany(
            project => Uses(project, (user, used) => frontEnds.Intersect([user, used]).Count() == 2));

        Findings.MustBeEmpty(
            [.. uses.Select(use => $"{use.User} uses {use.Type}")],
            "Move what front ends share into Requests, Http or Status:");
    }

    [Fact]
    public void Network_front_ends_reach_the_node_only_as_an_admitted_request() => Findings.MustBeEmpty(
        [
            .. SourceFile.All
                .Where(file =>
                    Regex.IsMatch(file.Path, @"^src/Kvorum\.Server[.\w]*/(Etcd|Grpc|Rest|Status|Dashboard|Metrics)/"))
                .SelectMany(file => file.FindInCode(
                    new Regex(@"\b(IKvorum|IServerKvorum|INode|KvorumNode|LocalNode|RunningNode|ForServer)\b"))),
        ],
        "Call the node through ClientRequest:");

    [Theory]
    [InlineData("object M() => new List<High>();", true)]
    [InlineData("int M(int[] all) => all.Sum(one => High.Twice(one));", true)]
    [InlineData("High? High => null;", true)]
    [InlineData("int M() => P.High.Twice(1);", true)]
    [InlineData("object M(dynamic x) => new { High = x.High(High: 1) };", false)]
    [InlineData("int M() => 1.Twice();", true)]
    [InlineData("int High => 1; int Twice() => High + Twice();", false)]
    public void Types_and_extension_methods_are_uses_but_members_of_the_same_name_are_not(string members, bool isUse)
    {
        SourceFile[] files =
        [
            new("src/P/A/Low.cs", $"namespace P; class Low {{ {members} }}"),
            new("src/P/B/High.cs", "namespace P; static class High { public static int Twice(this int x) => x; }"),
        ];

        Assert.Equal(isUse ? 1 : 0, FolderUses.Find("Kvorum.Kv", files, (user, used) => user != used).Count());
    }

    private static IEnumerable<(string User, string Used, string Type)> Uses(
        string project, Func<string, string, bool> isForbidden)
    {
        var assembly = ProjectRule.All.Single(rule => rule.Name == project).Assembly;
        return FolderUses.Find(assembly, [.. SourceFile.Under($"src/{project}")], isForbidden);
    }
}
