using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>The site in a release.</summary>
[Trait("Campaign", "sample")]
public sealed class SiteTests
{
    /// <summary>One of each library package.</summary>
    private static readonly string[] Types =
    [
        "Aspire.Hosting.KvorumBuilderExtensions", "Kvorum.Aspire.Client.KvorumClientSettings",
        "Kvorum.Client.KvorumClient", "Kvorum.Client.KvorumClientHosting", "Kvorum.Client.KvorumDistributedLock",
        "Kvorum.Node.IKvorum", "Kvorum.Orleans.KvorumStorageOptions", "Kvorum.RocksDb.KvorumRocksDb",
        "Kvorum.Client.KvorumServiceDiscovery", "Kvorum.Testing.KvorumTestCluster",
    ];

    [Fact]
    public async Task The_site_lists_and_indexes_every_page_and_package_and_has_no_broken_link()
    {
        var release = Environment.GetEnvironmentVariable("KVORUM_TEST_RELEASE");
        Assert.SkipWhen(release is null, "KVORUM_TEST_RELEASE does not name the output of eng/release.sh.");
        using var site = new TemporaryDirectory();
        var archive = Assert.Single(Directory.GetFiles(release, "kvorum-*-site.tar.gz"));
        await Tool.RunAsync("tar", site.Path, "-xzf", archive, "--strip-components", "1");
        var pages = Directory.GetFiles(site.Path, "*.html", SearchOption.AllDirectories)
            .ToDictionary(path => path, File.ReadAllText);
        var search = Assert.IsType<JsonObject>(JsonNode.Parse(await File.ReadAllTextAsync(site.At("index.json"))));
        var manual = Repository.Files("*.md").Where(path => path.StartsWith("docs/", StringComparison.Ordinal))
            .Where(path => !path.StartsWith("docs/internals/", StringComparison.Ordinal))
            .Select(path => Path.ChangeExtension(path.Replace("README", "index"), "html"));

        Assert.Equal(PackageFeed.Ids.Length, Types.Length);
        Assert.All(manual.Concat(Types.Select(type => $"api/{type}.html")), page =>
        {
            var parts = page.Split('/', 2);
            Assert.True(search.ContainsKey(page), "The search lacks it.");
            Assert.Contains($"href=\"{parts[1]}\"", pages[site.At($"{parts[0]}/toc.html")]);
        });
        Assert.False(search.ContainsKey("api/Kvorum.Kv.KvMachine.html"));
        Assert.False(search.ContainsKey("docs/internals/formats.html"));
        Assert.Empty(BrokenLinks(pages));
    }

    private static IEnumerable<string> BrokenLinks(Dictionary<string, string> pages) =>
        from page in pages
        from link in Regex.Matches(page.Value, " (?:href|src|srcset)=\"([^\":#]*)(?:#([^\"]*))?\"")
        let path = link.Groups[1].Value
        let section = link.Groups[2].Value
        let file = path == "" ? page.Key : Path.GetFullPath($"{page.Key}/../{path}")
        where !File.Exists(file) || (section != "" && !pages[file].Contains($"id=\"{section}\""))
        select $"{Path.GetFileName(page.Key)}:{link}";
}
