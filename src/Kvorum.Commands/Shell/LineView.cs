using System.Globalization;
using System.Text;

namespace Kvorum.Commands.Shell;

/// <summary>
/// Builds the terminal output for the line being edited, and tracks the cursor's row. It wraps rows itself, because
/// terminals behave differently at the right margin.
/// </summary>
internal sealed class LineView
{
    /// <summary>The minimum row width, which is used even on a narrower terminal.</summary>
    private const int ColumnsMin = 4;

    private int _cursorRow;
    private bool _isAtNewRow;

    /// <summary>Returns the output that replaces the previously drawn line.</summary>
    /// <param name="columns">The width of the terminal, in cells.</param>
    /// <param name="rowsMax">The terminal's height. A taller line is scrolled to show the cursor.</param>
    public string Draw(string prompt, string text, int cursor, int columns, int rowsMax)
    {
        var (rows, cursorRow, cursorColumn) = Layout(prompt, text, cursor, Math.Max(ColumnsMin, columns));
        var top = Math.Max(0, cursorRow - Math.Max(1, rowsMax) + 1);
        var count = Math.Min(rows.Count - top, Math.Max(1, rowsMax));
        var output = new StringBuilder(ToStart());
        output.AppendJoin("\r\n", rows.Skip(top).Take(count));
        Move(output, count - 1 - (cursorRow - top), 'A');
        output.Append('\r');
        Move(output, cursorColumn, 'C');
        _cursorRow = cursorRow - top;
        _isAtNewRow = cursorColumn == 0 && cursorRow > 0;
        return output.ToString();
    }

    /// <summary>Returns the output that moves below the finished line.</summary>
    /// <remarks>First draw the line with the cursor at its end.</remarks>
    public string Leave()
    {
        _cursorRow = 0;
        return _isAtNewRow ? "" : "\r\n"; // If the last row was full, the cursor is already on a new row.
    }

    /// <summary>Returns the output that clears the screen and moves the cursor to the top.</summary>
    public string ClearScreen()
    {
        _cursorRow = 0;
        return "\u001b[H\u001b[2J";
    }

    private string ToStart()
    {
        var output = new StringBuilder("\r");
        Move(output, _cursorRow, 'A');
        return output.Append("\u001b[J").ToString();
    }

    private static void Move(StringBuilder output, int count, char direction)
    {
        if (count > 0)
        {
            output.Append(CultureInfo.InvariantCulture, $"\u001b[{count}{direction}");
        }
    }

    private static (List<string> Rows, int CursorRow, int CursorColumn) Layout(
        string prompt, string text, int cursor, int columns)
    {
        var whole = prompt + text;
        var cursorAt = prompt.Length + cursor;
        var rows = new List<string>();
        var row = new StringBuilder();
        var column = 0;
        var cursorRow = 0;
        var cursorColumn = 0;
        for (var at = 0; at <= whole.Length;)
        {
            // Reserve a cell after the text, so that the cursor never lies beyond the right margin.
            var length = at < whole.Length ? StringInfo.GetNextTextElementLength(whole.AsSpan(at)) : 1;
            var shown = at < whole.Length ? Shown(whole, at, length) : "";
            var cells = at < whole.Length ? ShownText.CellsOf(shown) : 1;
            if (column + cells > columns && (at < whole.Length || cursorAt >= at))
            {
                rows.Add(row.ToString());
                row.Clear();
                column = 0;
            }

            if (cursorAt >= at && cursorAt < at + length)
            {
                cursorRow = rows.Count;
                cursorColumn = column;
            }

            row.Append(shown);
            column += cells;
            at += length;
        }

        rows.Add(row.ToString());
        return (rows, cursorRow, cursorColumn);
    }

    /// <summary>
    /// Returns a grapheme for display. A tab becomes a space, and a control character or lone surrogate becomes '?'.
    /// </summary>
    private static string Shown(string whole, int at, int length) =>
        whole[at] == '\t' ? " "
        : char.IsControl(whole[at]) || (length == 1 && char.IsSurrogate(whole[at])) ? "?"
        : whole.Substring(at, length);
}
