using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>The README from top to bottom, in a fresh clone, with other ports and timeouts than a reader's.</summary>
/// <remarks>
/// Only a long run compiles the server as a reader does. Any other takes the clone's Release build, which packing has
/// left, and the samples that this checkout has built.
/// </remarks>
[Collection(PackageCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class ReadmeTests(PackageFeed feed) : IDisposable
{
    private const string RunSample = "dotnet run --project samples/";

    private static readonly string Run = Campaign.IsLong ? "dotnet run " : "dotnet run -c Release ";
    private static readonly string BuildFolder = Campaign.IsLong ? "/bin/Debug/" : "/bin/Release/";

    private readonly NewUser _user = new();
    private readonly int _port = FreePorts.Block(30);
    private readonly int _shopPort = FreePorts.Block(13);
    private readonly int _gatewayPort = FreePorts.Block(3);
    private readonly List<KvorumProcess> _programs = [];
    private readonly List<KvorumProcess> _samples = [];
    private string _exports = "";

    [Fact]
    public async Task The_first_command_runs_three_nodes_on_which_every_line_of_the_tour_works()
    {
        var blocks = TourBlocks();
        var command = UserPages.Commands("README.md", "up --lab").Split('#')[0].Replace("dotnet run ", Run);
        using var up = _user.Start(feed.Clone, $"exec {NewUser.AsBuilt} {command} --port {_port}");
        try
        {
            await PrintsAsync(up, "Ctrl-C stops");
            Assert.Matches("n[123] +[0-9]+ +leader", up.Output);
            foreach (var block in blocks)
            {
                await FollowAsync(block.Groups["language"].Value, block.Groups["text"].Value);
            }

            Assert.Equal(2, _samples.Count);
            await ProgramsShareOrdersThroughALeaderKillAsync();
        }
        finally
        {
            // Killing 'dotnet run' would leave its program running.
            List<KvorumProcess> running = [.. _samples, .. _programs, up];
            running.ForEach(process => process.Signal(KvorumProcess.SigTerm));
            await Task.WhenAll(running.Select(process => process.WaitForExitAsync(Wait.Usual)));
            await _user.RunAsync(feed.Clone, "rm -rf kvorum-data");
        }
    }

    public void Dispose()
    {
        _programs.ForEach(program => program.Dispose());
        _samples.ForEach(sample => sample.Dispose());
        _user.Dispose();
    }

    /// <summary>All but the first block under the Compose heading, which Kvorum.Deploy.Tests runs.</summary>
    private List<Match> TourBlocks()
    {
        var tour = Repository.Read("README.md").Split("\n## A tour\n")[1].Split("\n## ")[0];
        tour = Regex.Replace(tour, "(?<=localhost:)[0-9]+", port => $"{PortFor(int.Parse(port.Value, null))}");
        var blocks = Regex.Matches(tour, "(?s)```(?<language>[^\n]*)\n(?<text>.*?)```").ToList();
        var heading = tour.IndexOf("\n### Run it with Compose\n", StringComparison.Ordinal);
        var compose = Assert.Single(blocks, block => block.Index > heading);
        Assert.StartsWith("```sh\ndocker compose ", compose.Value);
        return blocks[..^1];
    }

    private int PortFor(int documented) => documented switch
    {
        2379 or 2389 or 2399 => documented - 2379 + _port,
        >= 5001 and <= 5003 => documented - 5001 + _shopPort,
        5100 => _gatewayPort,
        _ => documented,
    };

    private async Task FollowAsync(string language, string text)
    {
        if (language == "csharp")
        {
            // The blocks after the dictionary's program are fragments, which ExampleTests compiles.
            if (_programs.Count == 0)
            {
                await File.WriteAllTextAsync(_user.Home.At("orders/Program.cs"), text);
            }

            return;
        }

        Assert.True(language == "sh", $"No test runs this block of the tour:\n{text}");
        foreach (var line in text.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            var parts = line.Split(" # ", 2, StringSplitOptions.TrimEntries);
            if (line.StartsWith("export ", StringComparison.Ordinal))
            {
                _exports += line.Replace("/bin/Debug/", BuildFolder) + "\n";
            }
            else if (line.StartsWith(RunSample, StringComparison.Ordinal))
            {
                _samples.Add(StartSample(line[RunSample.Length..]));
                await PrintsAsync(_samples[^1], "Ctrl-C");
            }
            else if (line.StartsWith("dotnet run ", StringComparison.Ordinal))
            {
                _programs.Add(_user.Start(feed.Clone, $"exec {parts[0]}"));
                await PrintsAsync(_programs[^1], parts[1]);
            }
            else
            {
                var expected = Regex.Escape(parts.ElementAtOrDefault(1) ?? "…").Replace("…", ".*");
                Assert.Matches($"(?s)^{expected}$", await RunAsync(parts[0]));
            }
        }
    }

    private KvorumProcess StartSample(string name)
    {
        var settings = $"--port {(name == "ShopGateway" ? _gatewayPort : _shopPort)} --data '{_user.Home.At(name)}'";
        var built = Repository.At($"samples/{name}/bin/Debug/net11.0/{name}");
        return !Campaign.IsLong && File.Exists(built)
            ? _user.Start(_user.Home.Path, $"exec '{built}' {settings}")
            : _user.Start(feed.Clone, $"exec {NewUser.AsBuilt} {Run}--project samples/{name} -- {settings}");
    }

    private async Task ProgramsShareOrdersThroughALeaderKillAsync()
    {
        Assert.Equal(2, _programs.Count);
        await PrintsAsync(_programs[0], "coffee: 1");
        await PrintsAsync(_programs[1], "tea: 1");
        var leader = await Wait.ForAsync("a leader", Wait.Usual, async () =>
            Regex.Matches(await RunAsync("kvorum lab status"), "(n[123]) +up +leader").FirstOrDefault());
        await RunAsync($"kvorum lab kill {leader.Groups[1]}");
        await RunAsync("kvorum put orders/milk 7");
        await Task.WhenAll(_programs.Select(program => PrintsAsync(program, "milk: 7")));
    }

    private Task<string> RunAsync(string command) =>
        _user.RunAsync(feed.Clone, _exports + Regex.Replace(command, "^kvorum (?!.*--timeout).*", "$0 --timeout 30s"));

    internal static async Task PrintsAsync(KvorumProcess process, string text)
    {
        await Wait.UntilAsync(text, Tool.Limit, () => process.HasExited || process.Output.Contains(text));
        Assert.False(process.HasExited, $"Expected '{text}', but it ended:\n{process.Output}\n{process.Errors}");
    }
}
