using System.CommandLine;
using Kvorum.Commands;
using Kvorum.Commands.Serve;

namespace Kvorum.Harness.Verify;

/// <summary>'kvorum verify cluster': the simulator's checks on real processes.</summary>
internal sealed class VerifyClusterCommand : Command
{
    private readonly Option<long?> _minutes =
        Number("--minutes", 0, 1_440, "How long to run; each fault runs at least once. [default: 1]", Amount.Minutes);

    private readonly Option<long?> _seed =
        Number("--seed", 0, int.MaxValue, "Selects the faults and operations. [default: random]");

    private readonly Option<long?> _rate = Number("--rate", 10, 1_000, "Key operations per second. [default: 200]");

    private readonly Option<long?> _interval =
        Number("--interval", 1, 600, "Seconds between faults. [default: 1]", Amount.Seconds);

    // The default is below the ephemeral range, so no outgoing connection takes the port of a node that is down.
    private readonly Option<long?> _port =
        Number("--port", 1_024, 65_000, "Use the first free loopback ports from this one on. [default: 23500]");

    private readonly Option<string?> _engine = Text("--engine", "memory|rocksdb", "Storage engine. [default: memory]");

    private readonly Option<string?> _faults =
        Text("--faults", "LIST", $"Any of {string.Join(", ", FaultSchedule.Faults)}; or none. [default: all]");

    private readonly Option<string?> _old =
        Text("--upgrade-from", "PROGRAM", "Start with this older kvorum executable; upgrade, roll back and finalize.");

    private readonly Option<string?> _out =
        Text("--out", "DIR", "A new or empty directory for the report and the nodes. [default: verify-DATE-TIME]");

    public VerifyClusterCommand()
        : base("cluster", "Run three nodes under load and faults, check their consistency, and write a report.")
    {
        foreach (var option in (Option[])[_minutes, _engine, _seed, _rate, _interval, _faults, _old, _port, _out])
        {
            Add(option);
        }

        SetAction((parsed, _) => Interruption.RunWithCleanupAsync(stop => RunAsync(Read(parsed), stop)));
    }

    private static async Task<int> RunAsync(VerifySettings settings, CancellationToken stop)
    {
        var statistics = new RunStatistics();
        var nodes = Path.Combine(settings.Directory, "nodes");
        using var abort = CancellationTokenSource.CreateLinkedTokenSource(stop);
        VerifyRun run;
        Exception? failure;
        await using (var cluster = new ProcessCluster(settings, nodes))
        {
            using var progress = ProgressLine.Bar("verifying", () => statistics.Elapsed / settings.Duration);
            progress.PrintLine($"{settings.CommandLine}\nNodes: {ProcessCluster.UrlsOf(cluster.Nodes)}");
            run = new VerifyRun(settings, cluster, statistics, abort);
            failure = await run.RunAsync(progress.PrintLine);
        }

        var gaps = string.Join(", ", Coverage.Gaps(settings, statistics));
        var hasPassed = failure is null && gaps.Length == 0;
        var extent = $@"{statistics.Elapsed:h\:mm\:ss}{(stop.IsCancellationRequested ? " (interrupted)" : "")}";
        var result = failure switch
        {
            AnomalyException => $"Anomaly after {extent}: {failure.Message}",
            not null => $"Aborted after {extent}: {failure}",
            _ when !hasPassed => $"Inconclusive after {extent}: too little was verified: {gaps}.",
            _ => $"Passed after {extent}: no anomaly in {statistics.Rounds.Count(round => round.IsVerified)} rounds.",
        };
        var report = Path.Combine(settings.Directory, "report.html");
        File.WriteAllText(report, new ReportPage(settings, statistics).Render(result, hasPassed));
        if (failure is null)
        {
            Directory.Delete(nodes, recursive: true);
        }
        else
        {
            File.WriteAllText(Path.Combine(settings.Directory, "history.html"), run.RenderHistory());
            result += $"\nHistory, logs and data: {settings.Directory}";
        }

        var counts = Coverage.Of(settings).Select(item => $"{statistics[item]:N0} {item.Name}");
        Console.WriteLine($"{result}\nVerified: {string.Join(", ", counts)}.\nReport: {report}");
        return hasPassed ? ExitCode.Done : ExitCode.Failed;
    }

    private static Option<long?> Number(
        string name, long min, long max, string description, Numbers.Reader? read = null)
    {
        var option = Numbers.Option(name, min, max, read);
        option.Description = description;
        option.HelpName = "N";
        return option;
    }

    private static Option<string?> Text(string name, string value, string description) =>
        new(name) { HelpName = value, Description = description };

    private static void Require(bool isValid, Option option, string expected, object? found)
    {
        if (!isValid)
        {
            throw new UsageException($"{option.Name}: expected {expected}, found '{found}'.");
        }
    }

    private static bool IsExecutable(string path) => File.Exists(path) && Path.GetExtension(path) != ".dll"
        && (OperatingSystem.IsWindows() || File.GetUnixFileMode(path).HasFlag(UnixFileMode.UserExecute));

    private VerifySettings Read(ParseResult parsed)
    {
        var engineName = parsed.GetValue(_engine)?.ToLowerInvariant();
        Require(engineName is null or "memory" or EngineChoice.RocksDbName, _engine, "memory or rocksdb", engineName);
        var engine = engineName is EngineChoice.RocksDbName ? EngineKind.RocksDb : EngineKind.Memory;
        EngineChoice.EnsureInstalled(engine);

        var list = parsed.GetValue(_faults);
        var faults = list is null or "all" ? FaultSchedule.Faults : list.Split(',', StringSplitOptions.TrimEntries);
        var unknown = faults.Except([.. FaultSchedule.Faults, FaultSchedule.None]).FirstOrDefault();
        Require(unknown is null, _faults, $"{string.Join(", ", FaultSchedule.Faults)} or none", unknown);

        var rate = (int)(parsed.GetValue(_rate) ?? 200);
        var interval = parsed.GetValue(_interval) ?? 1;
        var intervalMax = KeyWorkload.OperationsMax / 2 / rate;
        Require(interval <= intervalMax, _interval, $"at most {intervalMax} at a rate of {rate}", interval);

        var old = PathArgument.Read(_old.Name, parsed.GetValue(_old));
        Require(old is null || IsExecutable(old), _old, "the path of a kvorum executable", old);
        var path = PathArgument.Read(_out.Name, parsed.GetValue(_out) ?? $"verify-{DateTime.Now:yyyyMMdd-HHmmss.fff}");
        var isUnused = Directory.Exists(path) ? !Directory.EnumerateFileSystemEntries(path).Any() : !File.Exists(path);
        Require(isUnused, _out, "a new or empty directory", path);
        return new VerifySettings(
            TimeSpan.FromMinutes(parsed.GetValue(_minutes) ?? 1), engine,
            (int)(parsed.GetValue(_seed) ?? Random.Shared.Next()), rate, TimeSpan.FromSeconds(interval), faults,
            old is null ? null : Path.GetFullPath(old), (int)(parsed.GetValue(_port) ?? 23_500),
            Path.GetFullPath(path));
    }
}
