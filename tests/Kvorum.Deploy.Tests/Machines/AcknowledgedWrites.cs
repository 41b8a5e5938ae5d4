using System.Text.Json.Nodes;

namespace Kvorum.Deploy.Tests.Machines;

/// <summary>Runs writer.sh, whose writes may fail, and checks that no acknowledged one is lost.</summary>
internal sealed class AcknowledgedWrites
{
    /// <summary>The deployment guide's user may write here.</summary>
    private const string Prefix = "shop/";

    /// <summary>More than can be in flight when a step ends.</summary>
    private const int ProgressWrites = 5;

    private readonly Site _site;
    private readonly string _log;
    private readonly string _curlOptions;
    private readonly string _pid;

    private AcknowledgedWrites(Site site, string log, string curlOptions, string pid)
    {
        _site = site;
        _log = log;
        _curlOptions = curlOptions;
        _pid = pid;
    }

    /// <summary>Returns once the first writes have succeeded.</summary>
    public static async Task<AcknowledgedWrites> StartAsync(
        Site site, IEnumerable<string> urls, string curlOptions = "")
    {
        var log = Path.Combine(site.Folder, "writes");
        await File.WriteAllTextAsync(log, "");
        var pid = await site.StartAsync("writer", $"writer.sh {log} {Prefix} '{string.Join(' ', urls)}' {curlOptions}");
        var writes = new AcknowledgedWrites(site, log, curlOptions, pid);
        await writes.ContinueAfterAsync("the start");
        return writes;
    }

    /// <summary>Waits for further acknowledged writes.</summary>
    public async Task ContinueAfterAsync(string step)
    {
        var before = Read().Count;
        await Site.UntilAsync($"writes after {step}", () => Task.FromResult(Read().Count >= before + ProgressWrites));
        _site.Report($"writes continue after {step}");
    }

    /// <summary>Stops writing. Each of these nodes must have every acknowledged key, at its revision.</summary>
    public async Task FinishAsync(IEnumerable<string> urls)
    {
        await _site.RunAsync($"kill -KILL -- -{_pid}");
        var acknowledged = Read();
        foreach (var url in urls)
        {
            var page = JsonNode.Parse(await _site.UntilAsync(
                $"curl -fsS --max-time 60 {_curlOptions} '{url}/v1/kv?prefix={Prefix}&limit=10000'"));
            var stored = Assert.IsType<JsonArray>(page?["items"])
                .Select(item => $"{item?["key"]} \"{item?["modRevision"]}\"");
            var lost = acknowledged.Except(stored).ToList();
            Assert.True(lost.Count == 0, $"{url} lacks these keys and revisions: {string.Join(", ", lost)}");
        }

        _site.Report($"{File.ReadLines(_log).Count()} writes, {acknowledged.Count} acknowledged, none lost");
    }

    /// <summary>Each key with its quoted revision. The last line may be incomplete.</summary>
    private List<string> Read() =>
    [
        .. from line in File.ReadAllText(_log).Split('\n')[..^1]
           where line.StartsWith("204 ", StringComparison.Ordinal)
           select line.Split("/v1/kv/")[1],
    ];
}
