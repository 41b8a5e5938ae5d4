using System.Text;
using Microsoft.Extensions.Configuration;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class JsonConfigurationTests(ClusterFixture nodes) : IDisposable
{
    private readonly KvorumClient _client = nodes.Client;
    private readonly string _key = $"documents/{Guid.NewGuid()}.json";
    private readonly RecordedLog _log = new();

    private KvorumClientOptions Options => _client.Options with { Loggers = _log };

    private string[] Ignored => [.. _log.Lines.Where(line => line.Contains("Ignoring the settings document"))];

    [Theory]
    [InlineData("{}", "utf-8")]
    [InlineData("""{"A":{"B":[1,2.50,{"C":true}],"D":null,"E":{},"F":[]},"G:H":"ü","I/J":""}""", "utf-8")]
    [InlineData("\uFEFF{ // comment\r\n \"A\": \"ü\", /* more */ \"B\": [1,], }", "utf-8")]
    [InlineData("\uFEFF{\"A\":\"ü\"}", "utf-16")]
    [InlineData("{\"A\":\"ü\"}", "latin1")]
    [InlineData("""{"A":{"B":1},"a":{"C":2}}""", "utf-8")]
    public async Task A_document_gives_the_same_settings_as_a_file(string document, string encoding)
    {
        using var folder = new TemporaryDirectory();
        var bytes = Encoding.GetEncoding(encoding).GetBytes(document);
        await File.WriteAllBytesAsync(folder.At("a.json"), bytes);
        await _client.PutAsync(_key, bytes);

        using var file = (ConfigurationRoot)new ConfigurationBuilder().AddJsonFile(folder.At("a.json")).Build();
        using var settings = Load();

        Assert.Equal(file.AsEnumerable(), settings.AsEnumerable());
    }

    [Theory]
    [InlineData("", "it is empty")]
    [InlineData("{\n\"A\": tsecret}", "line 2, byte 7")]
    [InlineData("[\"secret\"]", "root is not an object")]
    [InlineData("{\"secret\":1,\"SECRET\":2}", "a name twice")]
    [InlineData("{\"A\":\"secret\\ud800\"}", "Unicode")]
    public async Task An_invalid_document_fails_the_start_and_is_ignored_later_without_its_content(
        string document, string problem)
    {
        await _client.PutAsync(_key, """{"A":"1"}""");
        using var settings = Load();

        var revision = await _client.PutAsync(_key, document);
        await Wait.UntilAsync("the warning", Wait.Usual, () => Ignored.Length > 0);
        settings.Reload();

        Assert.Equal("1", settings["A"]);
        Assert.Contains($"{_key} at revision {revision}, because", Assert.Single(Ignored));
        Assert.Contains(problem, Ignored[0]);
        var failure = Assert.Throws<InvalidOperationException>(() => Load());
        Assert.Contains(problem, failure.Message);
        Assert.DoesNotContain("secret", $"{failure} {string.Concat(_log.Lines)}", StringComparison.OrdinalIgnoreCase);
        using var optional = Load(isOptional: true);
        Assert.Empty(optional.AsEnumerable());

        await _client.PutAsync(_key, """{"A":"2"}""");
        await Wait.UntilAsync("the repair", Wait.Usual, () => settings["A"] == "2" && optional["A"] == "2");
    }

    [Fact]
    public async Task A_missing_key_fails_the_start_unless_it_is_optional()
    {
        await _client.PutAsync($"{_key}.old", """{"A":"0"}""");
        var failure = Assert.Throws<InvalidOperationException>(() => Load());
        Assert.Matches($"{_key}.*does not exist.*optional: true", failure.Message);

        using var settings = Load(isOptional: true);
        await _client.PutAsync(_key, """{"A":"1"}""");

        await Wait.UntilAsync("the document", Wait.Usual, () => settings["A"] == "1");
        Assert.Empty(Ignored);
    }

    [Fact]
    public async Task A_deletion_keeps_the_settings_and_an_empty_object_clears_them()
    {
        await _client.PutAsync(_key, """{"A":"1"}""");
        using var settings = Load();
        var reloaded = settings.GetReloadToken();

        await _client.PutAsync(_key, """{ "A": "1" }""");
        await _client.DeleteAsync(_key);
        await Wait.UntilAsync("the warning", Wait.Usual, () => Ignored.Length > 0);
        Assert.Equal(("1", false), (settings["A"], reloaded.HasChanged));

        await _client.PutAsync(_key, "{}");
        await Wait.UntilAsync("the reload", Wait.Usual, () => reloaded.HasChanged);
        Assert.Null(settings["A"]);
    }

    [Fact]
    public async Task A_change_only_in_the_case_of_a_name_is_applied()
    {
        await _client.PutAsync(_key, """{"Headers":{"x-id":"1"}}""");
        using var settings = Load();
        var reloaded = settings.GetReloadToken();

        await _client.PutAsync(_key, """{"Headers":{"X-Id":"1"}}""");

        await Wait.UntilAsync("the reload", Wait.Usual, () => reloaded.HasChanged);
        Assert.Equal("X-Id", Assert.Single(settings.GetSection("Headers").GetChildren()).Key);
    }

    [Fact]
    public async Task Later_sources_win_and_arrays_merge_by_index()
    {
        await _client.PutAsync(_key, """{"A":["key"],"B":"key"}""");
        using var settings = new ConfigurationManager();

        settings.AddCommandLine(["A:0=first", "A:1=first"]).AddKvorumJson(nodes.Cluster.Nodes[0].ClientUrl, _key)
            .AddCommandLine(["B=last"]);

        Assert.Equal(("key", "first", "last"), (settings["A:0"], settings["A:1"], settings["B"]));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public Task A_document_is_followed_through_an_outage_a_compaction_and_a_restore() =>
        Cluster.RunAsync(1, async cluster =>
        {
            using var client = ClusterFixture.Connect(cluster);
            using var link = new FrozenLink((await cluster.LeaderAsync()).ClientUrl);
            var options = new KvorumClientOptions { Endpoints = [link.Url], Timeout = TimeSpan.FromSeconds(1) };
            await client.PutAsync(_key, """{"A":"1"}""");
            var backup = await cluster.BackUpAsync();
            link.Freeze();
            Assert.Contains("unavailable", Assert.Throws<InvalidOperationException>(
                () => new ConfigurationBuilder().AddKvorumJson(options, _key).Build()).Message);
            using var settings = new ConfigurationManager();
            settings.AddKvorumJson(options, _key, optional: true);
            link.Reset();
            await Wait.UntilAsync("the document", Wait.Usual, () => settings["A"] == "1");

            link.DropResponses();
            await client.PutAsync(_key, """{"A":"2"}""");
            await client.CompactAsync(await client.PutAsync("other", ""));
            link.Reset();
            await Wait.UntilAsync("the compacted change", Wait.Usual, () => settings["A"] == "2");

            await cluster.RecoverAsync(Recovery.RestoreWithoutBump, backup);
            await Wait.UntilAsync("the restored document", Wait.Usual, () => settings["A"] == "1");
        });

    public void Dispose() => _log.Dispose();

    private ConfigurationRoot Load(bool isOptional = false) =>
        (ConfigurationRoot)new ConfigurationBuilder().AddKvorumJson(Options, _key, isOptional).Build();
}
