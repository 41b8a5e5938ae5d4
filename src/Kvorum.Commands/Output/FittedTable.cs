using Spectre.Console;
using Spectre.Console.Rendering;

namespace Kvorum.Commands;

/// <summary>
/// A table without a frame. On a narrow terminal it hides optional columns, and then wraps the widest ones. In a pipe,
/// every row is one complete line.
/// </summary>
/// <remarks>
/// A long table prints its earlier rows in parts while rows are added, and the caller prints the rest. The first part
/// has the headings, and decides which columns are hidden. A later part may have wider columns.
/// </remarks>
/// <param name="output">Where the earlier parts go. Default: stdout.</param>
internal sealed class FittedTable(string[] headings, IAnsiConsole? output = null) : Renderable
{
    /// <summary>The most rows that are held in memory, including the headings.</summary>
    public const int PartRowsMax = 2_048;

    private const int Gap = 2;

    private readonly List<Text[]> _rows =
        [[.. headings.Select(heading => new Text(heading, new Style(decoration: Decoration.Bold)))]];

    /// <summary>The width of the widest cell so far in each column that is not hidden.</summary>
    private readonly Dictionary<int, int> _widths = Enumerable.Range(0, headings.Length).ToDictionary(i => i, _ => 0);

    private readonly List<string> _hidden = [];

    private string[] _optional = [];
    private bool _hasMore;

    /// <summary>Names the columns that may be hidden, the least important first.</summary>
    public FittedTable Optional(params string[] names)
    {
        _optional = names;
        return this;
    }

    public void AddRow(params IEnumerable<Text> cells)
    {
        if (_rows.Count == PartRowsMax)
        {
            _hasMore = true;
            (output ?? Terminal.Output()).Write(this);
            _hasMore = false;
            _rows.Clear();
        }

        _rows.Add([.. cells]);
    }

    protected override IEnumerable<Segment> Render(RenderOptions options, int maxWidth)
    {
        foreach (var (column, width) in _widths.ToArray())
        {
            _widths[column] = Math.Max(
                width, _rows.Max(row => ((IRenderable)row[column]).Measure(options, Terminal.WidthUnlimited).Max));
        }

        foreach (var name in _optional.TakeWhile(_ => IsTooWide(_widths)))
        {
            _widths.Remove(Array.IndexOf(headings, name));
            _hidden.Add(name);
        }

        _optional = [];
        var widths = new Dictionary<int, int>(_widths);
        while (IsTooWide(widths) && widths.MaxBy(column => column.Value) is { Value: > 2 } widest)
        {
            widths[widest.Key]--;
        }

        var columns = widths.OrderBy(column => column.Key).ToArray();
        var segments = _rows.SelectMany(row => Render(options, row, columns));
        IRenderable note = new Text(
            $"Widen the terminal to see {string.Join(", ", _hidden)}.", new Style(decoration: Decoration.Dim));
        return _hidden.Count == 0 || _hasMore
            ? segments
            : [.. segments, .. note.Render(options, maxWidth), Segment.LineBreak];

        bool IsTooWide(Dictionary<int, int> shown) => shown.Values.Sum() + (Gap * (shown.Count - 1)) > maxWidth;
    }

    private static IEnumerable<Segment> Render(RenderOptions options, Text[] row, KeyValuePair<int, int>[] columns)
    {
        var cells = Array.ConvertAll(columns, column =>
            Segment.SplitLines(((IRenderable)row[column.Key]).Render(options, Math.Max(1, column.Value))));
        for (var line = 0; line < cells.Max(cell => cell.Count); line++)
        {
            var padding = 0;
            foreach (var (cell, column) in cells.Zip(columns))
            {
                List<Segment> parts = cell.ElementAtOrDefault(line) ?? [];
                Segment[] padded = parts.Count > 0 ? [Segment.Padding(padding), .. parts] : [];
                foreach (var part in padded)
                {
                    yield return part;
                }

                padding = (parts.Count > 0 ? 0 : padding) + Math.Max(0, column.Value - Segment.CellCount(parts)) + Gap;
            }

            yield return Segment.LineBreak;
        }
    }
}
