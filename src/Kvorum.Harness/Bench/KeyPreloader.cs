using Kvorum.Client;
using Kvorum.Commands;

namespace Kvorum.Harness.Bench;

/// <summary>Writes every key once, before reads or a restart are measured.</summary>
internal static class KeyPreloader
{
    private const int WritersMax = 1000;

    /// <summary>A value that does not compress and is the same in every run.</summary>
    public static byte[] Value(int bytes)
    {
        var value = new byte[bytes];
#pragma warning disable CA5394 // Filler, not a secret.
        new Random(bytes).NextBytes(value);
#pragma warning restore CA5394
        return value;
    }

    /// <summary>Writes all keys and returns the elapsed time.</summary>
    public static async Task<TimeSpan> FillAsync(
        LoadTarget target, BenchSettings settings, CollectorPauses pauses, CancellationToken cancel)
    {
        var once = settings with { Operation = LoadOperation.Fill, Total = settings.Keys };
        var clients = Math.Min(WritersMax, settings.Keys);
        var report = await LoadRun.MeasureAsync(target, once, clients, pauses, cancel).ConfigureAwait(false);
        return report.Failures.Count == 0
            ? TimeSpan.FromSeconds(report.Seconds)
            : throw new CommandFailedException(
                ExitCode.Broken,
                $"Could not write all {settings.Keys} keys: {string.Join("; ", report.Failures.Keys)}.",
                report.Failures.ContainsKey(RestResponse.StatusText(404)) ? FailureCauses.NotANode : default);
    }
}
