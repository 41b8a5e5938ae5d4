using System.Text.Json;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Lab;

/// <summary>Five nodes of 'kvorum up --lab', for all tests that leave them whole.</summary>
public sealed class LabCluster : IAsyncLifetime
{
    private readonly TemporaryDirectory _directory = new();
    private KvorumProcess? _up;

    /// <summary>n1's; each node has the ten after the one before it, and there is room for a sixth.</summary>
    public int Port { get; } = FreePorts.Block(60);

    public KvorumProcess Up => _up ?? throw new InvalidOperationException("Not started yet.");

    public string Endpoints =>
        string.Join(',', Enumerable.Range(0, 5).Select(i => $"http://127.0.0.1:{Port + (10 * i)}"));

    public string At(string name) => _directory.At(name);

    public async ValueTask InitializeAsync()
    {
        if (!OperatingSystem.IsLinux())
        {
            return; // Every test is skipped.
        }

        _up = KvorumProcess.Start(
            KvorumProcess.Binary,
            ["up", "--lab", "--nodes", "5", "--data-dir", _directory.At("cluster"), "--port", $"{Port}"],
            new Dictionary<string, string>
            {
                ["KVORUM_WAL_SEGMENT_BYTES"] = "4MiB",

                // Requests without a quorum are given up sooner: the report waits for them in four experiments.
                ["KVORUM_REQUEST_TIMEOUT"] = "2s",
            });
        await Wait.UntilAsync(
            "the table",
            Wait.Usual,
            () => _up.HasExited || _up.Output.Contains("Ctrl-C stops", StringComparison.Ordinal));
        Assert.False(_up.HasExited, _up.Errors);
    }

    public async ValueTask DisposeAsync()
    {
        if (_up is { HasExited: false } up)
        {
            up.Signal(KvorumProcess.SigTerm);
            Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
        }

        _up?.Dispose();
        _directory.Dispose();
    }

    /// <summary>Runs a command of 'kvorum lab' to its end.</summary>
    public Task<(int Code, string Output, string Errors)> TryAsync(params string[] arguments) =>
        RunAsync(["lab", .. arguments]);

    /// <summary>Runs any command on the cluster to its end.</summary>
    public async Task<(int Code, string Output, string Errors)> RunAsync(params string[] arguments)
    {
        using var process = KvorumProcess.Start([.. arguments, "--endpoints", Endpoints]);
        var code = await process.WaitForExitAsync(TimeSpan.FromMinutes(5)); // The report is the longest.
        return (code, process.Output, process.Errors);
    }

    /// <summary>The same, which must succeed, with --output json.</summary>
    public async Task<JsonElement> JsonAsync(params string[] arguments)
    {
        var (code, output, errors) = await TryAsync([.. arguments, "--output", "json"]);
        Assert.True(code == 0, $"kvorum lab {string.Join(' ', arguments)}: {code} {errors} {output}");
        return CommandFixture.Parse(output);
    }

    public async Task<JsonElement> NodeAsync(string name)
    {
        var status = await JsonAsync("status");
        return status.GetProperty("nodes").EnumerateArray()
            .Single(node => node.GetProperty("name").GetString() == name);
    }

    public async Task<bool> IsUpAsync(string name) => (await NodeAsync(name)).GetProperty("up").GetBoolean();
}
