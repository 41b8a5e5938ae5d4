using System.Diagnostics;
using System.Globalization;
using Kvorum.Client;

namespace Kvorum.Commands.Migrate;

/// <summary>
/// Shows a migration's progress on stderr. On a terminal it redraws one line; otherwise it prints a line every 10 s.
/// </summary>
internal sealed class MigrationProgress : IProgress<SnapshotProgress>, IDisposable
{
    private static readonly TimeSpan LinePeriod = TimeSpan.FromSeconds(10);

    private readonly ProgressLine _line;
    private readonly Stopwatch _silent = Stopwatch.StartNew();
    private volatile Func<string> _text = () => "connecting";

    public MigrationProgress() => _line = new ProgressLine(() => _text());

    public void PrintLine(string message) => _line.PrintLine(message);

    public void Show(string what, long done, long total) => Show(() => string.Create(
        CultureInfo.InvariantCulture,
        $"{what} {ProgressLine.Draw((double)done / Math.Max(total, 1))} {100 * done / Math.Max(total, 1),3} %"));

    public void Show(Func<string> text)
    {
        _text = text;
        if (!ProgressLine.IsShown && _silent.Elapsed >= LinePeriod)
        {
            _silent.Restart();
            PrintLine(text());
        }
    }

    public void Report(SnapshotProgress value) => Show("downloading", value.BytesDone, value.BytesTotal);

    public void Dispose() => _line.Dispose();
}
