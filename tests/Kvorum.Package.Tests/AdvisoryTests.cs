using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Package.Tests;

/// <summary>Runs eng/advisories.sh against a local feed.</summary>
[Trait("Campaign", "sample")]
public sealed class AdvisoryTests
{
    private const string Runtime = "microsoft.netcore.app.runtime.linux-x64";

    [Theory]
    [InlineData("affected", 3, $"Package '{Runtime}' 10.0.2")]
    [InlineData("unaffected", 0, "No advisory applied")]
    [InlineData("absent", 4, "NOT CHECKED: no package source offers them")]
    [InlineData("broken", 4, "NOT CHECKED: NuGet could not download")]
    public async Task The_check_passes_only_after_it_has_read_advisories(string state, int code, string message)
    {
        Tool.Require("jq", "Debian package jq");
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(server => server.Listen(IPAddress.Loopback, 0));
        await using var feed = builder.Build();
        feed.Run(http => http.Response.WriteAsync(Document(http.Request, state)));
        await feed.StartAsync();
        using var user = new NewUser();

        using var check = user.Start(user.Home.Path, $$"""
            rm -r .nuget/NuGet && mkdir .nuget/NuGet
            echo '<configuration><packageSources><clear />
              <add key="local feed" value="{{feed.Urls.Single()}}/index.json" allowInsecureConnections="true" />
              </packageSources></configuration>' > .nuget/NuGet/NuGet.Config
            echo '{"bomFormat":"CycloneDX","components":[
              {"name":"{{Runtime}}","version":"10.0.1","purl":"pkg:nuget/{{Runtime}}@10.0.1"},
              {"name":"{{Runtime}}","version":"10.0.2","purl":"pkg:nuget/{{Runtime}}@10.0.2"}]}' > bill.cdx.json
            exec '{{Repository.Root}}'/eng/advisories.sh bill.cdx.json
            """);

        Assert.True(await check.WaitForExitAsync(Tool.Limit) == code, $"{check.Output}\n{check.Errors}");
        Assert.Contains(message, check.Output);
    }

    private static string Document(HttpRequest request, string state)
    {
        var url = $"http://{request.Host}";
        var versions = state == "affected" ? "[10.0.2, )" : "(, 10.0.1)";
        return (request.Path.Value, state) switch
        {
            ("/index.json", "absent") => """{"version":"3.0.0","resources":[]}""",
            ("/index.json", _) =>
                $$"""{"version":"3.0.0","resources":[{"@id":"{{url}}/pages","@type":"VulnerabilityInfo/6.7.0"}]}""",
            ("/pages", _) => $$"""[{"@name":"base","@id":"{{url}}/base","@updated":"2026-01-01T00:00:00Z"}]""",
            (_, "broken") => "<html>",
            _ => $$"""{"{{Runtime}}":[{"url":"{{url}}/advisory","severity":0,"versions":"{{versions}}"}]}""",
        };
    }
}
