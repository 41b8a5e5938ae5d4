using System.Diagnostics;
using System.Globalization;

namespace Kvorum.Commands;

/// <summary>
/// A status line on stderr that is redrawn during long work and erased afterwards. It appears only on a terminal, and
/// uses no colours, so NO_COLOR does not matter.
/// </summary>
internal sealed class ProgressLine : IDisposable
{
    private const int BarWidth = 24;
    private const int WidthDefault = 80;

    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(200);

    private readonly Func<string> _text;
    private readonly Timer? _timer;
    private readonly Lock _lock = new();
    private int _width;
    private bool _isOver;

    /// <param name="text">Returns the line's current text. It is called on a timer thread.</param>
    public ProgressLine(Func<string> text)
    {
        _text = text;
        _timer = IsShown ? new Timer(_ => Show(), null, Period, Period) : null;
    }

    /// <summary>Whether stderr is a terminal that can show the line.</summary>
    public static bool IsShown { get; } =
        !Console.IsErrorRedirected && Environment.GetEnvironmentVariable("TERM") is not "dumb";

    /// <summary>Creates a progress bar with an estimate of the remaining time.</summary>
    /// <param name="what">The label before the bar, such as "saving".</param>
    /// <param name="done">Returns the completed fraction, from 0 to 1.</param>
    /// <param name="detail">Returns optional text to show after the percentage.</param>
    public static ProgressLine Bar(string what, Func<double> done, Func<string>? detail = null)
    {
        var clock = Stopwatch.StartNew();
        return new ProgressLine(() =>
        {
            var part = Math.Clamp(done(), 0, 1);
            var left = part is > 0 and < 1 ? clock.Elapsed.TotalSeconds * (1 - part) / part : 0;
            var more = detail?.Invoke() is { Length: > 0 } text ? $"  {text}" : "";
            return string.Create(
                CultureInfo.InvariantCulture, $"{what} {Draw(part)} {part * 100,3:0} %{more}  {left:0} s left");
        });
    }

    /// <summary>Draws a bar such as "[######------]".</summary>
    public static string Draw(double part)
    {
        var full = (int)(Math.Clamp(part, 0, 1) * BarWidth);
        return $"[{new string('#', full)}{new string('-', BarWidth - full)}]";
    }

    /// <summary>Prints a permanent line above the progress line.</summary>
    public void PrintLine(string line)
    {
        lock (_lock)
        {
            Clear();
            Console.Error.WriteLine(line);
        }
    }

    public void Dispose()
    {
        _timer?.Dispose();
        lock (_lock)
        {
            _isOver = true;
            Clear();
        }
    }

    private void Show()
    {
        var line = _text();
        lock (_lock)
        {
            if (_isOver || StandardStreams.IsInBackground)
            {
                return;
            }

            // Truncate the line, because a wrapped line cannot be redrawn. Some terminals do not report their width.
            var width = Console.WindowWidth is > 0 and var columns ? columns : WidthDefault;
            line = line.Length < width ? line : line[..(width - 1)];
            Console.Error.Write("\r" + line.PadRight(_width));
            _width = line.Length;
        }
    }

    private void Clear()
    {
        if (_width > 0)
        {
            Console.Error.Write("\r" + new string(' ', _width) + "\r");
            _width = 0;
        }
    }
}
