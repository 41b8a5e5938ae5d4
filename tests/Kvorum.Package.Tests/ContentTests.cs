using System.IO.Compression;
using System.Reflection.PortableExecutable;
using System.Text.Json;
using System.Xml.Linq;

namespace Kvorum.Package.Tests;

/// <summary>What the packages contain and depend on.</summary>
[Collection(PackageCollection.Name)]
public sealed class ContentTests(PackageFeed feed)
{
    public static TheoryData<string> Packages => [.. PackageFeed.Ids, "Kvorum.Tool"];

    [Fact]
    [Trait("Campaign", "sample")]
    public void Pack_makes_exactly_the_packages_that_the_installation_guide_lists()
    {
        var ids = PackageFeed.Ids.Append("Kvorum.Tool").ToList();
        var guide = File.ReadAllText($"{Repository.Root}/docs/guide/install.md");

        Assert.Equal(ids.Select(feed.FileOf).Order(), Directory.GetFiles(feed.Feed).Order());
        Assert.All(ids, id => Assert.Contains($"`{id}`", guide, StringComparison.Ordinal));
    }

    [Theory]
    [Trait("Campaign", "sample")]
    [MemberData(nameof(Packages))]
    public void A_package_has_a_readme_xml_docs_and_symbols(string id)
    {
        using var package = ZipFile.OpenRead(feed.FileOf(id));
        var assemblies = package.Entries.Where(entry =>
            entry.Name.StartsWith("Kvorum", StringComparison.OrdinalIgnoreCase)
            && entry.Name.EndsWith(".dll", StringComparison.Ordinal)).ToList();

        Assert.Equal("README.md", Assert.Single(Manifest(id, "readme")).Value);
        Assert.NotNull(package.GetEntry("README.md"));
        Assert.NotNull(package.GetEntry("CHANGELOG.md"));
        Assert.NotNull(package.GetEntry("docs/guide/client.md"));
        Assert.NotEmpty(assemblies);
        Assert.All(assemblies, assembly =>
        {
            using var image = new PEReader(Read(assembly));
            Assert.Contains(
                image.ReadDebugDirectory(), part => part.Type == DebugDirectoryEntryType.EmbeddedPortablePdb);
            if (assembly.FullName.StartsWith("lib/", StringComparison.Ordinal))
            {
                var docs = package.GetEntry(Path.ChangeExtension(assembly.FullName, "xml"));
                Assert.Equal(HasApi(Path.GetFileNameWithoutExtension(assembly.Name)), docs is not null);
                Assert.True(docs is null || XDocument.Load(Read(docs)).Descendants("summary").Any());
            }
        });
    }

    [Theory]
    [Trait("Campaign", "sample")]
    [MemberData(nameof(Packages))]
    public void A_package_has_notices_for_the_third_party_code_in_it(string id)
    {
        using var package = ZipFile.OpenRead(feed.FileOf(id));
        var names = package.Entries.Select(entry => entry.Name).ToList();
        var libraries = names.Where(name => Path.GetExtension(name) is ".dll" or ".so" or ".dylib"
            && !name.StartsWith("Kvorum", StringComparison.OrdinalIgnoreCase)).ToHashSet();
        List<string> expected = names.Contains("Kvorum.Server.dll") ? ["preact", "marked", "uplot"] : [];
        if (package.Entries.FirstOrDefault(entry => entry.Name == "kvorum.deps.json") is { } list)
        {
            using var deps = JsonDocument.Parse(Read(list));
            foreach (var source in deps.RootElement.GetProperty("targets").EnumerateObject().First().Value
                .EnumerateObject())
            {
                var removed = libraries.RemoveWhere(name => source.Value.GetRawText().Contains($"/{name}\""));
                expected.AddRange(removed > 0 ? [source.Name.Replace('/', ' ')] : []);
            }
        }

        var file = package.Entries.SingleOrDefault(entry => entry.Name == "THIRD-PARTY-NOTICES.txt");
        var notices = file is null ? "" : System.Text.Encoding.UTF8.GetString(Read(file).ToArray());
        Assert.Empty(libraries); // Each comes from a known package.
        Assert.All(expected, part => Assert.Contains($"\n{part}\n", notices));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public void The_public_api_of_every_package_is_tracked() => Assert.All(
        PackageFeed.Ids.SelectMany(AssembliesOf).Where(assembly => !HasApi(assembly)),
        assembly => Assert.Matches(@"^Kvorum\.(Raft|Storage|Protocol|Retries|Server\.\w+)$", assembly));

    [Fact]
    [Trait("Campaign", "sample")]
    public void The_client_depends_on_no_framework()
    {
        Assert.Empty(Manifest("Kvorum.Client", "frameworkReference"));
        Assert.Empty(Manifest("Kvorum.Aspire.Client", "frameworkReference"));
        Assert.Equal(
            ["Google.Protobuf"],
            Manifest("Kvorum.Client", "dependency").Select(dependency => (string?)dependency.Attribute("id")));
    }

    /// <summary>Internals change between versions, so a mix of versions would fail only at run time.</summary>
    [Fact]
    [Trait("Campaign", "sample")]
    public void A_package_requires_the_exact_version_of_those_whose_internals_it_may_use()
    {
        var pairs = (
            from user in PackageFeed.Ids
            from used in PackageFeed.Ids
            where user != used && AssembliesOf(used).SelectMany(FriendsOf).Intersect(AssembliesOf(user)).Any()
            select (User: user, Used: used)).ToList();

        Assert.Contains(("Kvorum", "Kvorum.Client"), pairs);
        Assert.Contains(("Kvorum.RocksDb", "Kvorum"), pairs);
        Assert.All(pairs, pair => Assert.Equal(
            $"[{feed.Version}]",
            (string?)Manifest(pair.User, "dependency")
                .Single(dependency => (string?)dependency.Attribute("id") == pair.Used).Attribute("version")));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public void The_hosting_package_depends_only_on_aspire() => Assert.Equal(
        "Aspire.Hosting", (string?)Assert.Single(Manifest("Kvorum.Aspire.Hosting", "dependency")).Attribute("id"));

    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData("Kvorum.Tool")]
    [InlineData("Kvorum.Aspire.Hosting")]
    public void The_program_in_a_package_starts_on_a_later_runtime(string id)
    {
        using var package = ZipFile.OpenRead(feed.FileOf(id));
        using var settings = JsonDocument.Parse(
            Read(package.Entries.First(entry => entry.Name == "kvorum.runtimeconfig.json")));

        Assert.Equal("Major", settings.RootElement.GetProperty("runtimeOptions").GetProperty("rollForward").ToString());
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task An_embedded_node_runs_on_RocksDB_from_the_packages()
    {
        var folder = feed.NewFolder("rocks");
        await Tool.DotnetAsync(folder, "new", "web", "--no-restore");
        await Tool.DotnetAsync(folder, "add", "package", "Kvorum.RocksDb", "--version", feed.Version);
        await File.WriteAllTextAsync($"{folder}/Program.cs", """
            using Kvorum.Client;
            using Kvorum.RocksDb;
            using Kvorum.Server;

            var builder = WebApplication.CreateBuilder(args);
            builder.Logging.ClearProviders();
            builder.AddKvorum(options => options.UseRocksDb());
            await using var app = builder.Build();
            await app.Services.WaitForKvorumAsync();
            var client = app.Services.GetRequiredService<KvorumClient>();
            await client.PutAsync("tea", "7");
            Console.Write((await client.GetAsync("tea"))?.Text);
            Kvorum.Protocol.Tls.KeyPair.DeleteKeyFiles(); // The manual shows it, but no API list has it.
            """);
        foreach (var file in (string[])["kvorum-data/old/member.json", "data/member.json", "data/identity"])
        {
            new FileInfo($"{folder}/{file}").Directory?.Create();
            await File.WriteAllTextAsync($"{folder}/{file}", "{}");
        }

        await Tool.DotnetAsync(folder, "build", "-o", "out", Tool.CompilerServer);

        Assert.Empty(Directory.GetFiles($"{folder}/out", "member.json", SearchOption.AllDirectories));
        Assert.Equal("7", await Tool.DotnetAsync(folder, "out/rocks.dll", "--environment", "Development"));
        Assert.True(File.Exists($"{folder}/kvorum-data/node/engine/CURRENT"));
    }

    /// <summary>Every CI run also covers most of the client natively: the released program is built on it.</summary>
    [Fact]
    [Trait("Campaign", "long")]
    public async Task The_client_compiles_ahead_of_time_without_warnings_and_works()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/gcc") || File.Exists("/usr/bin/clang"), "It needs gcc or clang.");
        var folder = feed.NewFolder("native");
        await Tool.DotnetAsync(folder, "new", "console", "--aot", "--no-restore");
        await Tool.DotnetAsync(folder, "add", "package", "Kvorum.Aspire.Client", "--version", feed.Version);
        await Tool.DotnetAsync(folder, "add", "package", "Microsoft.Extensions.Hosting", "--version", "11.0.1");
        await File.WriteAllTextAsync($"{folder}/Program.cs", """
            using System.Text.Json.Serialization;
            using Kvorum.Client;
            using Microsoft.Extensions.DependencyInjection;
            using Microsoft.Extensions.Hosting;

            var builder = Host.CreateEmptyApplicationBuilder(new() { Args = args });
            builder.AddKvorumClient("kv");
            using var host = builder.Build();
            await host.StartAsync();
            var client = host.Services.GetRequiredService<KvorumClient>();
            await using var prices = await DistributedDictionary<Price>.OpenAsync(client, "prices", Json.Default.Price);
            await prices.AddOrUpdateAsync("tea", new Price(7), price => price);
            Console.Write((await client.GetAsync("prices/tea"))?.Text);

            record Price(int Amount);

            [JsonSerializable(typeof(Price))]
            partial class Json : JsonSerializerContext;
            """);
        await Tool.DotnetAsync(folder, "publish", "-o", "out", "-warnaserror", Tool.CompilerServer);

        await Cluster.RunAsync(1, async cluster => Assert.Equal("""{"Amount":7}""", await Tool.RunAsync(
            $"{folder}/out/native", folder, "--ConnectionStrings:kv", $"{cluster.Nodes[0].ClientUrl};Timeout=60s")));
    }

    private static MemoryStream Read(ZipArchiveEntry entry)
    {
        var copy = new MemoryStream();
        using var content = entry.Open();
        content.CopyTo(copy);
        copy.Position = 0;
        return copy;
    }

    private static bool HasApi(string assembly) => File.Exists(Repository.At($"src/{assembly}/PublicAPI.Shipped.txt"));

    private static IEnumerable<string?> FriendsOf(string assembly)
    {
        var isShared = assembly is "Kvorum.Kv" or "Kvorum.Node"
            || assembly.StartsWith("Kvorum.Server", StringComparison.Ordinal);
        return XDocument.Load(Repository.At(isShared ? "src/Friends.props" : $"src/{assembly}/{assembly}.csproj"))
            .Descendants("InternalsVisibleTo").Select(friend => (string?)friend.Attribute("Include"));
    }

    private List<string> AssembliesOf(string id)
    {
        using var package = ZipFile.OpenRead(feed.FileOf(id));
        return
        [
            .. from entry in package.Entries
               where entry.FullName.Split('/', '.') is ["lib", .., "dll"]
               select Path.GetFileNameWithoutExtension(entry.Name),
        ];
    }

    private List<XElement> Manifest(string id, string element)
    {
        using var package = ZipFile.OpenRead(feed.FileOf(id));
        var manifest = XDocument.Load(Read(package.Entries.Single(entry => entry.FullName == $"{id}.nuspec")));
        return [.. manifest.Descendants().Where(found => found.Name.LocalName == element)];
    }
}
