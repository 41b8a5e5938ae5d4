using System.Xml.Linq;

namespace Kvorum.Package.Tests;

/// <summary>All packages, made with 'dotnet pack' in a fresh clone.</summary>
public sealed class PackageFeed : IAsyncLifetime
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("kvorum-packages-");

    /// <summary>Those that a program can refer to. Only the project of a package has a description.</summary>
    public static string[] Ids { get; } =
    [
        .. from folder in Directory.GetDirectories($"{Repository.Root}/src").Order(StringComparer.Ordinal)
           from file in Directory.GetFiles(folder, "*.csproj")
           let project = XDocument.Load(file)
           where project.Descendants("Description").Any() && !project.Descendants("PackAsTool").Any()
           select project.Descendants("PackageId").SingleOrDefault()?.Value ?? new DirectoryInfo(folder).Name,
    ];

    public static string UsersCache { get; } = Environment.GetEnvironmentVariable("NUGET_PACKAGES")
        ?? $"{Environment.GetFolderPath(Environment.SpecialFolder.UserProfile)}/.nuget/packages/";

    /// <summary>eng/check.cs passes the one that it has already built.</summary>
    public string Clone => Environment.GetEnvironmentVariable("KVORUM_TEST_CLONE") ?? Path("clone");

    public string Version { get; private set; } = "";

    public string Feed => $"{Clone}/out/nuget/kvorum-packages";

    public async ValueTask InitializeAsync()
    {
        if (!OperatingSystem.IsLinux())
        {
            return; // Every test is skipped.
        }

        if (!Directory.Exists(Clone))
        {
            await Tool.RunAsync($"{Repository.Root}/tests/Kvorum.Package.Tests/clone.sh", Repository.Root, Clone);
        }

        await Tool.DotnetAsync(Clone, "pack");
        Version = (await Tool.RunAsync("sh", Clone, "eng/version.sh")).Trim();
    }

    public string FileOf(string id) => $"{Feed}/{id}.{Version}.nupkg";

    /// <summary>An empty folder outside of the repository that knows the feed.</summary>
    public string NewFolder(string name)
    {
        var folder = Directory.CreateDirectory(Path(name)).FullName;
        File.WriteAllText(System.IO.Path.Combine(folder, "nuget.config"), $"""
            <configuration>
              <packageSources><add key="here" value="{Feed}" /></packageSources>
              <config><add key="globalPackagesFolder" value="{Path("installed")}" /></config>
              <fallbackPackageFolders><add key="known" value="{UsersCache}" /></fallbackPackageFolders>
            </configuration>
            """);
        return folder;
    }

    public ValueTask DisposeAsync()
    {
        _root.Delete(recursive: true);
        return ValueTask.CompletedTask;
    }

    private string Path(string name) => System.IO.Path.Combine(_root.FullName, name);
}

[CollectionDefinition(Name)]
public sealed class PackageCollection : ICollectionFixture<PackageFeed>
{
    public const string Name = "packages in a folder";
}
