using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class ConfigurationTests(ClusterFixture nodes)
{
    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task Settings_are_read_and_reloaded_when_they_change()
    {
        await _client.PutAsync("shop/Logging/Level", "Debug");
        await _client.PutAsync("shop/Title:Short", "Shop");
        var builder = new ConfigurationBuilder().AddKvorum(nodes.Client.Options, "shop");
        using var settings = (ConfigurationRoot)builder.Build();
        Assert.Equal(("Debug", "Shop"), (settings["Logging:Level"], settings["Title:Short"]));

        var reloads = 0;
        using var registration = settings.GetReloadToken().RegisterChangeCallback(_ => reloads++, null);
        await _client.CommitAsync(new Transaction()
            .Then(Step.Put("shop/Logging/Level", "Error"), Step.Delete("shop/Title:Short")));

        await Wait.UntilAsync("the new settings", Wait.Usual, () => Volatile.Read(ref reloads) == 1);
        Assert.Equal(("Error", null), (settings["Logging:Level"], settings["Title:Short"])); // Both at once.
    }

    [Fact]
    public async Task A_setting_whose_value_is_no_longer_text_is_dropped()
    {
        await _client.PutAsync("binary/A", "1");
        using var settings = new ConfigurationManager();
        settings.AddKvorum(_client.Options, "binary");

        await _client.PutAsync("binary/A", new byte[] { 0xFF });

        await Wait.UntilAsync("the dropped setting", Wait.Usual, () => !settings.GetChildren().Any());
    }

    [Fact]
    public async Task A_key_that_is_renamed_only_in_case_is_applied()
    {
        await _client.PutAsync("cased/x-id", "1");
        using var settings = new ConfigurationManager();
        settings.AddKvorum(_client.Options, "cased");

        await _client.CommitAsync(new Transaction().Then(Step.Put("cased/X-Id", "1"), Step.Delete("cased/x-id")));

        await Wait.UntilAsync("the new name", Wait.Usual, () => settings.GetChildren().Single().Key == "X-Id");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_required_source_that_fails_to_load_closes_its_connection_and_can_load_later(bool isDocument)
    {
        var key = $"unloaded/{Guid.NewGuid()}";
        await _client.CommitAsync(new Transaction().Then(Step.Put(key, """{"A":"1"}"""), Step.Put($"{key}/A", "1")));
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        var options = new KvorumClientOptions
        {
            Endpoints = [link.Url],
            Timeout = TimeSpan.FromSeconds(3),
            PingInterval = TimeSpan.FromHours(1), // So that only disposal closes the connection.
        };
        var builder = new ConfigurationBuilder();
        var provider = (isDocument ? builder.AddKvorumJson(options, key) : builder.AddKvorum(options, key))
            .Sources[0].Build(builder);
        using var disposal = (IDisposable)provider;
        link.Freeze();

        Assert.Throws<InvalidOperationException>(provider.Load);

        link.Thaw();
        await Wait.UntilAsync("the closed connection", Wait.Usual, () => link is { Accepted: > 0, Connections: 0 });

        // On a busy machine, a load can exceed the short timeout too.
        await Wait.UntilAsync("a load", Wait.Usual, () => Record.Exception(provider.Load) is null);
        Assert.True(provider.TryGet("A", out _));
    }

    [Fact]
    public async Task A_callback_that_throws_does_not_keep_later_changes_away()
    {
        await _client.PutAsync("touchy/A", "1");
        var builder = new ConfigurationBuilder().AddKvorum(nodes.Client.Options, "touchy");
        using var settings = (ConfigurationRoot)builder.Build();
        using var registration = settings.GetReloadToken().RegisterChangeCallback(
            _ => throw new InvalidOperationException("The program's own mistake."), null);

        await _client.PutAsync("touchy/A", "2");
        await Wait.UntilAsync("the first change", Wait.Usual, () => settings["A"] == "2");
        await _client.PutAsync("touchy/A", "3");
        await Wait.UntilAsync("the second change", Wait.Usual, () => settings["A"] == "3");
    }

    [Fact]
    public void A_required_prefix_without_keys_is_a_warning_in_the_applications_log()
    {
        using var log = new RecordedLog();
        using var settings = new ConfigurationManager();
        settings.AddKvorum(_client.Options, "misspelt").AddKvorum(_client.Options, "unused", optional: true);
        using var services = new ServiceCollection().AddSingleton<IConfiguration>(settings)
            .AddSingleton<ILoggerFactory>(log).AddKvorumClient(_client.Options).BuildServiceProvider();

        services.GetRequiredService<KvorumClient>();

        Assert.StartsWith(
            "Warning: The required settings misspelt/", Assert.Single(log.Lines), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public Task Optional_settings_come_when_the_cluster_does() => Cluster.RunAsync(1, async cluster =>
    {
        var node = cluster.Nodes[0];
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        await client.PutAsync("late/A", "1");
        node.Kill();
        var options = new KvorumClientOptions
        {
            Endpoints = [new Uri(node.ClientUrl)],
            Timeout = TimeSpan.FromSeconds(1),
        };

        var failure = Assert.Throws<InvalidOperationException>(
            () => new ConfigurationBuilder().AddKvorum(options, "late").Build());
        Assert.Contains("late/", failure.Message, StringComparison.Ordinal);
        using var settings = (ConfigurationRoot)new ConfigurationBuilder()
            .AddKvorum(options, "late", optional: true).Build();
        Assert.Null(settings["A"]);

        node.Start();
        await Wait.UntilAsync("the settings", Wait.Usual, () => settings["A"] == "1");
    });

    [Fact]
    public async Task A_callback_that_blocks_or_reloads_does_not_keep_later_values_away()
    {
        await _client.PutAsync("slow/A", "1");
        using var settings = (ConfigurationRoot)new ConfigurationBuilder().AddKvorum(_client.Options, "slow").Build();
        var (entered, gate) = (new TaskCompletionSource(), new TaskCompletionSource());
        using var registration = settings.GetReloadToken().RegisterChangeCallback(
            _ =>
            {
                settings.Reload();
                entered.SetResult();
                gate.Task.Wait(3 * Wait.Usual);
            },
            null);

        await _client.PutAsync("slow/A", "2");
        await Wait.UntilAsync("the callback", Wait.Usual, () => entered.Task.IsCompleted);
        await _client.PutAsync("slow/A", "3");

        await Wait.UntilAsync("the second change", Wait.Usual, () => settings["A"] == "3");
        gate.SetResult();
    }

    [Fact]
    public async Task A_setting_that_binding_ignores_is_reported_once_and_without_its_value()
    {
        using var log = new RecordedLog();
        await _client.PutAsync("typos/Hosts", """["secret"]""");
        using var settings = new ConfigurationManager();
        settings.AddKvorum(_client.Options with { Loggers = log }, "typos");

        await _client.PutAsync("typos/Shop__Limit", "5");
        await Wait.UntilAsync("the change", Wait.Usual, () => settings["Shop__Limit"] == "5");

        Assert.Equal(
            ["Hosts", "Shop__Limit"],
            log.Lines.Where(line => line.Contains("may have no effect")).Select(line => line.Split('\'')[1]));
        Assert.DoesNotContain(log.Lines, line => line.Contains("secret"));
    }

    [Theory]
    [InlineData("Shop/Limit", "6", "names the same setting")]
    [InlineData("shop:limit", "6", "names the same setting")]
    [InlineData("/Title", "tea", "empty")]
    [InlineData("Title ", "tea", "space")]
    [InlineData("Mail", " {\"Host\": \"a\",}\n", "JSON")]
    [InlineData("Format", "{0} of {1}", null)]
    [InlineData("Address", "[::1]", null)]
    [InlineData("Logging/LogLevel/Microsoft.AspNetCore", "Debug", null)]
    public async Task Only_a_doubtful_setting_is_reported(string key, string value, string? problem)
    {
        using var log = new RecordedLog();
        var prefix = $"doubts/{Guid.NewGuid()}";
        await _client.CommitAsync(
            new Transaction().Then(Step.Put($"{prefix}/Shop:Limit", "5"), Step.Put($"{prefix}/{key}", value)));
        using var settings = new ConfigurationManager();

        settings.AddKvorum(_client.Options with { Loggers = log }, prefix);

        var reports = log.Lines.Where(line => line.Contains("may have no effect")).ToArray();
        Assert.Equal(problem is null ? 0 : 1, reports.Length);
        Assert.All(reports, report => Assert.Contains(problem ?? "", report));
    }
}
