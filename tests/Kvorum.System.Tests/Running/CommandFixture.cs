using System.Text;
using System.Text.Json;

namespace Kvorum.SystemTests.Running;

/// <summary>One node for all tests of commands that do it no harm; each test uses keys of its own.</summary>
public sealed class CommandFixture : IAsyncLifetime, ISharedNode
{
    private Cluster? _cluster;

    public string Endpoint => _cluster?.Nodes[0].ClientUrl ?? throw new InvalidOperationException("Not started yet.");

    public async ValueTask InitializeAsync()
    {
        if (!OperatingSystem.IsLinux())
        {
            return; // Every test is skipped.
        }

        _cluster = Cluster.Start(1);
        await _cluster.LeaderAsync();
    }

    public ValueTask DisposeAsync()
    {
        _cluster?.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>Starts a command that goes on; the caller ends it.</summary>
    public KvorumProcess Start(params string[] arguments) =>
        KvorumProcess.Start([.. arguments, "--endpoints", Endpoint]);

    /// <summary>Runs a command to its end: its exit code, stdout and stderr.</summary>
    public async Task<(int Code, string Output, string Errors)> TryAsync(string[] arguments, string input = "")
    {
        using var process = await KvorumProcess.RunAsync(
            [.. arguments, "--endpoints", Endpoint], Encoding.UTF8.GetBytes(input));
        return (process.ExitCode, process.Output, process.Errors);
    }

    /// <summary>Runs a command that must succeed; what it prints.</summary>
    public async Task<string> RunAsync(string[] arguments, string input = "")
    {
        var (code, output, errors) = await TryAsync(arguments, input);
        Assert.True(code == 0, $"kvorum {string.Join(' ', arguments)}: {code} {errors}");
        return output;
    }

    /// <summary>The same with --output json: the one document.</summary>
    public async Task<JsonElement> JsonAsync(string[] arguments, string input = "") =>
        Parse(await RunAsync([.. arguments, "--output", "json"], input));

    public static JsonElement Parse(string json)
    {
        using var document = JsonDocument.Parse(json);
        return document.RootElement.Clone();
    }
}

[CollectionDefinition(Name)]
[RevokesLeases<CommandFixture>]
public sealed class CommandCollection : ICollectionFixture<CommandFixture>
{
    public const string Name = "one node for commands";
}
