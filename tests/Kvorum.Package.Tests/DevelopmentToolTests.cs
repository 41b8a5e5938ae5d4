using System.Diagnostics;

namespace Kvorum.Package.Tests;

/// <summary>The embedding guide's program under the tools that run an application's startup code.</summary>
[Collection(PackageCollection.Name)]
[Trait("Campaign", "long")]
public sealed class DevelopmentToolTests(PackageFeed feed)
{
    private const string Version = "11.0.1";

    private static readonly string Program = UserPages.EmbeddedProgram;

    [Fact]
    public async Task OpenAPI_generation_and_EF_Cores_tool_need_no_peers_and_leave_no_data()
    {
        var program = Program.Replace("var app =", """
            builder.Services.AddOpenApi().AddSqlite<Orders>("Data Source=orders.db");
            var app =
            """);
        var folder = await CreateAsync(
            "design",
            $"using Microsoft.EntityFrameworkCore;\n{program}class Orders(DbContextOptions o) : DbContext(o);",
            "Microsoft.AspNetCore.OpenApi", "Microsoft.Extensions.ApiDescription.Server",
            "Microsoft.EntityFrameworkCore.Design", "Microsoft.EntityFrameworkCore.Sqlite");
        var port = FreePorts.Block(2);
        await File.WriteAllTextAsync($"{folder}/appsettings.json", $$"""
            { "Kvorum": { "Name": "a", "PeerTls": { "CertificatePath": "missing.crt" },
              "Members": { "a": "https://127.0.0.1:{{port}}", "b": "https://127.0.0.1:{{port + 1}}" } } }
            """);

        await Tool.DotnetAsync(folder, "build", Tool.CompilerServer);
        await Tool.DotnetAsync(folder, "tool", "install", "dotnet-ef", "--version", Version, "--tool-path", "../ef");
        await Tool.RunAsync($"{folder}/../ef/dotnet-ef", folder, "migrations", "add", "First", "--no-build");

        Assert.Contains("/stock/{item}", await File.ReadAllTextAsync($"{folder}/obj/shop.json"));
        Assert.NotEmpty(Directory.GetFiles($"{folder}/Migrations", "*_First.cs"));
        Assert.False(Directory.Exists($"{folder}/kvorum-data"));
    }

    [Fact]
    public async Task Parallel_test_hosts_have_their_own_data()
    {
        var shop = await CreateAsync("tested", $"{Program}public partial class Program;");
        var tests = await CreateAsync("tests", """
            using Microsoft.AspNetCore.Hosting;
            using Microsoft.AspNetCore.Mvc.Testing;
            using Microsoft.Extensions.Logging;

            static class Tests
            {
                static async Task Main() => Console.Write(string.Concat(await Task.WhenAll(
                    Enumerable.Range(0, 3).Select(_ => Task.Run(DeliverAsync)))));

                static async Task<string> DeliverAsync()
                {
                    await using var factory = new WebApplicationFactory<Program>().WithWebHostBuilder(
                        host => host.ConfigureLogging(logging => logging.ClearProviders()));
                    using var http = factory.CreateClient();
                    (await http.PostAsync("/stock/tea", null)).EnsureSuccessStatusCode();
                    return await http.GetStringAsync("/stock");
                }
            }
            """, "Microsoft.AspNetCore.Mvc.Testing");

        // Test projects use the plain SDK. With the web SDK of .NET 11, the two projects' hot-reload assets conflict.
        var project = await File.ReadAllTextAsync($"{tests}/shop.csproj");
        await File.WriteAllTextAsync($"{tests}/tests.csproj", project.Replace(".Sdk.Web", ".Sdk"));
        File.Delete($"{tests}/shop.csproj");
        await Tool.DotnetAsync(tests, "add", "reference", $"{shop}/shop.csproj");
        await Tool.DotnetAsync(tests, "build", Tool.CompilerServer);

        var output = await Tool.DotnetAsync($"{tests}/bin/Debug/net11.0", "tests.dll");

        Assert.Equal("""{"tea":1}{"tea":1}{"tea":1}""", output);
        Assert.False(Directory.Exists($"{shop}/kvorum-data"));
    }

    [Fact]
    public async Task Watch_restarts_only_for_an_edit_and_keeps_the_data_which_is_not_published()
    {
        var folder = await CreateAsync("watched", Program);
        var url = $"http://127.0.0.1:{FreePorts.Block(1)}";
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var watch = KvorumProcess.Start(
            "bash", ["-ec", "cd \"$0\"; exec dotnet watch --non-interactive", folder],
            new Dictionary<string, string>
            {
                ["ASPNETCORE_URLS"] = url,
                ["DOTNET_ENVIRONMENT"] = "Development", // As the launch profile of 'dotnet new web' sets it.
                ["DOTNET_TC_CallCounting"] = "1",
                ["MSBUILDDISABLENODEREUSE"] = "1",
                ["UseSharedCompilation"] = "false",
            });
        try
        {
            await StartsAsync(1);
            (await http.PostAsync($"{url}/stock/tea", null)).EnsureSuccessStatusCode();

            // A new type of a captured variable cannot be applied to the running program.
            await File.WriteAllTextAsync(
                $"{folder}/Program.cs", Program.Replace("Dictionary<int>", "Dictionary<long>"));
            await StartsAsync(2);

            Assert.Equal("""{"tea":1}""", await http.GetStringAsync($"{url}/stock"));
            Assert.DoesNotMatch("File (added|updated|deleted).*kvorum-data", watch.Output + watch.Errors);
        }
        finally
        {
            using var tree = Process.GetProcessById(watch.Pid); // A signal would end only the launcher.
            tree.Kill(entireProcessTree: true);
            await watch.WaitForExitAsync(Wait.Usual);
        }

        await Tool.DotnetAsync(folder, "publish", "-o", "../site", Tool.CompilerServer);
        Assert.True(Directory.Exists($"{folder}/kvorum-data"));
        Assert.False(Directory.Exists($"{folder}/../site/kvorum-data"));

        Task StartsAsync(int count) => Wait.UntilAsync($"start {count}", 6 * Wait.Usual, () =>
        {
            Assert.False(watch.HasExited, watch.Output + watch.Errors);
            return watch.Output.Split("Now listening").Length == count + 1;
        });
    }

    private async Task<string> CreateAsync(string name, string program, params string[] packages)
    {
        var folder = Directory.CreateDirectory($"{feed.NewFolder(name)}/project").FullName;
        await File.WriteAllTextAsync($"{folder}/Program.cs", program);
        await File.WriteAllTextAsync($"{folder}/shop.csproj", $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net11.0</TargetFramework>
                <OutputType>Exe</OutputType>
                <ImplicitUsings>enable</ImplicitUsings>
                <RunAnalyzers>false</RunAnalyzers>
              </PropertyGroup>
              <ItemGroup>
                <PackageReference Include="Kvorum" Version="{feed.Version}" />
                {string.Concat(packages.Select(id => $"<PackageReference Include='{id}' Version='{Version}' />"))}
              </ItemGroup>
            </Project>
            """);
        return folder;
    }
}
