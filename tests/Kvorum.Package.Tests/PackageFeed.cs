namespace Kvorum.Package.Tests;

/// <summary>All packages in a folder, as a user's feed has them.</summary>
public sealed class PackageFeed : IAsyncLifetime
{
    /// <summary>The folder and package id of each.</summary>
    private static readonly (string Project, string Package)[] Packages =
    [
        ("Kvorum.Client", "Kvorum.Client"),
        ("Kvorum.Client.AspNetCore", "Kvorum.Client.AspNetCore"),
        ("Kvorum.Server", "Kvorum"),
        ("Kvorum.Testing", "Kvorum.Testing"),
        ("Kvorum.Cli", ToolPackage),
    ];

    private const string ToolPackage = "Kvorum.Tool";

#if CONFIGURATION_RELEASE
    private const string Configuration = "Release";
#else
    private const string Configuration = "Debug";
#endif

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("kvorum-packages-");

    /// <summary>One that was never installed before, so that no cache answers in its place.</summary>
    public string Version { get; } = $"0.1.0-test.{DateTime.UtcNow:yyyyMMddHHmmssfff}";

    /// <summary>Those that a program can refer to.</summary>
    public static IEnumerable<string> Ids =>
        Packages.Select(package => package.Package).Where(package => package != ToolPackage);

    public async ValueTask InitializeAsync()
    {
        foreach (var (project, _) in Packages)
        {
            await Tool.DotnetAsync(
                Repository.Root, "pack", $"src/{project}", "--no-build", "-c", Configuration, "-o", Path("feed"),
                $"-p:PackageVersion={Version}");
        }
    }

    public string FileOf(string id) => Path($"feed/{id}.{Version}.nupkg");

    /// <summary>An empty folder outside of the repository that knows the feed.</summary>
    public string NewFolder(string name)
    {
        var folder = Directory.CreateDirectory(Path(name)).FullName;
        var known = Environment.GetEnvironmentVariable("NUGET_PACKAGES")
            ?? System.IO.Path.Combine(
                Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");
        File.WriteAllText(System.IO.Path.Combine(folder, "nuget.config"), $"""
            <configuration>
              <packageSources><add key="here" value="{Path("feed")}" /></packageSources>
              <config><add key="globalPackagesFolder" value="{Path("installed")}" /></config>
              <fallbackPackageFolders><add key="known" value="{known}" /></fallbackPackageFolders>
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
