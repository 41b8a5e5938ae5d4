using System.Text;
using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>All C# in pages for users is compiled with the packages they would install.</summary>
[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed partial class ExampleTests(PackageFeed feed)
{
    private const string Given = "tests/Kvorum.Package.Tests/Given.txt";

    /// <summary>Pages on embedded nodes. The README has both kinds of example; all others are about clients.</summary>
    private static readonly string[] NodePages = ["docs/guide/embedding.md", "src/Kvorum.Server", "src/Kvorum.Testing"];

    private static readonly string[] ClientUsings = ["using Kvorum.Client;"];

    private static readonly string[] NodeUsings =
    [
        "using Kvorum.Client;", "using Kvorum.Node;", "using Kvorum.Server;", "using Kvorum.Testing;",
        "using Microsoft.AspNetCore.Server.Kestrel.Core;",
    ];

    /// <summary>The frameworks that users of the integrations already have.</summary>
    private const string Frameworks = """
        <PackageReference Include="Aspire.Hosting.Dotnet" Version="17.0.0" />
        <PackageReference Include="Aspire.Hosting.Orleans" Version="17.0.0" />
        <PackageReference Include="Grpc.HealthCheck" Version="2.85.0" />
        <PackageReference Include="Grpc.Net.ClientFactory" Version="2.85.0" />
        <PackageReference Include="Microsoft.Extensions.Caching.Hybrid" Version="11.1.0" />
        <PackageReference Include="Microsoft.Extensions.Http.Resilience" Version="11.1.0" />
        <PackageReference Include="Microsoft.Extensions.ServiceDiscovery.Yarp" Version="11.1.0" />
        <PackageReference Include="Microsoft.FeatureManagement" Version="4.8.0" />
        <PackageReference Include="Microsoft.Orleans.Server" Version="10.4.2" />
        <PackageReference Include="Nerdbank.MessagePack" Version="1.4.104" />
        """;

    [Fact]
    public Task Every_example_compiles() => CompileAsync(Repository.Root, feed.NewFolder("examples"));

    [Fact]
    public async Task Every_example_of_the_last_release_compiles_unchanged()
    {
        using var released = await ReleasedBuild.CheckOutAsync(ReleasedBuild.Last, "README.md", "docs", "src", Given);
        await CompileAsync(released.Path, feed.NewFolder("released-examples"));
    }

    [Theory]
    [InlineData("builder.AddKvorum(\"kv\"")]
    [InlineData("builder.AddKvorumClient(")]
    [InlineData("UseKvorumClustering(")]
    [InlineData("KvorumDistributedSynchronizationProvider(")]
    [InlineData("PersistKeysToKvorum(")]
    [InlineData("AddKvorumLeaderService<")]
    [InlineData("AddSource(\"Kvorum.*\")")]
    public void Every_integration_is_among_the_compiled_examples(string call) => Assert.Contains(
        call, string.Concat(UserPages.Examples("docs/guide/integrations.md")), StringComparison.Ordinal);

    private async Task CompileAsync(string root, string folder)
    {
        var packages = PackageFeed.Ids.Select(
            id => $"""<PackageReference Include="{id}" Version="{feed.Version}" />""");
        await File.WriteAllTextAsync(Path.Combine(folder, "examples.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net11.0</TargetFramework>
                <OutputType>Library</OutputType>
                <ImplicitUsings>enable</ImplicitUsings>
                <Nullable>enable</Nullable>
                <NoWarn>CS1998;CS0219;CS0168;CS8321;CS0162;CS0649;CS0414</NoWarn>
                <TreatWarningsAsErrors>true</TreatWarningsAsErrors>
              </PropertyGroup>
              <ItemGroup>
                {string.Join("\n    ", packages)}
                {Frameworks}
              </ItemGroup>
            </Project>
            """);
        File.Copy(Path.Combine(root, Given), Path.Combine(folder, "Given.cs"));
        var count = 0;
        foreach (var page in UserPages.Pages(root))
        {
            foreach (var example in UserPages.Examples(page, root))
            {
                count++;
                await File.WriteAllTextAsync(Path.Combine(folder, $"Example{count}.cs"), Wrap(page, count, example));
            }
        }

        Assert.True(count > 0, "Expected examples in the pages, found none.");
        await Tool.DotnetAsync(folder, "build", Tool.CompilerServer);
    }

    /// <summary>
    /// Statements become a method; using directives go in front of it, types behind it, where a program has them as
    /// well.
    /// </summary>
    private static string Wrap(string page, int number, string example)
    {
        var lines = example.Split('\n');
        var isAppHost = example.Contains("builder.AddDotnetProject(", StringComparison.Ordinal);
        var isNode = NodePages.Any(start => page.StartsWith(start, StringComparison.Ordinal))
            || (page == "README.md" && example.Contains("builder.AddKvorum()", StringComparison.Ordinal));
        var usings = lines.Where(line => Using().IsMatch(line))
            .Concat(isAppHost ? ["using Aspire.Hosting;"] : isNode ? NodeUsings : ClientUsings)
            .Distinct();
        var rest = lines.Where(line => !Using().IsMatch(line)).ToList();
        var types = rest.FindIndex(line => Declaration().IsMatch(line));
        types = types < 0 ? rest.Count : types;
        while (types > 0 && types < rest.Count && rest[types - 1].StartsWith('['))
        {
            types--; // Its attributes.
        }

        var text = new StringBuilder();
        text.AppendJoin('\n', usings).Append('\n');
        var given = isAppHost ? "GivenAppHost" : "Given";
        text.Append($"namespace Example{number}\n{{\ninternal sealed class Example : {given}\n{{\n");
        text.Append("internal static async Task RunAsync()\n{\n");
        text.Append($"#line 1 \"{page} (example {number})\"\n").AppendJoin('\n', rest.Take(types));
        text.Append("\n}\n}\n").AppendJoin('\n', rest.Skip(types)).Append("\n}\n");
        return text.ToString();
    }

    [GeneratedRegex(@"^using [A-Z][\w.]*;\s*$")]
    private static partial Regex Using();

    [GeneratedRegex(@"^(public |internal |sealed |static |partial |abstract )*(class|record|struct|interface|enum) ")]
    private static partial Regex Declaration();
}
