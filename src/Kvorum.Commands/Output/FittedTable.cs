using Spectre.Console;
using Spectre.Console.Rendering;

namespace Kvorum.Commands;

/// <summary>
/// A table without a frame. On a narrow terminal it hides optional columns, and then wraps the widest ones. In a pipe,
/// every row is one complete line.
/// </summary>
internal sealed class FittedTable(string[] headings) : Renderable
{
    private const int Gap = 2;

    private readonly List<Text[]> _rows =
        [[.. headings.Select(heading => new Text(heading, new Style(decoration: Decoration.Bold)))]];

    private string[] _optional = [];

    /// <summary>Names the columns that may be hidden, the least important first.</summary>
    public FittedTable Optional(params string[] names)
    {
        _optional = names;
        return this;
    }

    public void AddRow(params IEnumerable<Text> cells) => _rows.Add([.. cells]);

    protected override IEnumerable<Segment> Render(RenderOptions options, int maxWidth)
    {
        var widths = Enumerable.Range(0, headings.Length).ToDictionary(column => column, column => _rows.Max(
            row => ((IRenderable)row[column]).Measure(options, Terminal.WidthUnlimited).Max));
        var hidden = new List<string>();
        foreach (var name in _optional.TakeWhile(_ => IsTooWide()))
        {
            widths.Remove(Array.IndexOf(headings, name));
            hidden.Add(name);
        }

        while (IsTooWide() && widths.MaxBy(column => column.Value) is { Value: > 2 } widest)
        {
            widths[widest.Key]--;
        }

        var columns = widths.OrderBy(column => column.Key).ToArray();
        var segments = _rows.SelectMany(row => Render(options, row, columns));
        IRenderable note = new Text(
            $"Widen the terminal to see {string.Join(", ", hidden)}.", new Style(decoration: Decoration.Dim));
        return hidden.Count == 0 ? segments : [.. segments, .. note.Render(options, maxWidth), Segment.LineBreak];

        bool IsTooWide() => widths.Values.Sum() + (Gap * (widths.Count - 1)) > maxWidth;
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
