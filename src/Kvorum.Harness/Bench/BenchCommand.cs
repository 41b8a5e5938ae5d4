using System.CommandLine;
using Kvorum.Commands;
using Kvorum.Commands.Serve;
using Microsoft.Extensions.Logging;

namespace Kvorum.Harness.Bench;

/// <summary>
/// 'kvorum bench': measures the throughput and latency of three in-process nodes or of a running cluster.
/// </summary>
internal static class BenchCommand
{
    private const int StartUpKeys = 1_000_000;

    public static Command Create()
    {
        var options = new BenchOptions();
        var command = new Command(
            "bench",
            "Benchmark three in-process nodes (real logs, real connections, a sync before every acknowledgement), "
                + "or a running Kvorum or etcd cluster with --endpoints.");
        options.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            var settings = options.Settings(parsed);
            if (options.Endpoints(parsed) is { } endpoints)
            {
                var output = new BenchOutput(options.Format(parsed), WhereOf(endpoints, options.IsRest(parsed)));
                var login = options.Login(parsed);
                using var rest = options.IsRest(parsed)
                    ? new RestTarget(endpoints, options.Tls(parsed), login, settings)
                    : null;
                output.Begin();
                var target = rest ?? (LoadTarget)new EtcdTarget(endpoints, login, settings);
                await MeasureAsync(target, settings, output, cancel).ConfigureAwait(false);
                output.End();
            }
            else
            {
                var startUpKeys = options.StartUpKeys(parsed, StartUpKeys);
                await RunLocalAsync(settings, startUpKeys, options.Directory(parsed), options.Format(parsed), cancel)
                    .ConfigureAwait(false);
            }

            return ExitCode.Done;
        });
        return command;
    }

    private static string WhereOf(IReadOnlyList<Uri> endpoints, bool isRest) =>
        $"over {(isRest ? "HTTP/1.1" : "gRPC")}: {string.Join(", ", endpoints.Select(ServeSettings.UrlText))}; "
        + "CPU, GC and bytes refer to the load generator";

    private static async Task RunLocalAsync(
        BenchSettings settings, int? startUpKeys, string parent, string format, CancellationToken cancel)
    {
        var directory = Path.Combine(Path.GetFullPath(parent), $"kvorum-bench-{Environment.ProcessId}");
        Directory.CreateDirectory(directory);
        try
        {
            using var loggers = new ConsoleLoggerFactory(Console.OpenStandardError(), LogFormat.Text, LogLevel.Error);
            var where = $"three nodes in one process, logs on {Machine.FileSystem(directory)} in {directory}";
            var output = new BenchOutput(format, where);
            output.Begin();
            var cluster = await LocalCluster.StartAsync(directory, loggers, cancel).ConfigureAwait(false);
            await using var ownsCluster = cluster.ConfigureAwait(false);
            if (startUpKeys is { } keys)
            {
                BenchOutput.Progress($"filling {keys} keys, then restarting one node …");
                var sized = settings with { Keys = keys };
                using var pauses = new CollectorPauses();
                output.Add(await StartUpRun.MeasureAsync(cluster, sized, pauses, cancel).ConfigureAwait(false));
            }
            else
            {
                await MeasureAsync(new NodeTarget(cluster, settings), settings, output, cancel).ConfigureAwait(false);
            }

            output.End();
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private static async Task MeasureAsync(
        LoadTarget target, BenchSettings settings, BenchOutput output, CancellationToken cancel)
    {
        using var pauses = new CollectorPauses();
        if (!settings.IsFilled
            && settings.Operation is not (LoadOperation.Put or LoadOperation.Watch or LoadOperation.Fill))
        {
            BenchOutput.Progress($"filling {settings.Keys} keys …");
            await KeyPreloader.FillAsync(target, settings, pauses, cancel).ConfigureAwait(false);
        }

        foreach (var clients in settings.Clients)
        {
            BenchOutput.Progress($"{clients} clients …");
            output.Add(await LoadRun.MeasureAsync(target, settings, clients, pauses, cancel).ConfigureAwait(false));
        }
    }
}
