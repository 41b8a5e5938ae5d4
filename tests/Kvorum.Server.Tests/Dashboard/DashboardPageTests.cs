using System.Net;
using System.Text.RegularExpressions;
using Kvorum.Server.Tests.Rest;

namespace Kvorum.Server.Tests.Dashboard;

/// <summary>Who gets the page, with which headers, and whether its files are where it looks for them.</summary>
public sealed partial class DashboardPageTests
{
    private const string Browser = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";

    [Theory]
    [InlineData(Browser, "text/html")]
    [InlineData("TEXT/HTML", "text/html")]
    [InlineData("application/json;q=0.5, text/html", "text/html")]
    [InlineData(null, "application/json")]
    [InlineData("*/*", "application/json")]
    [InlineData("application/json", "application/json")]
    [InlineData("application/json, text/html", "application/json")]
    [InlineData("text/html;q=0", "application/json")]
    [InlineData("text/html;;;=,,", "application/json")]
    public async Task The_root_is_a_page_for_browsers_and_the_status_for_programs(string? accept, string expected)
    {
        await using var host = await RestHost.StartAsync();
        using var answer = accept is null ? await host.GetAsync("/") : await host.GetAsync("/", ("Accept", accept));
        Assert.Equal(HttpStatusCode.OK, answer.StatusCode);
        Assert.Equal(expected, answer.Content.Headers.ContentType?.MediaType);
        Assert.Equal("Accept", answer.Header("Vary"));
    }

    [Fact]
    public async Task Every_file_that_the_page_names_is_there_from_both_places_of_the_page()
    {
        await using var host = await RestHost.StartAsync();
        foreach (var place in new[] { "/", "/dashboard/" })
        {
            using var page = await host.GetAsync(place, ("Accept", Browser));
            var links = Links().Matches(await page.TextAsync()).Select(match => match.Groups[1].Value).ToArray();
            Assert.Contains(links, link => link.EndsWith("app.js", StringComparison.Ordinal));
            foreach (var link in links)
            {
                using var file = await host.Client.GetAsync(new Uri(new Uri(host.Url, place), link), RestHost.Cancel);
                Assert.Equal(HttpStatusCode.OK, file.StatusCode);
                Assert.NotEqual("application/octet-stream", file.Content.Headers.ContentType?.MediaType);
            }
        }
    }

    [Theory]
    [InlineData("CHANGELOG.md", "text/plain")]
    [InlineData("docs/images/latency.svg", "image/svg+xml")]
    [InlineData("samples/ShopJobs/README.md", "text/plain")]
    [InlineData("samples/ShopLedger/Ledger.cs", "text/plain")]
    [InlineData("samples/AspireShop/AppHost/AppHost.cs", "text/plain")]
    [InlineData("docs/internals/formats.md", "application/problem+json")]
    [InlineData("docs/images/cluster-light.png", "application/problem+json")]
    public async Task The_manual_has_the_changelog_the_samples_and_the_chart_but_no_screenshot(string path, string type)
    {
        await using var host = await RestHost.StartAsync();
        using var file = await host.GetAsync($"/dashboard/manual/{path}");
        Assert.Equal(type, file.Content.Headers.ContentType?.MediaType);
    }

    [Fact]
    public async Task A_file_is_not_sent_again_to_who_has_it()
    {
        await using var host = await RestHost.StartAsync();
        using var first = await host.GetAsync("/dashboard/app.js");
        var tag = first.Header("ETag")!;
        using var again = await host.GetAsync("/dashboard/app.js", ("If-None-Match", tag));
        Assert.Equal(HttpStatusCode.NotModified, again.StatusCode);
        Assert.Empty(await again.TextAsync());
        using var other = await host.GetAsync("/dashboard/app.js", ("If-None-Match", "\"old\""));
        Assert.Equal(HttpStatusCode.OK, other.StatusCode);
    }

    [Fact]
    public async Task The_page_may_load_and_ask_nothing_but_its_node()
    {
        await using var host = await RestHost.StartAsync();
        foreach (var path in new[] { "/", "/dashboard/", "/dashboard/app.js" })
        {
            using var answer = await host.GetAsync(path, ("Accept", Browser));
            Assert.Equal(
                "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; "
                    + "font-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
                answer.Header("Content-Security-Policy"));
            Assert.Equal("nosniff", answer.Header("X-Content-Type-Options"));
            Assert.Equal("DENY", answer.Header("X-Frame-Options"));
        }
    }

    [Fact]
    public async Task The_path_without_its_slash_leads_to_the_page()
    {
        await using var host = await RestHost.StartAsync();
        using var answer = await host.GetAsync("/dashboard");
        Assert.Equal(HttpStatusCode.Redirect, answer.StatusCode);
        Assert.Equal("dashboard/", answer.Header("Location"));
    }

    [Theory]
    [InlineData("/dashboard/none.js", 404, "route-not-found")]
    [InlineData("/dashboard/../openapi.json", 404, "route-not-found")]
    [InlineData("/dashboard/%ff", 404, "route-not-found")]
    [InlineData("/dashboard/feed?after=-1", 400, "bad-query")]
    [InlineData("/dashboard/feed?after=99999999999999999999", 400, "bad-query")]
    [InlineData("/dashboard/feed?after=1&after=2", 400, "bad-query")]
    [InlineData("/dashboard/feed?before=1", 400, "bad-query")]
    [InlineData("/dashboard/stream?after=1", 400, "bad-query")]
    [InlineData("/dashboard/recording?ownOnly=perhaps", 400, "bad-query")]
    [InlineData("/dashboard/info?x", 400, "bad-query")]
    public async Task Garbage_is_refused_with_what_was_expected(string target, int status, string problem)
    {
        await using var host = await RestHost.StartAsync();
        using var answer = await host.GetAsync(target);
        await answer.IsProblemAsync(status, problem);
        Assert.Contains("expected", await answer.TextAsync(), StringComparison.Ordinal);
    }

    [GeneratedRegex("(?:src|href)=\"([^\"]+)\"")]
    private static partial Regex Links();
}
