using Kvorum.Embedding.Tests.Running;
using Kvorum.Node;
using Kvorum.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Kvorum.Embedding.Tests;

/// <summary>The default data directory lies in the folder that a deployment replaces.</summary>
public sealed class DefaultDirectoryTests : IDisposable
{
    private readonly TemporaryDirectory _root = new();

    public void Dispose() => _root.Dispose();

    [Theory]
    [InlineData("Production", null)]
    [InlineData("Staging", null)]
    [InlineData("Production", "")]
    public async Task Outside_development_a_new_node_needs_a_path(string environment, string? dataPath)
    {
        var error = await Assert.ThrowsAsync<OptionsValidationException>(() => CountStartAsync(environment, dataPath));

        Assert.StartsWith("KvorumOptions.DataPath: expected a persistent directory", error.Message);
        Assert.Empty(Directory.GetFileSystemEntries(_root.Path));
    }

    [Fact]
    public async Task An_existing_directory_opens_and_a_new_path_is_refused_until_the_data_has_moved()
    {
        Assert.Equal(1, await CountStartAsync("Development", dataPath: null));
        Assert.Equal("*\n", await File.ReadAllTextAsync(_root.At("kvorum-data/.gitignore"), Until.Cancel));
        Assert.Equal(2, await CountStartAsync("Production", dataPath: null));
        Assert.Equal(3, await CountStartAsync("Production", "kvorum-data/node/"));

        foreach (var environment in (string[])["Production", "Development"])
        {
            var error = await Assert.ThrowsAsync<OptionsValidationException>(() => CountStartAsync(environment, "new"));
            Assert.Contains("found it in the default directory", error.Message);
        }

        Directory.Move(_root.At("kvorum-data/node"), _root.At("new"));
        Assert.Equal(4, await CountStartAsync("Production", "new"));
    }

    [Fact]
    public async Task The_default_directory_stops_neither_a_node_with_data_nor_another_node_nor_a_test_host()
    {
        await CountStartAsync("Production", "volume");
        await CountStartAsync("Development", dataPath: null);

        Assert.Equal(2, await CountStartAsync("Production", "volume"));
        Assert.Equal(1, await CountStartAsync("Production", "other", name: "other"));
        Assert.Equal(1, await CountStartAsync("Testing", "tested", isTest: true));
        Assert.Equal(1, await CountStartAsync("Testing", dataPath: null, isTest: true));
    }

    /// <returns>How often a node has started on this node's data.</returns>
    private async Task<int> CountStartAsync(
        string environment, string? dataPath, string? name = null, bool isTest = false)
    {
        var builder = WebApplication.CreateSlimBuilder(
            new WebApplicationOptions { ContentRootPath = _root.Path, EnvironmentName = environment });
        builder.Logging.ClearProviders();
        builder.AddKvorum(options =>
        {
            options.Name = name;
            options.DataPath = dataPath;
            options.WalSegmentBytes = 1 << 20;
        });
        _ = isTest ? builder.WebHost.UseTestServer() : builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var app = builder.Build();
        await app.StartAsync(Until.Cancel);
        await app.Services.WaitForKvorumAsync(Until.Cancel);
        var kv = app.Services.GetRequiredService<IKvorum>();
        var starts = await kv.GetJsonAsync<int>("starts", Until.Cancel) + 1;
        await kv.PutJsonAsync("starts", starts, Until.Cancel);
        return starts;
    }
}
