using System.Globalization;
using System.Text;

namespace Kvorum.TestSupport;

/// <summary>
/// What a person sees: takes what a program writes to a terminal, and keeps rows of cells. Knows what this project
/// writes and the runtime with it; an unknown sequence fails the test.
/// </summary>
/// <param name="cellsOf">The width of a text element.</param>
public sealed class Screen(int columns, int height, Func<string, int> cellsOf)
{
    private readonly List<string[]> _rows = [new string[columns]];
    private readonly StringBuilder _pending = new();
    private int _row;
    private int _column;

    public int Columns => columns;

    /// <summary>All rows there ever were, those that have left at the top, too; without spaces at their ends.</summary>
    public string Text
    {
        get
        {
            lock (_rows)
            {
                return string.Join('\n', _rows.Select(row => string.Concat(row.Select(cell => cell ?? " ")).TrimEnd()));
            }
        }
    }

    public (int Row, int Column) Cursor
    {
        get
        {
            lock (_rows)
            {
                return (_row, _column);
            }
        }
    }

    public void Write(string output)
    {
        lock (_rows)
        {
            _pending.Append(output);
            var text = _pending.ToString();
            var at = 0;
            while (at < text.Length && Take(text, at) is > 0 and var length)
            {
                at += length;
            }

            _pending.Remove(0, at);
        }
    }

    /// <returns>Characters used; 0 when more must come first.</returns>
    private int Take(string text, int at)
    {
        switch (text[at])
        {
            case '\u001b':
                return Escape(text.AsSpan(at));
            case '\r':
                _column = 0;
                return 1;
            case '\n':
                Down();
                return 1;
            case '\a':
                return 1;
            case '\b':
                _column = Math.Max(0, _column - 1);
                return 1;
            case var letter when char.IsHighSurrogate(letter) && at + 1 == text.Length:
                return 0;
            default:
                var length = StringInfo.GetNextTextElementLength(text.AsSpan(at));
                Put(text.Substring(at, length));
                return length;
        }
    }

    private void Put(string element)
    {
        var cells = cellsOf(element);
        if (_column + cells > columns)
        {
            _column = 0; // The cursor waits at the right edge until the next character comes.
            Down();
        }

        _rows[_row][_column] = element;
        for (var i = 1; i < cells; i++)
        {
            _rows[_row][_column + i] = "";
        }

        _column += cells;
    }

    private void Down()
    {
        if (++_row == _rows.Count)
        {
            _rows.Add(new string[columns]);
        }
    }

    private int Escape(ReadOnlySpan<char> text)
    {
        if (text.Length < 2)
        {
            return 0;
        }

        if (text[1] != '[')
        {
            return 2; // ESC = and ESC >: which codes the number pad sends.
        }

        var end = text[2..].IndexOfAnyInRange('@', '~');
        if (end < 0)
        {
            return 0;
        }

        var parameter = text.Slice(2, end).ToString();
        _ = int.TryParse(parameter, NumberStyles.None, CultureInfo.InvariantCulture, out var count);
        var top = Math.Max(0, _rows.Count - height);
        switch (text[2 + end])
        {
            case 'A':
                _row = Math.Max(top, _row - Math.Max(1, count));
                break;
            case 'C':
                _column = Math.Min(columns - 1, _column + Math.Max(1, count));
                break;
            case 'H' when parameter.Length == 0:
                (_row, _column) = (top, 0);
                break;
            case 'J' when count is 0 or 2:
                EraseFrom(count == 2 ? top : _row, count == 2 ? 0 : _column);
                break;
            case 'h' or 'l' or 'm':
                break; // Modes and colours.
            default:
                throw new NotSupportedException($"ESC[{parameter}{text[2 + end]} is not known here.");
        }

        return end + 3;
    }

    private void EraseFrom(int row, int column)
    {
        Array.Clear(_rows[row], column, columns - column);
        for (var next = row + 1; next < _rows.Count; next++)
        {
            Array.Clear(_rows[next]);
        }
    }
}
