using System.Diagnostics;

// The nodes and the compiler share few cores.
[assembly: CollectionBehavior(DisableTestParallelization = true)]

namespace Kvorum.Package.Tests;

/// <summary>
/// A stranger's first program: made outside of the repository, with the packages, from the README alone.
/// </summary>
[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class NewProgramTests(PackageFeed feed)
{
    [Fact]
    public Task The_readmes_program_runs_twice_sees_the_others_changes_and_survives_a_killed_leader() =>
        Cluster.RunAsync(3, async cluster =>
        {
            var folder = feed.NewFolder("first");
            await Tool.DotnetAsync(folder, "new", "console", "--no-restore");
            await Tool.DotnetAsync(folder, "add", "package", "Kvorum.Client", "--version", feed.Version);
            var program = UserPages.Examples("README.md").First();
            await File.WriteAllTextAsync(Path.Combine(folder, "Program.cs"), AtTheseNodes(program, cluster));
            await Tool.DotnetAsync(folder, "build", "-o", "out", Tool.CompilerServer);
            await cluster.LeaderAsync();

            using var first = Tool.Start("dotnet", folder, "out/first.dll", "coffee");
            await SeesAsync(first, "coffee");
            (await cluster.LeaderAsync()).Kill();
            using var second = Tool.Start("dotnet", folder, "out/first.dll", "tea");
            await SeesAsync(second, "tea");
            await SeesAsync(first, "tea"); // The one that was there before hears of it, over the dead leader.
            first.Kill();
            second.Kill();
        });

    /// <summary>The example as it stands, but for the ports, which must be free ones here.</summary>
    private static string AtTheseNodes(string program, Cluster cluster)
    {
        const string Documented = "http://localhost:2379,http://localhost:2389,http://localhost:2399";
        Assert.Contains(Documented, program, StringComparison.Ordinal);
        var urls = string.Join(',', cluster.Nodes.Select(node => node.ClientUrl));
        return program.Replace(Documented, urls, StringComparison.Ordinal);
    }

    private static async Task SeesAsync(Process program, string word)
    {
        using var limited = new CancellationTokenSource(Wait.Usual);
        while (await program.StandardOutput.ReadLineAsync(limited.Token) is { } line)
        {
            if (line.Contains(word, StringComparison.Ordinal))
            {
                return;
            }
        }

        Assert.Fail($"Expected a line with '{word}', found the end: {await program.StandardError.ReadToEndAsync()}");
    }
}
