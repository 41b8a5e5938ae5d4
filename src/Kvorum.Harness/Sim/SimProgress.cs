using System.Diagnostics;
using System.Globalization;
using Kvorum.Commands;
using Kvorum.Simulator;

namespace Kvorum.Harness.Sim;

/// <summary>
/// Reports on stderr the progress of running the simulator with many seeds: as a bar on a terminal, and otherwise as
/// periodic lines.
/// </summary>
internal sealed class SimProgress : IDisposable
{
    private static readonly TimeSpan OnTerminal = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan InFile = TimeSpan.FromSeconds(10);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly SeedSweep _sweep;
    private readonly string _what;
    private readonly long? _seedsWanted;
    private readonly TimeSpan? _timeMax;
    private readonly ProgressLine _line;
    private readonly Timer _timer;
    private readonly Lock _lock = new();
    private int _reported;
    private bool _isOver;

    public SimProgress(SeedSweep sweep, string what, long? seedsWanted, TimeSpan? timeMax)
    {
        _sweep = sweep;
        _what = what;
        _seedsWanted = seedsWanted;
        _timeMax = timeMax;
        _line = new ProgressLine(() => $"{Bar()}{Line()}");
        var every = ProgressLine.IsShown ? OnTerminal : InFile;
        _timer = new Timer(_ => ReportProgress(), null, every, every);
    }

    public TimeSpan Elapsed => _clock.Elapsed;

    public void Dispose()
    {
        _timer.Dispose();
        lock (_lock)
        {
            _isOver = true;
        }

        _line.Dispose();
    }

    /// <summary>Formats a duration, such as "1 d 3 h", "12 min 5 s" or "3.2 s".</summary>
    public static string Text(double seconds)
    {
        var time = TimeSpan.FromSeconds(seconds);
        return time switch
        {
            { TotalDays: >= 365 } => (time.TotalDays / 365.25).ToString("0.0 'years'", CultureInfo.InvariantCulture),
            { TotalDays: >= 1 } => $"{(int)time.TotalDays} d {time.Hours} h",
            { TotalHours: >= 1 } => $"{(int)time.TotalHours} h {time.Minutes} min",
            { TotalMinutes: >= 1 } => $"{(int)time.TotalMinutes} min {time.Seconds} s",
            _ => time.TotalSeconds.ToString("0.0 's'", CultureInfo.InvariantCulture),
        };
    }

    public static string Text(long number) => number.ToString("N0", CultureInfo.InvariantCulture);

    /// <summary>
    /// Draws the progress toward the seed or time limit, whichever is closer; empty if there is no limit.
    /// </summary>
    private string Bar()
    {
        var bySeeds = _seedsWanted is { } wanted ? (double)_sweep.Totals.Seeds / wanted : 0;
        var byTime = _timeMax is { } time ? _clock.Elapsed / time : 0;
        return _seedsWanted is null && _timeMax is null ? "" : $"{ProgressLine.Draw(Math.Max(bySeeds, byTime))} ";
    }

    private string Line()
    {
        var totals = _sweep.Totals;
        var seconds = _clock.Elapsed.TotalSeconds;
        var seeds = _seedsWanted is { } wanted ? $"{Text(totals.Seeds)} of {Text(wanted)}" : Text(totals.Seeds);
        var speed = seconds > 0 ? totals.SimulatedSeconds / seconds : 0;
        var faults = Text(totals.Injected.Values.Sum());
        var time = Text(totals.SimulatedSeconds);
        return $"{_what}: {seeds} seeds, {time} simulated, {Text((long)speed)}x real time, {faults} faults, "
            + $"{totals.CoverageCounts.Count} coverage points, {totals.Failures.Count} violations";
    }

    /// <summary>
    /// Prints the failures found since the last call, and also a line of progress if no progress bar is shown.
    /// </summary>
    private void ReportProgress()
    {
        var failures = _sweep.Totals.Failures;
        lock (_lock)
        {
            if (_isOver)
            {
                return;
            }

            for (; _reported < failures.Count; _reported++)
            {
                var violation = failures[_reported].Violation!; // Every failure has a violation.
                _line.PrintLine(
                    $"{_what}: seed {failures[_reported].Plan.Seed} breaks {violation.Rule}: {violation.Explanation}");
            }

            if (!ProgressLine.IsShown)
            {
                _line.PrintLine(Line());
            }
        }
    }
}
